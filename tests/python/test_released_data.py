"""A current node opens the data folder of a released one, with its node id and everything that users have stored."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from node import BINARY, Node, token
from released import Release, releases_with
from test_recordings import probe
from test_storage import ask

from cluster import admin, members

# The folder becomes older than the default retention times of recordings, files and reports.
KEEP_ALL = ("--set", "recording.keep_capture=0s", "--set", "upload.keep=0s", "--set", "report.keep=0s")
LENGTH_DIFFERS_S = 0.1  # frames start at slightly different times when a log is composed again


@pytest.fixture
def data(release: Release, tmp_path) -> Path:
    return release.data(tmp_path)


@pytest.mark.parametrize("release", releases_with("data.tar.xz"))
@pytest.mark.gate
def test_a_released_data_folder_is_served_completely(data, tmp_path):
    saved = json.loads((data / "node.json").read_text())
    recordings = {path.parent.name: json.loads(path.read_text())["egress"] for path in data.glob("recordings/*/egress.json")}
    files = list(data.glob("storage/uploads/*/*/*"))
    reports = {path.stem: json.loads(path.read_text()) for path in data.glob("storage/reports/*.json")}
    assert recordings and files and reports, "the release has one of each"

    # The released configuration has to work too; only its API key is replaced by that of the tests.
    with Node(("--config", str(data / "node.yaml"), "--data-dir", str(data), "--keys", "devkey: secret", *KEEP_ALL)) as node:
        assert set(members(node)) == {saved["node_id"]}
        assert json.loads((data / "node.json").read_text())["boot_id"] > saved["boot_id"]

        listed = {each["id"]: each for each in admin(node, "recordings")["recordings"]}
        assert listed.keys() == recordings.keys()
        bearer = token("", "ops", {"roomJoin": False, "roomRecord": True})
        for recording, egress in recordings.items():
            assert listed[recording]["status"] == "complete", listed[recording]
            status, video, _ = ask(node, f"/recordings/{recording}", bearer)
            assert (status, len(video)) == (200, int(egress["fileResults"][0]["size"]))
            (tmp_path / "served.mp4").write_bytes(video)
            assert abs(probe(tmp_path / "served.mp4")["duration"] - length_s(egress)) < LENGTH_DIFFERS_S

        listed = {each["sid"]: each for each in admin(node, "reports")["reports"]}
        assert listed.keys() == reports.keys()
        for sid, report in reports.items():
            served = {participant["identity"]: participant for participant in admin(node, f"reports/{sid}")["participants"]}
            for participant in report["participants"]:
                del participant["sid"]  # the admin API has no sid, but may have other fields than the released file
                assert participant.items() <= served.pop(participant["identity"]).items()
            assert not served

        rooms = {report["room"] for report in reports.values()}
        for file in files:
            answers = [ask(node, f"/files/{file.parent.name}", token(room, "ada")) for room in rooms]
            assert file.read_bytes() in [body for status, body, _ in answers if status == 200], answers


@pytest.mark.parametrize("release", releases_with("data.tar.xz"))
def test_a_released_recording_composes_to_the_same_length(data):
    for entry in data.glob("recordings/*/egress.json"):
        folder, expected = entry.parent, length_s(json.loads(entry.read_text())["egress"])
        for made in ("tracks", "out"):
            shutil.rmtree(folder / made)
        (folder / "manifest.json").unlink()
        done = subprocess.run([BINARY, "recording", "compose", str(folder)], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        assert "missing" not in done.stdout, done.stdout
        video = probe(done.stdout.splitlines()[-1])
        assert abs(video["duration"] - expected) < LENGTH_DIFFERS_S, (video["duration"], expected)
        assert {"h264", "aac"} <= video.keys()


def length_s(egress: dict) -> float:
    """Duration of a recording's file from `egress.json`, seconds."""
    return int(egress["fileResults"][0]["duration"]) / 1e9
