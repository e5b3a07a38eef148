"""The commands of docs/install.md lead from empty machines to a meeting; needs root."""

import contextlib
import os
import re
import shlex
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.netns import Namespaces
from harness.node import BINARY, ROOT
from harness.programs import need

from installation.internet import Internet
from installation.machine import Machine, page_blocks

PAGE = ROOT / "docs/install.md"
NET = "198.51.100"
DOMAIN = "meet.example.org"
MACHINES = 3
PLACES = {
    "# first machine": [0],
    "# every further machine": range(1, MACHINES),
    "# every machine": range(MACHINES),
    "# every machine, one after the other": range(MACHINES),
}
CHROMIUM = shutil.which("chromium")
# A network `home` behind a router with NAT, which is the client's machine.
HOME_NETWORK = """
ip netns add home
ip link add lan type veth peer name eth0 netns home
ip link set lan addrgenmode none
ip -n home link set eth0 addrgenmode none
ip addr add 192.168.1.1/24 dev lan
ip link set lan up
ip -n home addr add 192.168.1.2/24 dev eth0
ip -n home link set lo up
ip -n home link set eth0 up
ip -n home route add default via 192.168.1.1
echo 1 > /proc/sys/net/ipv4/ip_forward
nft 'table ip home { chain out { type nat hook postrouting priority 100; oifname eth0 masquerade; }; }'
"""

FILTER_PORT = 8443
# Everything but names is dropped. TCP connections to port 443 end at the filter.
FILTERED_NETWORK = f"""nft 'table ip filtered {{
chain before {{ type nat hook prerouting priority -100; iifname lan tcp dport 443 redirect to :{FILTER_PORT}; }}
chain forwarded {{ type filter hook forward priority 0; iifname lan udp dport 53 accept; iifname lan drop; }}
}}'"""


def build_package(folder, build: str) -> None:
    environment = {**os.environ, "DPKG_DEB_COMPRESSOR_TYPE": "none", "STARLING_BUILD": build}
    subprocess.run([ROOT / "deploy/debian/build", BINARY, folder], env=environment, check=True, capture_output=True)


@pytest.fixture
def world(tmp_path):
    """Three empty machines, the internet, and a client."""
    need("dpkg-deb", "dpkg")
    need("strip", "binutils")
    if not CHROMIUM or not shutil.which("apt"):
        pytest.skip("needs chromium and apt")
    spaces = Namespaces(MACHINES + 2, "prod", NET)
    machines = []
    try:
        resolver = spaces.addresses[MACHINES]
        for number in range(MACHINES + 2):
            machines.append(Machine(spaces, number, resolver, has_firewall=number < MACHINES))
        internet = Internet(machines[MACHINES], tmp_path)
        prepare(machines[:MACHINES], internet, tmp_path)
        internet.trust(machines[-1])
        machines[-1].run(HOME_NETWORK)
        yield machines[:MACHINES], internet, machines[-1]
    finally:
        for machine in machines:
            machine.close()
        spaces.close()


def prepare(machines: list[Machine], internet: Internet, folder: Path) -> None:
    """Provides what the page expects: DNS, a bucket and the package. The test's certificate authority takes the place of Let's Encrypt."""
    internet.create_bucket("meetings")
    internet.set_dns("s3.example.org", internet.address)
    internet.set_dns(DOMAIN, machines[0].address)
    build_package(folder, "1")
    for machine in machines:
        internet.trust(machine)
        machine.run(f"ln -s {folder}/*.deb . && mkdir /etc/starling")
        machine.write("/etc/starling/environment", f"STARLING_TLS_ACME_URL={internet.acme_url}\n", 0o600)


def play(machines: list[Machine], script: str) -> list[str]:
    """Runs a block of the page on the machines that its first line names; returns the outputs."""
    place = script.splitlines()[0]
    chosen = [machines[number] for number in PLACES[place]]
    if place.endswith("one after the other"):
        return [machine.run(script) for machine in chosen]
    with ThreadPoolExecutor(len(chosen)) as at_once:
        return list(at_once.map(lambda machine: machine.run(script), chosen))


