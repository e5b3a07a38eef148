"""Scenarios of the measurement."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from . import bad_timing, crash, drain, large_room, machine, migration, network_path, newcomer, partition, regions, rolling, soak


@dataclass(frozen=True)
class Scenario:
    """`play` runs the scenario once and returns records. `network` gives it network namespaces and a NAT, `services` gives its
    nodes a service manager; with `once` one run has all repetitions; `long` scenarios are not part of the smoke run;
    `one_client_type` uses only the first type of client; `flags` are those of each node. `two_links` gives it `nodes` namespaces with
    a private and a public link; in a scenario that `soaks`, nodes have no precedence over other processes. The meeting runs for
    `age_s` seconds before the measurement begins."""

    name: str
    title: str
    play: Callable[..., Awaitable[list]]
    network: bool = False
    two_links: bool = False
    nodes: int = 3
    soaks: bool = False
    services: bool = False
    once: bool = False
    long: bool = False
    one_client_type: bool = False
    age_s: float = 0
    flags: dict[str, tuple[str, ...]] = field(default_factory=dict)


# By then, Chromium has given up its path to the standby twice, and has been sent the candidates again.
AGED_S = 40

SCENARIOS = (
    Scenario("host-killed", "kill -9 of the host, WebSockets elsewhere", crash.host_without_websockets, network=True),
    Scenario("host-with-websockets-killed", "kill -9 of the host that also has the WebSockets", crash.host_with_websockets, network=True),
    Scenario("signal-node-killed", "kill -9 of a signal node that is not the host", crash.signal_node, network=True),
    Scenario("host-frozen", "SIGSTOP of the host for 20 s", crash.host_paused, network=True),
    Scenario("drain", "node drain of the host with 20 rooms", drain.drained),
    Scenario("move", "room migrates back and forth", migration.back_and_forth, once=True),
    Scenario("rolling-restart", "rolling restart of three nodes under load", rolling.restarted, services=True),
    Scenario("partition", "partition of 10 s", partition.parted, network=True),
    Scenario("move-behind-nat", "room migration, clients behind a NAT", migration.back_and_forth, network=True, once=True),
    Scenario("move-at-50-ms", "room migration, round trip of 50 ms", network_path.far(50), network=True, once=True, long=True),
    Scenario("move-at-150-ms", "room migration, round trip of 150 ms", network_path.far(150), network=True, once=True, long=True),
    Scenario("move-with-loss", "room migration, 5 % packet loss", network_path.lossy, network=True, once=True, long=True),
    Scenario("host-frozen-srtp-audit", "SIGSTOP of the host for 1 to 60 s, SRTP indices checked", crash.host_paused_with_audit, network=True),
    Scenario(
        "move-at-bad-moments",
        "room migration twice in a row, during 30 joins, during layer changes, to a node that crashes",
        bad_timing.in_trouble,
        long=True,
    ),
    Scenario("large-room-killed", "room on three nodes, kill -9 of each in turn", large_room.killed, flags=large_room.FLAGS),
    Scenario("large-room-drained", "room on three nodes, drain of each in turn", large_room.drained, flags=large_room.FLAGS),
    Scenario(
        "large-room-upgraded",
        "room on three nodes, rolling upgrade from the release",
        large_room.upgraded,
        services=True,
        long=True,
        flags=large_room.FLAGS,
    ),
    Scenario(
        "two-regions",
        "room in two regions, 150 ms and 2 % loss between them",
        regions.far_apart,
        network=True,
        long=True,
        one_client_type=True,
        flags=regions.FLAGS,
    ),
    Scenario("host-killed-after-move", "kill -9 of the host with the WebSockets, after a move from its standby", crash.host_after_move, long=True),
    Scenario("power-loss", "power loss of the host, WebSockets elsewhere", machine.fails("public", "private", websockets="others"), two_links=True),
    Scenario(
        "power-loss-with-websockets",
        "power loss of the host that also has the WebSockets",
        machine.fails("public", "private", websockets="host"),
        two_links=True,
    ),
    Scenario("private-link-cut", "private link of the host cut", machine.fails("private", websockets="all"), two_links=True),
    Scenario("public-link-cut", "public link of the host cut", machine.fails("public", websockets="all"), two_links=True),
    Scenario(
        "power-loss-among-20",
        "power loss of the host among 20 nodes",
        machine.fails("public", "private", websockets="all"),
        two_links=True,
        nodes=20,
        long=True,
    ),
    Scenario("busy-machine", "a compiler beside the nodes, 2 % loss between them", soak.disturbed, two_links=True, soaks=True, once=True, long=True),
    Scenario(
        "power-loss-after-new-standby",
        "power loss of the host with the WebSockets, just after a change of its standby",
        machine.fails("public", "private", websockets="host", changes_standby=True),
        two_links=True,
        nodes=4,
        long=True,
    ),
    Scenario("newcomers", "newcomers join, publish and leave", newcomer.comes_and_goes, network=True, long=True),
    Scenario(
        "late-power-loss",
        f"power loss of the host with the WebSockets, {AGED_S} s after the joins",
        machine.fails("public", "private", websockets="host"),
        two_links=True,
        long=True,
        age_s=AGED_S,
    ),
    Scenario("late-move", f"room migration, {AGED_S} s after the joins", migration.back_and_forth, network=True, once=True, long=True, age_s=AGED_S),
    Scenario("hiccups", "SIGSTOP of the host for 0.6 s, and 5 s later of the next one", crash.hosts_paused_briefly, network=True),
)
