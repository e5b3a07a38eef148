"""The manual's steps form one cluster in any network, without a flag for addresses. Nodes run in network namespaces; needs root."""

import contextlib
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from harness.cluster import Cluster, command, members, metric, rooms, serving, until
from harness.netns import Namespaces, run
from harness.node import BINARY, token
from harness.signal_client import Session

NET, NET6 = "10.84.0", "fd84::"
NAMES = ("one", "two", "three")
LONG_S = 40


class Site:
    """Three machines with an address of each family, and a file of host names each."""

    def __init__(self, network: Namespaces, cluster: Cluster, folder: Path) -> None:
        self.network, self.cluster, self.folder = network, cluster, folder

    def ip(self, number: int, *words: str) -> None:
        run("ip", "-n", self.network.names[number], *words)

    def start(self, number: int, seeds: list[str], hosts: str = ""):
        file = self.folder / f"hosts{number}"
        file.write_text(f"127.0.0.1 localhost\n{hosts}\n")
        prefix = (*self.network.prefix(number), "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(file))
        node = self.cluster.start(NAMES[number], "--bind", "::", "--port", "7880", "--cluster-port", "7946", seeds=seeds, prefix=prefix)
        node.address = f"[{NET6}{number + 1}]:7880"
        return node

    def assert_one_cluster(self) -> None:
        """All nodes serve, and clients of different nodes meet."""
        self.cluster.await_all(LONG_S)
        with contextlib.ExitStack() as stack:
            for name, node in self.cluster.nodes.items():
                stack.enter_context(Session(node, token("hall", name)))
            until("all are in one room", lambda: len(rooms(node)["hall"]["participants"]) == len(self.cluster.nodes))


@pytest.fixture
def site(tmp_path) -> Iterator[Site]:
    with contextlib.closing(Namespaces(len(NAMES), "starln", NET)) as network:
        if run("ip", "addr", "add", f"{NET6}fe/64", "dev", network.bridge, "nodad", check=False).returncode != 0:
            pytest.skip("needs IPv6")
        with Cluster(("--set", "cluster.drain_notice=0s", "--set", "cluster.join_wait=1s")) as cluster:
            site = Site(network, cluster, tmp_path)
            for number in range(len(NAMES)):
                site.ip(number, "addr", "add", f"{NET6}{number + 1}/64", "dev", "eth0", "nodad")
                site.ip(number, "-6", "route", "add", "default", "via", f"{NET6}fe")
            yield site


@pytest.mark.gate
def test_seed_with_addresses_of_both_families(site):
    site.start(0, [])
    site.start(1, ["first:7946"], f"{NET6}1 first")
    third = site.start(2, ["first:7946"], f"{NET}.1 first\n{NET6}1 first")
    site.assert_one_cluster()
    assert [members(third)[name]["address"] for name in NAMES[:2]] == [f"{NET}.1:7946", f"[{NET6}2]:7946"]


def test_network_without_ipv4(site, tmp_path):
    for number in range(len(NAMES)):
        site.ip(number, "-4", "addr", "flush", "dev", "eth0")

    def setup(number: int, *words: str) -> str:
        words = (*site.network.prefix(number), BINARY, "setup", "--no-start", "--folder", tmp_path / NAMES[number], *words)
        return subprocess.run(words, capture_output=True, text=True, check=True).stdout

    setup(1, "--join", next(word for word in setup(0, "--domain", "").split() if word.startswith("join1-")))
    seed = f"[{NET6}1]:7946"
    assert seed in (tmp_path / "two/node.yaml").read_text()

    for number in range(len(NAMES)):
        site.start(number, [seed] if number else [])
    site.assert_one_cluster()


@pytest.mark.gate
def test_same_seeds_on_machines_whose_own_name_is_loopback(site):
    for number, own in enumerate(NAMES):
        hosts = [f"{'127.0.1.1' if name == own else f'{NET}.{place}'} {name}" for place, name in enumerate(NAMES, 1)]
        site.start(number, [f"{name}:7946" for name in NAMES], "\n".join(hosts))
    site.assert_one_cluster()


@pytest.mark.parametrize("number", [0, 2], ids=["seed", "other"])
def test_node_with_a_new_address_returns(site, number):
    nodes = [site.start(each, [f"{NET}.1:7946"] if each else []) for each in range(len(NAMES))]
    site.cluster.await_all()
    until("the members are saved", lambda: (Path(site.cluster.directory.name) / NAMES[number] / "members.json").exists())

    site.ip(number, "-4", "addr", "flush", "dev", "eth0")
    site.ip(number, "addr", "add", f"{NET}.77/24", "dev", "eth0")
    site.ip(number, "route", "add", "default", "via", f"{NET}.254")
    until("it has its new address", lambda: members(nodes[1])[NAMES[number]]["address"] == f"{NET}.77:7946", LONG_S)
    until("it serves", lambda: serving(nodes[1]) == set(NAMES), LONG_S)
    site.assert_one_cluster()


@pytest.mark.parametrize(("protocol", "problem", "advice"), [("tcp", "no_seed", "check cluster.seeds"), ("udp", "no_gossip", "check UDP")])
def test_node_behind_a_closed_port_names_it(site, protocol, problem, advice):
    site.start(0, [])
    site.network.rules(site.network.names[0], f"{protocol} dport 7946 drop;")
    two = site.start(1, [f"{NET}.1:7946"])
    until("the metric shows it", lambda: metric(two, "starling_node_problem", problem=problem), LONG_S)
    until("the status shows it", lambda: advice in command(two, "status").stdout)

    site.network.heal()
    site.assert_one_cluster()
    until("the problem is over", lambda: not metric(two, "starling_node_problem"), LONG_S)
