"""Recorded human speakers through the Whisper servers of docs/recording.md#transcription, and the CPU that the node needs.

The speech and its texts are from Debian's pocketsphinx-testdata (a LibriVox reading) and asterisk-core-sounds-en (Allison Smith).
The French and Russian sentences are from asterisk-core-sounds-fr and -ru.
"""

import asyncio
import os
import re
import shutil
import socket
import statistics
import subprocess
import time
from pathlib import Path

import numpy as np
import pytest
import requests
from harness.cluster import metric, operate
from harness.node import ROOT, Node, free_port
from harness.participant import until
from harness.process import Process
from harness.programs import TOOLS

from meetings.speech import RATE, SENTENCE, MockEndpoint, composed, recorded, samples_of, speakers, transcript
from meetings.whisper_cpp import whisper_cpp

pytestmark = [pytest.mark.release(part="whisper"), pytest.mark.timed]


MODEL = os.environ.get("WHISPER_MODEL", "openai/whisper-tiny")
LIBRIVOX = Path("/usr/share/pocketsphinx/test/data/librivox")
ASTERISK = Path("/usr/share/asterisk/sounds/en_US_f_Allison")
PROMPTS = {
    "queue-youarenext": "Your call is now first in line and will be answered by the next available representative",
    "vm-nobodyavail": "Nobody is available to take your call at the moment",
    "conf-getconfno": "Please enter your conference number followed by the pound key",
    "vm-nobox": "You cannot reply to this message because the sender does not have a mailbox",
    "vm-rec-name": "After the tone say your name and then press the pound key",
}
TURNS = "bob ada ada bob bob bob ada bob ada ada".split()
SILENCE_S = 8
# The prompt "vm-nobox" of each speaker: its folder and its text.
LANGUAGES = {
    "ada": ("en_US_f_Allison", PROMPTS["vm-nobox"]),
    "bob": ("fr_CA_f_June", "Vous ne pouvez répondre à ce message car l'expéditeur ne possède pas de boîte vocale"),
    "cem": ("ru_RU_f_IvrvoiceRU", "Вы не можете ответить на это сообщение так как отправитель не имеет ящика голосовой почты"),
}


