"""The command for Hetzner Cloud against a mock of its API, and the first boot of a server that it creates."""

import hashlib
import json
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import address
from harness.node import Node
from harness.programs import need
from installation.test_package import booted, package  # noqa: F401

from autoscaling.autoscale_commands import Command, await_unit, first_boot, members, yaml_with_keys
from autoscaling.hetzner_api import TOKEN, HetznerApi, error

SERVER = {"server_type": "ccx13", "image": "debian-12", "networks": [4], "labels": {"team": "video"}}
POOL = {"starling-pool": "starling-rooms"}


@pytest.fixture
def api():
    with HetznerApi() as running:
        yield running


@pytest.fixture
def hetzner(api, tmp_path) -> Command:
    need("curl", "curl")
    need("jq", "jq")
    (tmp_path / "node.yaml").write_text("keys: {devkey: secret}\n")
    (tmp_path / "hetzner-rooms.json").write_text(json.dumps(SERVER))
    package_file = {"AUTOSCALE_PACKAGE_URL": "file:///var/tmp/new.deb", "AUTOSCALE_PACKAGE_SHA256": "0" * 64}
    settings = {"HCLOUD_ENDPOINT": api.url, "HCLOUD_TOKEN": TOKEN, "AUTOSCALE_FOLDER": str(tmp_path), "AUTOSCALE_SEED": "127.0.0.1:1"}
    return Command("hetzner", {"PATH": os.environ["PATH"], **settings, **package_file})


def nodes(api: HetznerApi) -> dict[str, str]:
    """Node ids by the names of the servers that the command has created."""
    return {each["name"]: each["labels"]["starling-node"] for each in api.servers.values() if "starling-node" in each["labels"]}


@pytest.mark.gate
def test_calls_can_be_repeated_and_spare_a_successor(api, hetzner):
    api.add("database", {})
    for count in (2, 2, 1):
        hetzner("grow", "rooms", count)
    before = nodes(api)
    assert sorted(before) == ["starling-rooms-1", "starling-rooms-2"]
    request = api.requests["starling-rooms-1"]
    assert (request["networks"], request["labels"]["team"]) == ([4], "video") and TOKEN not in request["user_data"]

    hetzner("remove", before["starling-rooms-1"])
    assert sorted(nodes(api)) == ["starling-rooms-2"]
    hetzner("grow", "rooms", 2)
    hetzner("remove", before["starling-rooms-1"])
    assert sorted(nodes(api)) == sorted(before)
    assert "database is not a server that this command has created" in hetzner.error("remove", "database")
    assert "is not a server" in hetzner.error("remove", before["starling-rooms-2"], STARLING_POOL="recorders")
    assert (len(api.servers), api.power_cuts) == (3, [])


def test_server_is_deleted_only_when_it_has_shut_down(api, hetzner):
    hetzner("grow", "rooms", 2)
    slow, stuck = nodes(api).values()
    api.shutdown_polls = 1
    hetzner("remove", slow)
    api.shutdown_polls = 1000
    assert "has not been deleted" in hetzner.error("remove", stuck, AUTOSCALE_SHUTDOWN_SECONDS="1")
    (server,) = api.servers.values()
    assert server["labels"] == {**POOL, "starling-node": stuck, "team": "video"}

    api.shutdown_polls, api.failures = 0, {"DELETE": error(503, "unavailable", "try later")}
    hetzner.error("remove", stuck)
    api.failures = {}
    hetzner("grow", "rooms", 1)
    assert (list(nodes(api)), api.power_cuts) == (["starling-rooms-1"], []), "grow replaces the server of an unfinished removal"


def zones(api: HetznerApi) -> list[str]:
    """Location of each requested server, which has to be the zone of its node too."""
    for request in api.requests.values():
        assert f" --zone={request['location']}\n" in request["user_data"]
    return [request["location"] for request in api.requests.values()]


def test_servers_are_spread_over_the_locations_which_are_their_zones(api, hetzner, tmp_path):
    description = tmp_path / "hetzner-rooms.json"
    description.write_text(json.dumps({**SERVER, "location": "fsn1"}))
    hetzner("grow", "rooms", 2)
    assert zones(api) == ["fsn1", "fsn1"]

    description.write_text(json.dumps({**SERVER, "location": ["fsn1", "nbg1", "hel1"]}))
    hetzner("grow", "rooms", 6)
    assert zones(api)[2:] == ["nbg1", "hel1", "nbg1", "hel1"]

    for wrong in ([], "fsn1; reboot", ["fsn1", ""]):
        description.write_text(json.dumps({**SERVER, "location": wrong}))
        assert "must be a name such as fsn1" in hetzner.error("grow", "rooms", 7)


def test_two_processes_create_each_server_once(api, hetzner):
    with ThreadPoolExecutor() as threads:
        list(threads.map(lambda _: hetzner("grow", "rooms", 4), range(2)))
    assert len(api.servers) == 4