def set_up(machines: list[Machine], internet: Internet) -> list[str]:
    """Runs the blocks of the first section; returns the links to the meeting."""
    token = ""
    for script in blocks("Setting up a site"):
        outputs = play(machines, script.replace("TOKEN", token))
        if "setup" in script:
            assert not (found := [line for output in outputs for line in output.splitlines() if "PROBLEM" in line]), found
        if "--join TOKEN" in script:
            internet.set_dns(DOMAIN, *(machine.address for machine in machines))
        elif found := re.search(r"--join (join1-\S+)", outputs[0]):
            token = found[1]
    return outputs[0].split()


def blocks(section: str) -> list[str]:
    found = [script for heading, script in page_blocks(PAGE) if heading == section]
    assert found, f"{PAGE.name} has no commands in {section}"
    return found


def test_commands_of_the_page_lead_from_empty_machines_to_a_meeting(world, say):
    machines, internet, client = world
    started = time.monotonic()
    links = set_up(machines, internet)
    say(f"three machines serve after {time.monotonic() - started:.0f} s")
    assert len(links) == 2 and all(link.startswith(f"https://{DOMAIN}/meet?token=") for link in links)
    quoted = " ".join(map(shlex.quote, links))
    client.run(f"cd {ROOT} && ip netns exec home node tests/browser/open_meeting.mjs {quoted}", CHROMIUM=CHROMIUM)
    say(f"both participants hear each other after {time.monotonic() - started:.0f} s")


@contextlib.contextmanager
def name_filter(client: Machine) -> Iterator[None]:
    """The client's network passes names, and TLS connections to the domain."""
    client.run(FILTERED_NETWORK)
    command = [*client.prefix(), sys.executable, ROOT / "tests/python/installation/name_filter.py", str(FILTER_PORT), DOMAIN]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"ready\n"
            yield
        finally:
            process.terminate()


def test_clients_behind_a_filter_of_server_names_stay_while_their_room_moves(world, say):
    machines, internet, client = world
    links = set_up(machines, internet)
    script = f"cd {ROOT} && exec ip netns exec home node tests/browser/open_meeting.mjs {' '.join(map(shlex.quote, links))}"
    with name_filter(client):
        started = time.monotonic()
        command = [*client.prefix(), "sh", "-c", script]
        environment = {**os.environ, "CHROMIUM": CHROMIUM}
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=environment) as meeting:
            assert meeting.stdout.readline() == "heard\n"
            say(f"both participants hear each other {time.monotonic() - started:.1f} s after the start of the browser")
            for machine in machines:
                machine.run("starling room move demo")
                print(file=meeting.stdin, flush=True)
                assert meeting.stdout.readline() == "heard\n"
            meeting.stdin.close()
            assert meeting.wait(30) == 0


def test_commands_of_the_page_operate_the_cluster(world, tmp_path):
    machines, internet, _ = world
    set_up(machines, internet)
    machines[1].run("nft insert rule inet machine input udp dport 7882 drop")
    problem = machines[0].run("! starling setup check")
    assert f"PROBLEM  {machines[1].address} does not answer at UDP port 7882: audio and video have to use port 443" in problem, problem

    build_package(tmp_path / "new", "2")
    for script in blocks("Enabling metrics") + blocks("Upgrading") + blocks("Backing up and replacing machines"):
        if "apt install" in script:
            for machine in machines:
                machine.run(f"rm *.deb && ln -s {tmp_path}/new/*.deb .")
        outputs = play(machines, script)
        if "status" in script:
            assert all(output.count(" serving ") == MACHINES for output in outputs), outputs
    for machine in machines:
        assert "starling_cluster_members" in machine.run("curl -s http://127.0.0.1:9090/metrics")
    assert machines[0].run("dpkg-query -f '${Version}' -W starling").endswith("+2")