@pytest.fixture
def sentences() -> list[tuple[str, np.ndarray, str]]:
    """Speaker, samples without the silence around them, and text."""
    if not (LIBRIVOX.exists() and ASTERISK.exists()):
        pytest.skip("needs pocketsphinx-testdata and asterisk-core-sounds-en-g722")
    read = re.findall(r"<s> (.*) </s> \((.*)\)", (LIBRIVOX / "transcription").read_text())
    clips = {
        "bob": [(LIBRIVOX / f"{name}.wav", text) for text, name in read],
        "ada": [(ASTERISK / f"{name}.g722", text) for name, text in PROMPTS.items()],
    }
    found = []
    for who in TURNS:
        path, text = clips[who].pop(0)
        samples = samples_of(path)
        loud = np.flatnonzero(np.abs(samples) > 700)
        found.append((who, samples[max(0, loud[0] - RATE // 10) : loud[-1] + RATE // 10], text))
    return found


@pytest.fixture
def whisper(tmp_path):
    """The URL of a server that has loaded its model."""
    if not shutil.which("micromamba"):
        pytest.skip("needs a Whisper server from conda-forge")
    port = free_port(socket.SOCK_STREAM)
    url = f"http://127.0.0.1:{port}/v1"

    def answers() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    command = [ROOT / "deploy/whisper/serve", TOOLS / "whisper", str(port)]
    with Process(command, tmp_path / "whisper.log", env={**os.environ, "OMP_NUM_THREADS": "1"}) as server:
        server.await_ready("the server listens", answers, 900)
        assert requests.post(f"{url}/audio/transcriptions", {"model": MODEL}, files={"file": SENTENCE.read_bytes()}, timeout=600).ok, server.tail()
        yield url


def words(text: str) -> list[str]:
    return re.findall(r"[\w']+", text.lower().replace("mr.", "mister"))


def word_errors(said: str, found: list[dict]) -> int:
    """Substitutions, insertions and deletions."""
    written = words(" ".join(each["text"] for each in found))
    row = list(range(len(written) + 1))
    for word in words(said):
        above, row = row, [row[0] + 1]
        for index, other in enumerate(written):
            row.append(min(above[index] + (word != other), above[index + 1] + 1, row[-1] + 1))
    return row[-1]


@pytest.mark.timeout(1800)
async def test_whisper_gives_each_sentence_its_words_speaker_and_time(sentences, whisper, room_name, tmp_path, say):
    total, times = sum(len(words(text)) for *_, text in sentences), []
    with Node(("--data-dir", str(tmp_path / "data"), "--set", f"transcription.url={whisper}", "--set", f"transcription.model={MODEL}")) as node:
        async with speakers(node, room_name, "ada", "bob", "cem") as (ada, bob, cem), recorded(node, ada) as info:
            cem.request(node, "read", reads=True)
            for index, (who, samples, _) in enumerate(sentences):
                times.append((time.time(), time.time() + len(samples) / RATE))
                await {"ada": ada, "bob": bob}[who].say(samples, SILENCE_S if index % 5 == 4 else 1)
            await until("the last caption", lambda: cem.captions and "name" in words(cem.captions[-1]["text"]), 30)
        info = await composed(node, info)
        found = await transcript(node, info)

    origin, errors, offsets, unassigned = info.file_results[0].started_at / 1e9, 0, [], found["cues"]
    for (who, _, text), (start, end) in zip(sentences, times, strict=True):
        cues = [cue for cue in unassigned if start <= origin + (cue["start"] + cue["end"]) / 2 <= end]
        assert {cue["identity"] for cue in cues} == {who}, (text, found)
        errors += word_errors(text, cues)
        offsets += [abs(origin + cues[0]["start"] - start), abs(origin + cues[-1]["end"] - end)]
        unassigned = [cue for cue in unassigned if cue not in cues]
    say(f"transcript by {MODEL}: {errors} errors in {total} words; sentences begin and end within {max(offsets):.2f} s of their places")
    assert (unassigned, found["missing"]) == ([], []), "silence has no text"
    assert errors < 0.15 * total, found
    assert max(offsets) < 1

    errors, delays = 0, []
    for identity in ("ada", "bob", "cem"):
        captions, said = [each for each in cem.captions if each["identity"] == identity], ""
        for (who, _, text), (_, end) in zip(sentences, times, strict=True):
            if who == identity:
                said += f" {text}"
                # The caption after which the text so far fits best has the end of the sentence.
                delays.append(min((word_errors(said, captions[: index + 1]), each["at"]) for index, each in enumerate(captions))[1] - end)
        errors += word_errors(said, captions)
    say(f"captions: {errors} errors in {total} words; {statistics.median(delays):.1f} s after a sentence ({min(delays):.1f} to {max(delays):.1f} s)")
    assert len(cem.captions) <= len(sentences), "silence has no caption"
    assert errors < 0.15 * total, cem.captions


@pytest.fixture
def languages() -> dict[str, np.ndarray]:
    """The samples of each speaker of `LANGUAGES`."""
    paths = {who: ASTERISK.parent / folder / "vm-nobox.g722" for who, (folder, _) in LANGUAGES.items()}
    packages = [f"asterisk-core-sounds-{language}-g722" for language in ("en", "fr", "ru")]
    if not all(path.exists() for path in paths.values()):
        pytest.skip(f"needs {', '.join(packages)}")
    return {who: samples_of(path) for who, path in paths.items()}


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("options", [(), ("--max-len", "12")], ids=["sentences", "split-words"])
async def test_whisper_cpp_detects_the_language_of_each_speaker(options, languages, room_name, tmp_path, say):
    bell = (8_000 * np.sin(2 * np.pi * 440 * np.arange(2 * RATE) / RATE)).astype(np.int16)
    with whisper_cpp(MODEL, tmp_path, *options) as url:
        settings = (f"transcription.url={url}", "transcription.language=auto", "transcription.timeout=10m")
        with Node(tuple(part for each in settings for part in ("--set", each))) as node:
            async with speakers(node, room_name, *languages, "dan") as everyone, recorded(node, everyone[0]) as info:
                for speaker, samples in zip(everyone, [*languages.values(), bell], strict=True):
                    await speaker.say(samples, 1)
            found = await transcript(node, await composed(node, info), 600)

    assert found["missing"] == []
    for who, (_, text) in LANGUAGES.items():
        cues = [cue for cue in found["cues"] if cue["identity"] == who]
        say(f"{word_errors(text, cues)} errors in {len(words(text))} words: {' '.join(cue['text'] for cue in cues)}")
        assert word_errors(text, cues) <= 0.5 * len(words(text)), cues
    assert [cue["text"] for cue in found["cues"] if cue["identity"] == "dan"] == [], "a tone has no text"


@pytest.mark.timeout(1800)
async def test_whisper_cpp_makes_captions_in_the_language_that_a_host_chooses(languages, room_name, tmp_path, say):
    # Without a language, this server would translate into English.
    with whisper_cpp(MODEL, tmp_path) as url, Node(("--set", f"transcription.url={url}")) as node:
        async with speakers(node, room_name, "ada", "bob") as (ada, bob):
            ada.request(node, "language", language="fr")
            ada.request(node, "read", reads=True)
            await bob.say(languages["bob"], 0)
            end = time.time()
            (caption,) = await until("the caption", lambda: ada.captions, 30)

    text = LANGUAGES["bob"][1]
    say(f"{caption['at'] - end:.1f} s after the sentence: {caption['text']}")
    assert caption["identity"] == "bob" and word_errors(text, [caption]) <= 0.5 * len(words(text)), caption


def cpu_s(node) -> float:
    """With the ffmpeg processes that have ended."""
    return sum(map(int, Path(f"/proc/{node.pid}/stat").read_text().rsplit(")")[-1].split()[11:15])) / os.sysconf("SC_CLK_TCK")


async def test_the_nodes_share_of_cpu_and_delay_is_small(sentences, room_name, tmp_path, say):
    speech = np.concatenate([samples for _, samples, _ in sentences])
    hours, flags = 3 * len(speech) / RATE / 3600, ("--data-dir", str(tmp_path))
    with MockEndpoint("Text.") as endpoint, Node((*flags, *endpoint.flags())) as node:
        async with speakers(node, room_name, "ada", "bob", "cem") as everyone, recorded(node, everyone[0]) as info:
            used = []
            for reads in (False, True):
                everyone[0].request(node, "read", reads=reads)
                before, end = cpu_s(node), time.time() + len(speech) / RATE
                await asyncio.gather(*(each.say(speech, 2) for each in everyone))
                used.append(cpu_s(node) - before)
            delay = everyone[0].captions[-1]["at"] - end
            # The measured job is a repetition, so that the composition does not count.
            endpoint.answers = [(400, "")]
        await transcript(node, await composed(node, info))
        endpoint.answers, before = ["Text."], cpu_s(node)
        operate(node, f"recordings/{info.egress_id}/transcribe")
        await until("the job ends", lambda: node.log.read_text().count("transcript finished") == 2, 120)
        job, live = (cpu_s(node) - before) / (2 * hours), (used[1] - used[0]) / hours
        assert metric(node, "starling_transcripts_total", result="complete") == 1
    say(f"CPU per hour of speech: {job:.0f} s for a transcript, {live:.0f} s for captions, which appear {delay:.1f} s after a sentence")
    assert max(job, live) < 180


def test_telephone_prompts_are_understood_in_narrow_band(whisper, say, tmp_path):
    folder, errors, total = ROOT / "media/voice/prompts", 0, 0
    for name, text in (line.split("\t") for line in (folder / "texts.tsv").read_text().splitlines()):
        narrow = tmp_path / f"{name}.wav"
        subprocess.run(["ffmpeg", "-v", "error", "-i", *folder.glob(f"{name}.*"), "-ar", "8000", narrow], check=True)
        heard = requests.post(
            f"{whisper}/audio/transcriptions", {"model": MODEL, "language": "en"}, files={"file": narrow.read_bytes()}, timeout=60
        ).json()
        say(f"{name}: {heard['text']}")
        errors, total = errors + word_errors(text, [heard]), total + len(words(text))
    assert errors < 0.15 * total