def test_servers_count_on_all_pages_unless_they_are_being_deleted(api, hetzner):
    for number in range(1, 61):
        api.add(f"starling-rooms-{number}", POOL, "deleting" if number == 1 else "off")
    hetzner("grow", "rooms", 60)
    assert list(api.requests) == ["starling-rooms-61"]


def test_up_to_three_servers_that_have_switched_themselves_off_are_replaced(api, hetzner):
    for count in range(1, 5):
        done = hetzner.call("grow", "rooms", 1)
        assert (done.returncode, len(api.servers), "are off" in done.stderr) == (0, count, count > 1)
        for server in api.servers.values():
            server.update(status="off", created="2016-01-30T23:55:00+00:00")
    assert "but 4 are off: starling-rooms-1 " in hetzner.error("grow", "rooms", 1)
    assert len(api.servers) == 4


def test_server_whose_node_cannot_start_switches_itself_off(api, hetzner, tmp_path, package):  # noqa: F811
    (tmp_path / "node.yaml").write_text("port: none\n")
    hetzner("grow", "rooms", 1, AUTOSCALE_PACKAGE_SHA256=hashlib.sha256(package.read_bytes()).hexdigest())
    with booted() as system:
        shutil.copy(package, system.path("/var/tmp/new.deb"))
        with pytest.raises(AssertionError, match="does not start"):
            first_boot(system, api.requests["starling-rooms-1"]["user_data"])
        assert system.path("/var/tmp/is-off").exists()


def test_failures_of_the_api_are_reported(api, hetzner):
    hetzner("grow", "rooms", 1)
    (node,) = nodes(api).values()
    grow, remove = ("grow", "rooms", 2), ("remove", node)
    assert "unable to authenticate (unauthorized)" in hetzner.error(*remove, HCLOUD_TOKEN="wrong")
    for method, response, call, message in (
        ("GET", error(429, "rate_limit_exceeded", "limit reached"), grow, "limit reached"),
        ("GET", error(503, "unavailable", "try later"), remove, "try later"),
        ("GET", (200, None), remove, "without a JSON object"),
        ("GET", (200, {}), grow, "jq: error"),
        ("POST", error(403, "resource_limit_exceeded", "server limit reached"), grow, "server limit reached"),
        ("POST", error(423, "locked", "server is locked"), remove, "server is locked"),
        ("DELETE", error(423, "protected", "server is protected"), remove, "server is protected"),
        ("DELETE", (404, None), remove, "without a JSON object"),
    ):
        api.failures = {method: response}
        assert message in hetzner.error(*call)
    api.failures, api.action_error = {}, {"code": "action_failed", "message": "host is down"}
    assert "host is down" in hetzner.error(*remove)
    assert list(nodes(api).values()) == [node]
    api.add("starling-rooms-2", {})
    assert "a server outside the pool has the name starling-rooms-2" in hetzner.error(*grow)


def test_wrong_arguments_and_settings_are_refused(api, hetzner, tmp_path):
    for words, message in (((), "usage"), (("grow", "rooms"), "usage"), (("grow", "rooms", "-1"), "count"), (("grow", "rooms\nx", 1), "pool")):
        assert message in hetzner.error(*words)
    for name in ("HCLOUD_TOKEN", "STARLING_ROLES", "AUTOSCALE_SEED", "AUTOSCALE_PACKAGE_URL", "AUTOSCALE_PACKAGE_SHA256"):
        assert name in hetzner.error("grow", "rooms", 1, **{name: ""})
    assert "hetzner-recorders.json needs server_type" in hetzner.error("grow", "recorders", 1)
    (tmp_path / "environment").write_text("#" * 30_000)
    assert "32 KiB" in hetzner.error("grow", "rooms", 1)
    assert api.servers == {}


def test_new_server_joins_the_cluster_with_its_id_and_roles(api, hetzner, tmp_path, package):  # noqa: F811
    (tmp_path / "node.yaml").write_text(f"# It's $HOME `here`\n{yaml_with_keys({})}\n")
    with booted() as system, Node(("--config", str(tmp_path / "node.yaml"), "--roles=", "--cluster-port", "0"), system.prefix) as seed:
        shutil.copy(package, system.path("/var/tmp/new.deb"))
        checksum = hashlib.sha256(package.read_bytes()).hexdigest()
        hetzner("grow", "rooms", 1, AUTOSCALE_SEED=address(seed), AUTOSCALE_PACKAGE_SHA256=checksum, STARLING_ROLES="room,record")
        first_boot(system, api.requests["starling-rooms-1"]["user_data"])
        member = await_unit(
            system, "starling", "the node has joined", lambda: members(system, f"--url=http://{seed.address}").get(nodes(api)["starling-rooms-1"])
        )
        assert member["roles"] == ["room", "record"]
        configuration = system.path("/etc/starling/node.yaml")
        assert (configuration.read_text(), configuration.stat().st_mode & 0o777) == ((tmp_path / "node.yaml").read_text(), 0o600)
