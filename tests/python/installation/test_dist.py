"""`make dist` builds a release with checksums and licences, or names the tools that it lacks. Its workflow passes actionlint."""

import json
import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest
from harness.node import BINARY, ROOT
from harness.programs import conda_program, need, need_root

SCRIPTS = ["deploy/release/build", "deploy/debian/build", "deploy/image/build"]


def run(*command: str | Path, **variables: str) -> subprocess.CompletedProcess:
    return subprocess.run(command, cwd=ROOT, env={**os.environ, **variables}, capture_output=True, text=True, check=False)


def output(*command: str | Path, **variables: str) -> str:
    done = run(*command, **variables)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.gate
def test_workflow_and_scripts_pass_their_linters():
    shellcheck = conda_program("shellcheck")
    output(conda_program("actionlint"), "-shellcheck", shellcheck, ".github/workflows/release.yml")
    output(shellcheck, *SCRIPTS)


@pytest.mark.gate
def test_release_names_all_missing_tools_before_it_builds(tmp_path):
    need("dpkg", "dpkg")
    for tool in ("dpkg", "tr"):
        (tmp_path / tool).symlink_to(shutil.which(tool))

    done = run("deploy/release/build", tmp_path / "release", PATH=str(tmp_path), RUSTC="rustc")

    assert done.returncode == 1
    for remedy in ("apt install mmdebstrap", "apt install qemu-user", "rustup target add aarch64-unknown-linux-gnu"):
        assert remedy in done.stderr
    assert not (tmp_path / "release").exists()


@pytest.mark.gate
def test_licences_cover_what_the_binary_contains():
    if not (ROOT / "admin-ui/node_modules/.bundled.json").exists():
        pytest.skip("needs the web pages: make ui")
    text = output("node", "deploy/release/licences.mjs")
    names = set(re.findall(r"(?m)^(\S+) \d\S*: \S", text))

    assert names >= {"tokio", "aws-lc-sys"}
    assert names >= set(json.loads((ROOT / "admin-ui/package.json").read_text())["dependencies"])
    assert names >= {"svelte", "webrtc-adapter"}, "the pages contain Svelte's runtime, and the libraries inside livekit-client"
    assert not names & {"str0m", "proptest", "serde_derive", "vitest", "mermaid"}, "these are not in the binary"
    assert re.search(r"(?m)^zstd-sys \S+, zstd/LICENSE$", text), "a C library has a licence of its own"


@pytest.mark.release(part="packages")
def test_release_has_package_image_licences_and_checksums(tmp_path):
    need_root("mmdebstrap")
    need("mmdebstrap", "mmdebstrap")
    architecture = output("dpkg", "--print-architecture").strip()
    name = f"starling_{output(BINARY, '--version').split()[1]}_{architecture}"
    binary = {f"{architecture.upper()}_BINARY": BINARY}

    output("deploy/release/build", tmp_path, ARCHITECTURES=architecture, IMAGE_PACKAGES="", DPKG_DEB_COMPRESSOR_TYPE="none", **binary)

    checked = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=tmp_path, text=True)
    assert set(checked.splitlines()) == {"licences.txt: OK", f"{name}.deb: OK", f"{name}.image.tar: OK"}
    with tarfile.open(tmp_path / f"{name}.image.tar") as image:
        (manifest,) = json.load(image.extractfile("index.json"))["manifests"]
    assert manifest["platform"] == {"architecture": architecture, "os": "linux"}
    output("dpkg-deb", "-x", tmp_path / f"{name}.deb", tmp_path / "root")
    assert (tmp_path / "root/usr/share/doc/starling/licences.txt").read_text() == (tmp_path / "licences.txt").read_text()
