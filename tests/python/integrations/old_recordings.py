"""Folders of recordings as a BigBlueButton server publishes them, with pictures and tones that tests can recognise."""

import hashlib
import json
import subprocess
from pathlib import Path
from xml.sax.saxutils import escape, quoteattr

STARTED_MS = 1_700_000_000_000
SECONDS = 8
TONE_HZ = 600
# Each with its time in seconds, and the message as HTML.
CHAT = [(1, "Teacher", "Page 12 &amp; 13"), (5, "Pupil <b>", 'See <a href="https://example.org/a">https://example.org/a</a>')]
CAPTIONS = "WEBVTT\n\n00:00.500 --> 00:03.000\nGuten Morgen\n"


def record_id_of(meeting_id: str, started_ms: int = STARTED_MS) -> str:
    return f"{hashlib.sha1(meeting_id.encode()).hexdigest()}-{started_ms}"


def ffmpeg(output: Path, *sources: str, options: str = "") -> Path:
    output.parent.mkdir(parents=True, exist_ok=True)
    inputs = [part for source in sources for part in ("-f", "lavfi", "-i", source)]
    subprocess.run(["ffmpeg", "-v", "error", "-y", *inputs, *options.split(), output], check=True)
    return output


def write_metadata(folder: Path, kind: str, record_id: str, meeting_id: str, meta: dict | None, is_published: bool, seconds: int) -> Path:
    """Returns the folder of the format. That of `video` names neither the meeting nor its participants."""
    state = "published" if is_published else "unpublished"
    path = folder / state / kind / record_id
    path.mkdir(parents=True)
    started_ms = int(record_id.rsplit("-", 1)[1])
    values = {"isBreakout": "false", "meetingId": meeting_id, "meetingName": "Old lesson", **(meta or {})}
    meeting = f'<participants>23</participants><meeting id="{record_id}" externalId={quoteattr(meeting_id)} name="Old lesson" breakout="false"/>'
    (path / "metadata.xml").write_text(
        f"""<?xml version="1.0" encoding="UTF-8"?>
<recording>
  <id>{record_id}</id>
  <state>{state}</state>
  <published>{str(is_published).lower()}</published>
  <start_time>{started_ms}</start_time>
  <end_time>{started_ms + 2_700_000}</end_time>
  {meeting if kind == "presentation" else ""}
  <meta>{"".join(f"<{name}>{escape(value)}</{name}>" for name, value in values.items())}</meta>
  <playback><format>{kind}</format><link>https://old.example/{record_id}</link><duration>{seconds * 1000}</duration></playback>
</recording>
"""
    )
    return path


def write_chat(path: Path) -> None:
    rows = [f'<chattimeline in="{at}" direction="down" name={quoteattr(name)} message={quoteattr(text)} target="chat"/>' for at, name, text in CHAT]
    path.write_text(f'<?xml version="1.0"?>\n<popcorn>{"".join(rows)}</popcorn>')


def write_video(folder: Path, record_id: str, meeting_id: str, meta: dict | None = None, is_published: bool = True, like: Path | None = None) -> Path:
    """The format `video`. Returns its file, which is a link to `like` if that is given."""
    path = write_metadata(folder, "video", record_id, meeting_id, meta, is_published, SECONDS)
    write_chat(path / "video.xml")
    if like:
        (path / "video-0.m4v").hardlink_to(like)
        return path / "video-0.m4v"
    options = f"-t {SECONDS} -preset ultrafast -g 5 -pix_fmt yuv420p -movflags +faststart -f mp4"
    return ffmpeg(path / "video-0.m4v", "color=orange:640x360:5", f"sine={TONE_HZ}", options=options)


def write_presentation(
    folder: Path, record_id: str, meeting_id: str, meta: dict | None = None, is_published: bool = True, seconds: int = SECONDS
) -> Path:
    """The format `presentation`. Its quarters show a red PNG, a green SVG, a blue screen and the PNG again, beside a yellow camera."""
    path = write_metadata(folder, "presentation", record_id, meeting_id, meta, is_published, seconds)
    quick = f"-t {seconds} -c:v libvpx -deadline realtime -cpu-used 16"
    ffmpeg(path / "video/webcams.webm", "color=yellow:320x240:5", f"sine={TONE_HZ}", options=f"{quick} -c:a libopus")
    ffmpeg(path / "deskshare/deskshare.webm", "color=blue:640x360:2", options=quick)
    ffmpeg(path / "presentation/deck/slide-1.png", "color=red:800x600", options="-frames:v 1")
    (path / "presentation/deck/svgs").mkdir()
    (path / "presentation/deck/svgs/slide2.svg").write_text(
        '<svg xmlns="http://www.w3.org/2000/svg" width="720pt" height="405pt" viewBox="0 0 720 405">'
        '<rect x="180" y="100" width="360" height="205" fill="#00ff00"/></svg>'
    )

    quarter = seconds / 4
    shown = ["deck/slide-1.png", "deck/svgs/slide2.svg", "deskshare.png", "deck/slide-1.png"]
    images = [
        f'<image id="image{index}" class="slide" in="{index * quarter}" out="{(index + 1) * quarter}" xlink:href="presentation/{name}"/>'
        for index, name in enumerate(shown)
    ]
    drawing = '<g class="canvas" image="image0"><g class="shape" timestamp="1.0" undo="-1"><path d="M0 0L9 9"/></g></g>'
    (path / "shapes.svg").write_text(
        '<?xml version="1.0"?>\n<!DOCTYPE svg PUBLIC "-//W3C//DTD SVG 1.1//EN" "http://www.w3.org/Graphics/SVG/1.1/DTD/svg11.dtd">\n'
        f'<svg xmlns="http://www.w3.org/2000/svg" xmlns:xlink="http://www.w3.org/1999/xlink">{"".join(images)}{drawing}</svg>'
    )
    event = f'<event start_timestamp="{2 * quarter}" stop_timestamp="{3 * quarter}" video_width="640" video_height="360"/>'
    (path / "deskshare.xml").write_text(f'<recording id="deskshare_events">{event}</recording>')

    write_chat(path / "slides_new.xml")
    (path / "captions.json").write_text(json.dumps([{"locale": "de", "localeName": "Deutsch"}]))
    (path / "caption_de.vtt").write_text(CAPTIONS)
    (path / "polls.json").write_text("[]")
    return path
