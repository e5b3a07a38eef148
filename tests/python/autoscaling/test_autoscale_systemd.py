"""The command for one machine, from the Debian package and under a real systemd."""

import contextlib
import json
import shutil
from pathlib import Path

from installation.debian_system import DebianSystem
from installation.test_package import booted, package  # noqa: F401

from autoscaling.autoscale_commands import ROLES, await_unit, members, states, yaml_with_keys

COMMAND = "/usr/lib/starling/autoscale/systemd"
CONFIGURATION = "/etc/starling/node.yaml"
SEED = "seed"


@contextlib.contextmanager
def installed(package: Path, **settings):  # noqa: F811
    """A system whose starling.service is a seed without roles."""
    with booted() as system:
        system.path(CONFIGURATION).parent.mkdir()
        system.path(CONFIGURATION).write_text(
            yaml_with_keys({"roles": [], "node_id": SEED, "prometheus": {"port": 9090}, "ingress": {"rtmp_port": 1935}, **settings})
        )
        shutil.copy(package, system.path("/tmp/new.deb"))
        system.run("dpkg", "--force-unsafe-io", "-i", "/tmp/new.deb")
        yield system


def call(system: DebianSystem, *words: str, check: bool = True) -> str:
    return system.run("env", "STARLING_POOL=rooms", f"STARLING_ROLES={ROLES}", COMMAND, *words, check=check).stderr


def await_nodes(system: DebianSystem, count: int, unit: str = "starling-node@*") -> list[str]:
    def nodes() -> list[str]:
        found = sorted(members(system).keys() - {SEED})
        return found if len(found) == count else []

    return await_unit(system, unit, f"{count} nodes serve", nodes)


def processes(system: DebianSystem, nodes: list[str]) -> set[str]:
    return set(system.run("systemctl", "show", "--value", "-p", "MainPID", *(f"starling-node@{node}" for node in nodes)).stdout.split())


def test_nodes_are_started_removed_upgraded_and_purged(package):  # noqa: F811
    with installed(package) as system:
        for count in ("2", "2", "1"):
            call(system, "grow", "rooms", count)
        first, second = await_nodes(system, 2)
        assert members(system)[first]["roles"] == ROLES.split(",")

        call(system, "remove", first)
        await_unit(system, f"starling-node@{first}", "the node has left", lambda: states(system)[first] == "left")
        assert system.run("find", "/etc", "/var/lib", "-name", f"*{first}*").stdout == ""
        call(system, "grow", "rooms", "2")
        call(system, "remove", first)
        nodes = await_nodes(system, 2)
        assert second in nodes and first not in nodes
        assert "seed is not a node that this command has started" in call(system, "remove", SEED, check=False)

        before = processes(system, nodes)
        system.run("dpkg", "--force-unsafe-io", "-i", "/tmp/new.deb")
        assert await_nodes(system, 2) == nodes and not processes(system, nodes) & before

        system.run("dpkg", "--purge", "starling")
        assert processes(system, nodes) == {"0"}
        assert system.run("find", "/etc", "/var/lib", "-name", "*starling*").stdout == ""


def test_autoscale_service_follows_the_policy_up_and_down(package):  # noqa: F811
    def policy(size: int) -> dict:
        return {"pools": {"rooms": {"min": size, "max": size, "quiet_time": "3s"}}}

    with installed(package, scaling=policy(2)) as system:
        system.path("/etc/starling/autoscale.env").write_text(f"AUTOSCALE_COMMAND={COMMAND}\nAUTOSCALE_FLAGS=--interval 1s\n")
        system.run("systemctl", "enable", "--now", "starling-autoscale")
        both = await_nodes(system, 2, "starling-autoscale")

        configuration = system.path(CONFIGURATION)
        configuration.write_text(json.dumps({**json.loads(configuration.read_text()), "scaling": policy(1)}))
        system.run("systemctl", "restart", "starling")
        await_unit(system, "starling-autoscale", "a node has left", lambda: sorted(map(states(system).get, both), key=str) == ["left", "serving"])
        (kept,) = await_nodes(system, 1, "starling-autoscale")
        files = system.path("/var/lib/starling-autoscale")
        await_unit(system, "starling-autoscale", "its unit is gone", lambda: [each.name for each in files.glob("rooms-*")] == [kept])
