"""Nodes in network namespaces on one bridge, with packet loss and partitions."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from harness.programs import need

NET = "10.77.0"
PRIVATE_NET = "10.76.0"


def run(*command: str, check: bool = True, given: str | None = None) -> subprocess.CompletedProcess:
    done = subprocess.run(command, input=given, capture_output=True, text=True, check=False)
    assert not check or done.returncode == 0, f"{' '.join(command)}: {done.stderr}"
    return done


class Namespaces:
    """`count` namespaces with one address each; this process reaches all of them over the bridge. Two sets at the same
    time need different tags and networks. With `two_links`, each also has a private address, which only the other namespaces reach."""

    def __init__(self, count: int, tag: str = "starl", net: str = NET, two_links: bool = False) -> None:
        if os.geteuid() != 0:
            pytest.skip("needs root for network namespaces, or tests/isolate")
        need("ip", "iproute2")
        need("nft", "nftables")
        self.tag, self.bridge = tag, f"{tag}br"
        self.names = [f"{tag}{number}" for number in range(1, count + 1)]
        self.addresses = [f"{net}.{number}" for number in range(1, count + 1)]
        self.private_addresses = [f"{PRIVATE_NET}.{number}" for number in range(1, count + 1) if two_links]
        self.private_bridge = f"{tag}pbr"
        self.close()
        if run("ip", "link", "add", self.bridge, "type", "bridge", check=False).returncode != 0:
            pytest.skip("this kernel or container cannot create bridges")
        # A bridge otherwise has the lowest hardware address of its cables, and changes it when that one is unplugged.
        run("ip", "link", "set", self.bridge, "address", "02:00:00:00:00:fe")
        run("ip", "addr", "add", f"{net}.254/24", "dev", self.bridge)
        self._up(self.bridge)
        for number, (name, address) in enumerate(zip(self.names, self.addresses, strict=True)):
            run("ip", "netns", "add", name)
            run("ip", "link", "add", f"{tag}v{number}", "type", "veth", "peer", "name", "eth0", "netns", name)
            run("ip", "link", "set", f"{tag}v{number}", "master", self.bridge)
            self._up(f"{tag}v{number}")
            run("ip", "-n", name, "addr", "add", f"{address}/24", "dev", "eth0")
            for device in ("lo", "eth0"):
                run("ip", "-n", name, "link", "set", device, "up")
            # Clients also send from other addresses of this machine, and responses need a route to them.
            run("ip", "-n", name, "route", "add", "default", "via", f"{net}.254")
            self.rules(name, "")
        if two_links:
            self._add_private_links()

    def _add_private_links(self) -> None:
        run("ip", "link", "add", self.private_bridge, "type", "bridge")
        self._up(self.private_bridge)
        for number, (name, address) in enumerate(zip(self.names, self.private_addresses, strict=True)):
            run("ip", "link", "add", f"{self.tag}p{number}", "type", "veth", "peer", "name", "eth1", "netns", name)
            self.plug(number)
            self._up(f"{self.tag}p{number}")
            run("ip", "-n", name, "addr", "add", f"{address}/24", "dev", "eth1")
            run("ip", "-n", name, "link", "set", "eth1", "up")

    def add_address(self, number: int, address: str) -> None:
        run("ip", "-n", self.names[number], "addr", "add", f"{address}/24", "dev", "eth0")

    def remove_way_out(self, number: int) -> None:
        """Leaves a namespace only the routes to its own networks."""
        run("ip", "-n", self.names[number], "route", "flush", "exact", "0.0.0.0/0")

    def unplug(self, number: int, *links: str) -> None:
        """Takes a namespace's `public` or `private` link off its bridge. The link stays up, so its packets vanish without an error."""
        cables = {"public": f"{self.tag}v{number}", "private": f"{self.tag}p{number}"}
        run("ip", "-batch", "-", given="".join(f"link set {cables[link]} nomaster\n" for link in links))

    def plug(self, number: int) -> None:
        run("ip", "link", "set", f"{self.tag}v{number}", "master", self.bridge)
        run("ip", "link", "set", f"{self.tag}p{number}", "master", self.private_bridge)

    def lose_between_nodes(self, percent: int) -> None:
        """Drops a share of all packets on the private links."""
        for name in self.names:
            self.rules(name, f"iifname eth1 numgen random mod 100 < {percent} drop;")

    @staticmethod
    def _up(device: str) -> None:
        """Disables automatic IPv6 addresses: they appear a second later, and Chromium cancels its requests when an address changes."""
        run("ip", "link", "set", device, "addrgenmode", "none")
        run("ip", "link", "set", device, "up")

    def prefix(self, number: int) -> tuple[str, ...]:
        return ("ip", "netns", "exec", self.names[number])

    def rules(self, name: str, rules: str, hook: str = "input") -> None:
        """Replaces the rules for packets to a namespace, or with the hook `output` for packets from it."""
        table = f"table inet starl_{hook}"
        chain = f"chain {hook} {{\ntype filter hook {hook} priority 0;\n{rules}\n}}"
        run("ip", "netns", "exec", name, "nft", "-f", "-", given=f"add {table}\ndelete {table}\n{table} {{\n{chain}\n}}\n")

    def lose(self, percent: int) -> None:
        """Drops a share of the UDP datagrams to every namespace."""
        rules = f"meta l4proto udp numgen random mod 100 < {percent} drop;" if percent else ""
        for name in self.names:
            self.rules(name, rules)

    def send_singly(self) -> None:
        """Has every namespace segment its packets as a network card does. A drop rule would otherwise take a whole batch at once."""
        for name in self.names:
            run("ip", "-n", name, "link", "set", "eth0", "gso_max_segs", "1")

    def cut(self, size: int) -> None:
        """Separates the first `size` namespaces from the others; this process reaches both sides."""
        self.part(set(range(size)))

    def part(self, side: set[int]) -> None:
        """Separates the namespaces with these numbers from the others."""
        for number, name in enumerate(self.names):
            others = ", ".join(address for other, address in enumerate(self.addresses) if (other in side) != (number in side))
            self.rules(name, f"ip saddr {{ {others} }} drop;")

    def heal(self) -> None:
        for name in self.names:
            self.rules(name, "")

    @contextlib.contextmanager
    def delayed(self, number: int, milliseconds: int, tool: str | Path, near: tuple[str, ...] = (), prefix: tuple[str, ...] = ()) -> Iterator[None]:
        """Adds latency to each direction of a namespace's cable, except between two addresses of `near`. `tool` is `starling-chaos`."""
        command = [*prefix, tool, "delay", "--cable", f"{self.tag}v{number}", "--bridge", self.bridge, "--milliseconds", str(milliseconds)]
        command += [part for address in near for part in ("--near", address)]
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        try:
            if not process.stdout.readline():
                raise RuntimeError(f"{tool} ended with {process.wait()} without adding latency")
            yield
        finally:
            process.stdin.close()  # the tool ends with its input
            process.wait(10)

    def close(self) -> None:
        for number, name in enumerate(self.names):
            run("ip", "netns", "del", name, check=False)
            # The namespace, and with it the cable, would remain until its last process has ended.
            run("ip", "link", "del", f"{self.tag}v{number}", check=False)
            run("ip", "link", "del", f"{self.tag}p{number}", check=False)
        for bridge in (self.bridge, self.private_bridge):
            run("ip", "link", "del", bridge, check=False)
