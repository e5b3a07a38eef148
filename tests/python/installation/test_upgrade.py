"""A cluster of Debian machines gets a new version of the package while people are in rooms."""

import asyncio
import contextlib
import os
import subprocess
from pathlib import Path

import pytest
from harness.cluster import serving
from harness.netns import Namespaces
from harness.node import BINARY, KEY, ROOT, SECRET, ExternalNode, cluster_key, token
from harness.participant import Participant, until
from harness.programs import need
from harness.released import releases_with

from installation.debian_system import DebianSystem

NODES = 3
SPEAKER = "guest-of-node0"
SOUND_FRAMES = 100
JOIN_S = 30
NOTICED = {"reconnecting", "reconnected", "disconnected", "participant_disconnected", "track_unsubscribed"}
CONFIGURATION = """
keys:
  {key}: {secret}
node_id: {name}
cluster:
  key: {cluster_key}
  seeds: [{seeds}]
"""


def build(folder: Path, version: str, binary: str | Path = BINARY) -> Path:
    """Package of a binary with a higher version for each build."""
    environment = {**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none", "STARLING_BUILD": version}
    subprocess.run([ROOT / "deploy/debian/build", binary, folder], env=environment, check=True, capture_output=True)
    return next(folder.glob(f"*+{version}_*.deb"))


async def heard(listeners: list[Participant]) -> None:
    """Waits until each listener has received another second of the speaker's audio."""
    for listener in listeners:
        before = listener.audio.get(SPEAKER, {}).get("frames", 0)
        await until("audio arrives", lambda each=listener, start=before: each.audio.get(SPEAKER, {}).get("frames", 0) >= start + SOUND_FRAMES, JOIN_S)


@pytest.fixture
def machines():
    """Three machines in a network of their own."""
    need("dpkg-deb", "dpkg")
    need("strip", "binutils")
    network = Namespaces(NODES, tag="starm", net="10.78.0")
    with contextlib.ExitStack() as running:
        running.callback(network.close)
        started = []
        for number, address in enumerate(network.addresses):
            machine = DebianSystem(f"node{number}", network.prefix(number))
            running.callback(machine.stop)
            machine.address = address
            started.append(machine)
        yield started


@pytest.mark.parametrize("release", [pytest.param(None, id="this version"), *releases_with("starling.xz")])
async def test_upgrade_by_apt_drops_no_participant(machines, release, tmp_path):
    old = build(tmp_path, "1", release.binary() if release else BINARY)
    new = build(tmp_path, "2")
    key_line = next(line for line in cluster_key().splitlines() if line and not line.startswith("#"))
    names = [f"node{number}" for number in range(NODES)]
    for name, machine in zip(names, machines, strict=True):
        configuration = machine.path("/etc/starling/node.yaml")
        configuration.parent.mkdir()
        seeds = ", ".join(f'"{each.address}:7946"' for each in machines)
        configuration.write_text(CONFIGURATION.format(key=KEY, secret=SECRET, name=name, cluster_key=key_line, seeds=seeds))
        configuration.chmod(0o600)
        machine.path("/etc/starling/environment").write_text("STARLING_TEST_SECRETS=1\n")
        await asyncio.to_thread(machine.install, old)
    nodes = [ExternalNode(f"http://{machine.address}:7880") for machine in machines]
    await until("the nodes see each other", lambda: all(serving(node) == set(names) for node in nodes), JOIN_S)

    people = [Participant() for _ in nodes]
    speaker, *listeners = people
    try:
        # Each person has a WebSocket at another node, and one of these nodes hosts the room.
        for person, node, name in zip(people, nodes, names, strict=True):
            await person.join(f"ws://{node.address}", token("meeting", f"guest-of-{name}"), single=True)
        await speaker.publish_audio()
        await heard(listeners)
        for machine, name in zip(machines, names, strict=True):
            await asyncio.to_thread(machine.install, new)
            await until(f"all nodes see {name}", lambda: all(serving(node) == set(names) for node in nodes), JOIN_S)
            await heard(listeners)
        assert [NOTICED & set(person.events) for person in people] == [set()] * NODES
    finally:
        for person in people:
            await person.leave()
    for machine in machines:
        assert "+2" in machine.run("dpkg-query", "-W", "starling").stdout
