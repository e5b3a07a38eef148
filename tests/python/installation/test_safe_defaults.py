"""A node that is told as little as possible admits no strangers and loses no data."""

import json
import os
import re
import secrets
import socket
import stat
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import requests
from harness.certificates import write_certificate
from harness.cluster import get, request, until
from harness.netns import Namespaces
from harness.node import BINARY, KEY, ROOT, Node, admin_token, claims, free_port, server_token, sign, token
from harness.programs import need_root
from livekit import api
from livekit_api.test_agent_protocol import call
from livekit_api.test_webhooks import receiver
from networking.test_https import tls_flags
from recording.test_recordings import egress_api

pytestmark = pytest.mark.gate

OWN_SECRET = secrets.token_urlsafe(32)
OWN_KEYS = ("--keys", f"own: {OWN_SECRET}")
PASSWORD = "correct horse"
JSON = {"Content-Type": "application/json"}
LOGINS = ("/admin/api/v1/session", "/meet/session")


class ServerNode(Node):
    """A node outside development mode, with a key of its own."""

    MODE = (*OWN_KEYS, "--bind", "127.0.0.1", "--set", "rtc.node_ip=127.0.0.1")
    SWITCHES = ()


def starling(*words: str | Path, given: str = "", **environment: str) -> subprocess.CompletedProcess:
    """Runs a command without the variables of the tests."""
    return subprocess.run([BINARY, *words], input=given, env=environment, capture_output=True, text=True, timeout=60, check=False)


def users() -> tuple[str, ...]:
    password_hash = starling("password-hash", given=PASSWORD).stdout.strip()
    listed = json.dumps([{"name": "ada", "password_hash": password_hash}])
    return (f"--set=admin.users={listed}", f"--set=meetings.users={listed}", "--set=meetings.access=link")


def log_in(url: str, **options) -> requests.Response:
    return requests.post(url, json={"user": "ada", "password": PASSWORD}, timeout=30, **options)


PROVIDER = "issuer: 'https://login.example.org', client_id: starling"
OWN = f"keys: {{own: {OWN_SECRET}}}"


@pytest.mark.parametrize(
    ("unsafe", "reason", "safe"),
    [
        ("keys: {mykey: a-secret-of-32-characters-or-more}", "is a published example", OWN),
        ("keys: {devkey: secret}", "has fewer than 16 bytes", "keys: {devkey: secret}\ndevelopment: true"),
        ("keys: {key1: secret1}", "has fewer than 16 bytes", OWN),
        (
            f"integrations: {{bigbluebutton: {{dev: {'development-secret-for-bigbluebutton-':0<64}}}}}",
            "is a published example",
            f"integrations: {{bigbluebutton: {{dev: {OWN_SECRET}}}}}",
        ),
        (f"meetings: {{openid: {{{PROVIDER}}}}}", "needs domains or groups", f"meetings: {{openid: {{{PROVIDER}, domains: ['*']}}}}"),
        (
            f"keys: {{own: {OWN_SECRET}, other: {OWN_SECRET}2}}\nwebhook: {{urls: ['http://127.0.0.1:1']}}",
            "webhook.api_key is empty",
            f"{OWN}\nwebhook: {{urls: ['http://127.0.0.1:1']}}",
        ),
        (f"{OWN}\nwebhook: {{urls: ['http://127.0.0.1:1'], api_key: onw}}", "webhook.api_key is unknown", OWN),
        ("prometheus: {password: hush}", "prometheus.username is empty", "prometheus: {username: ada, password: hush}"),
        (f"{OWN}\ndevelopment: true\nmeetings: {{demo: true}}", "meetings.demo is true", "development: true\nmeetings: {demo: true}"),
    ],
    ids=["manual", "devkey", "livekit", "application", "openid", "several-keys", "unknown-key", "metrics", "demo"],
)
def test_unsafe_configuration_is_refused(tmp_path: Path, unsafe: str, reason: str, safe: str) -> None:
    file = tmp_path / "node.yaml"
    file.write_text(safe)
    checked = starling("config", "check", file)
    assert checked.returncode == 0, checked.stderr

    file.write_text(unsafe)
    for words in (("config", "check"), ("--config",)):
        refused = starling(*words, file, XDG_STATE_HOME=str(tmp_path))
        assert refused.returncode == 1 and reason in refused.stderr, refused


@pytest.mark.parametrize("key", ["own", KEY])
def test_development_node_with_its_own_secret_has_no_shortcuts(key: str, room_name: str) -> None:
    with Node(("--keys", f"{key}: {OWN_SECRET}", "--bind", "127.0.0.1")) as node:
        paths = (f"/meet/token?room={room_name}&identity=eve", "/debug/rooms", "/admin/api/v1/rooms", "/metrics")
        assert [get(node, path)[0] for path in paths] == [404, 401, 401, 404]
        assert request(node, "POST", "/meet/live", JSON, json.dumps({"room": room_name}))[0] >= 400

        lister = sign(claims(video={"roomList": True}, iss=key), secret=OWN_SECRET)
        assert get(node, "/debug/rooms", lister)[0] == 200


def test_foreign_page_reads_nothing_from_a_development_node(node: Node, room_name: str) -> None:
    call(node, "CreateRoom", room_name, name=room_name)
    readers = [
        ("GET", "/admin/api/v1/rooms", admin_token("operator")),
        ("GET", "/debug/rooms", server_token(roomList=True)),
        ("POST", "/twirp/livekit.RoomService/ListRooms", server_token(roomList=True)),
    ]
    rebound = {"Host": "example.com:7880"}

    for method, path, bearer in readers:
        headers = {**JSON, "Authorization": f"Bearer {bearer}"}
        body = "{}" if method == "POST" else None
        assert room_name in request(node, method, path, {**headers, "Origin": "http://localhost:3000"}, body)[1]

        same_site = {**rebound, "Origin": "http://example.com:7880"} if method == "POST" else rebound
        for foreign in ({"Origin": "https://example.com"}, {"Origin": "null"}, same_site):
            status, answer, _ = request(node, method, path, {**headers, **foreign}, body)
            assert status == 403 and room_name not in answer, (path, foreign)

    hosted_client = {"Authorization": f"Bearer {token(room_name, 'ada')}", "Origin": "https://example.com"}
    assert request(node, "GET", "/rtc/validate", hosted_client)[0] == 200


def test_token_opens_no_second_identity(node: Node, room_name: str) -> None:
    assert get(node, "/rtc/validate?publish=again", token(room_name, "ada"))[0] == 400


@pytest.fixture
def other_machine() -> Iterator[Namespaces]:
    with closing(Namespaces(1, "plain", "10.79.71")) as network:
        yield network


class RemoteNode(Node):
    MODE = OWN_KEYS
    SWITCHES = ()


def test_passwords_and_cookies_need_https(other_machine: Namespaces, tmp_path: Path) -> None:
    (address,) = other_machine.addresses
    certificate, key = write_certificate(tmp_path, addresses=(address,))
    flags = (*users(), *tls_flags(certificate, key), "--bind", address)
    with RemoteNode(flags, prefix=other_machine.prefix(0)) as node:
        plain = f"http://{node.address}"
        secure = f"https://{node.port_address('https')}"
        for path in LOGINS:
            refused = log_in(plain + path)
            assert (refused.status_code, len(refused.cookies)) == (403, 0) and "logins need HTTPS" in refused.text
            assert log_in(plain + path, headers={"X-Forwarded-Proto": "https"}).status_code == 403

            accepted = log_in(secure + path, verify=certificate)
            cookie = {"Cookie": accepted.headers["Set-Cookie"].split(";")[0]}
            assert '"ada"' in requests.get(secure + path, headers=cookie, verify=certificate, timeout=10).text
            assert '"ada"' not in requests.get(plain + path, headers=cookie, timeout=10).text

        for page in ("/admin", "/meet?room=a"):
            opened = requests.get(plain + page, headers={"Accept": "text/html"}, allow_redirects=False, timeout=10)
            assert opened.headers.get("Location") == secure + page
        assert get(node, "/admin")[0] == 403
        assert get(node, "/rtc/validate", sign(claims(iss="own"), secret=OWN_SECRET))[0] == 200, "tokens work as in LiveKit"


def test_logins_pass_a_trusted_proxy(other_machine: Namespaces) -> None:
    (address,) = other_machine.addresses
    flags = (*users(), "--bind", address, "--set=trusted_proxies=[10.79.71.0/24]")
    with RemoteNode(flags, prefix=other_machine.prefix(0)) as node:
        for path in LOGINS:
            assert log_in(f"http://{node.address}{path}", headers={"X-Forwarded-For": "203.0.113.5"}).cookies


def test_meetings_outlast_a_restart_unless_storage_is_declined(tmp_path: Path) -> None:
    def meetings_at_start(*flags: str) -> list[str]:
        """Lists the meetings, and then creates one."""
        with ServerNode((*users(), *flags), env={**os.environ, "XDG_STATE_HOME": str(tmp_path)}) as node:
            url = f"http://{node.address}/meet"
            cookies = log_in(f"{url}/session").cookies
            listed = requests.get(f"{url}/meetings", cookies=cookies, timeout=30).json()["meetings"]
            assert requests.post(f"{url}/meetings", json={"title": "Maths"}, cookies=cookies, timeout=30).ok
            return [meeting["title"] for meeting in listed]

    assert [meetings_at_start(), meetings_at_start()] == [[], ["Maths"]]
    assert stat.S_IMODE((tmp_path / "starling").stat().st_mode) == 0o700
    assert [meetings_at_start("--data-dir", "none") for _ in range(2)] == [[], []]


def test_only_key_signs_webhooks(room_name: str) -> None:
    with receiver() as hooks, Node((f"--set=webhook.urls={json.dumps([hooks.url])}",)) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        until("the event arrives", lambda: hooks.names(room_name) == [("room_started", "")])


def program(folder: Path, name: str, script: str) -> None:
    (folder / name).write_text(f"#!/bin/sh\n{script}\n")
    (folder / name).chmod(0o700)


def setup(folder: Path, machine: str, *words: str) -> subprocess.CompletedProcess:
    return starling("setup", "--no-start", "--folder", folder / machine, *words, PATH=str(folder))


def join_token(done: subprocess.CompletedProcess) -> str:
    assert done.returncode == 0, done.stderr
    return re.search(r"join1-\S+", done.stdout)[0]


def test_firewall_opens_the_cluster_port_only_to_the_nodes(tmp_path: Path) -> None:
    log = tmp_path / "rules"
    program(tmp_path, "ufw", f'echo "$@" >> {log}')
    first = setup(tmp_path, "one", "--firewall", "--domain", "meet.example.org")
    assert "allow 443/tcp" in log.read_text() and "7946" not in log.read_text()

    assert "--nodes is missing" in setup(tmp_path, "two", "--firewall", "--join", join_token(first)).stderr
    second = setup(tmp_path, "two", "--firewall", "--nodes", "192.0.2.0/29", "--join", join_token(first))
    assert "setup --firewall --nodes 192.0.2.0/29 --join" in second.stdout
    rules = [rule for rule in log.read_text().splitlines() if "7946" in rule]
    assert rules == [f"allow from 192.0.2.0/29 to any port 7946 proto {protocol}" for protocol in ("tcp", "udp")]


def test_typos_behind_the_proxy_of_setup_lock_out_nobody_else(tmp_path: Path) -> None:
    join_token(setup(tmp_path, "one", "--domain", ""))
    with ServerNode(
        (*users(), "--config", str(tmp_path / "one/node.yaml"), "--data-dir", "data", "--cluster-port", "0", "--set=cluster.bind=127.0.0.1")
    ) as node:
        url = f"http://{node.address}/meet/session"
        for _ in range(10):
            requests.post(url, json={"user": "ada", "password": "typo"}, headers={"X-Forwarded-For": "203.0.113.5"}, timeout=30)
        assert [log_in(url, headers={"X-Forwarded-For": f"203.0.113.{host}"}).status_code for host in (5, 6)] == [429, 204]


def test_further_machines_get_the_proxy(tmp_path: Path) -> None:
    first = setup(tmp_path, "one", "--domain", "", "--proxy", "192.0.2.9")
    for words in ((), ("--force",)):
        join_token(setup(tmp_path, "two", "--join", join_token(first), *words))
        assert (tmp_path / "two/node.yaml").read_text().count("192.0.2.9") == 1


def command_lines(node: Node) -> bytes:
    """The arguments of the node's child processes, as every user of the machine can read them."""
    return subprocess.run(["ps", "--ppid", str(node.pid), "-ww", "-o", "args"], capture_output=True, check=False).stdout


async def test_stream_keys_are_not_in_the_arguments_of_ffmpeg(room_name: str) -> None:
    hidden = secrets.token_hex(8)
    with socket.create_server(("127.0.0.1", 0)) as rtmp, Node(("--capacity", "16000m,1000Mbps")) as node:
        srt = f"srt://127.0.0.1:{free_port(socket.SOCK_DGRAM)}"
        urls = [f"rtmp://127.0.0.1:{rtmp.getsockname()[1]}/live/{hidden}", f"{srt}?streamid={hidden}&passphrase={hidden}"]
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            small = api.EncodingOptions(width=320, height=180)
            outputs = [api.StreamOutput(urls=urls)]
            await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, stream_outputs=outputs, advanced=small))

        def with_both_senders() -> bytes | None:
            lines = command_lines(node)
            return lines if srt.encode() in lines and b"-f flv rtmp://127.0.0.1:" in lines else None

        assert hidden.encode() not in until("both senders run", with_both_senders, 60)


def test_purge_keeps_the_recordings(tmp_path: Path) -> None:
    need_root("a mount namespace")
    for file in ("etc/starling/node.yaml", "var/lib/private/starling/recordings/a.mp4", "var/lib/private/starling-nodes/one/b.mp4", "run/empty"):
        (tmp_path / file).parent.mkdir(parents=True)
        (tmp_path / file).write_text(file)
    (tmp_path / "var/lib/starling").symlink_to("private/starling")

    mounts = "; ".join(f"mount --bind {tmp_path}/{folder} /{folder}" for folder in ("var", "run", "etc"))
    environment = {**os.environ, "DPKG_MAINTSCRIPT_PACKAGE": "starling"}
    words = ["unshare", "--mount", "sh", "-ec", f'{mounts}; sh "$0" purge', ROOT / "deploy/debian/postrm"]
    done = subprocess.run(words, env=environment, capture_output=True, text=True, check=False)

    assert done.returncode == 0 and "remain in /var/lib/private/starling.purged-" in done.stderr, done
    assert sorted(file.name for file in tmp_path.rglob("*.mp4")) == ["a.mp4", "b.mp4"]
    assert not any(os.path.lexists(tmp_path / path) for path in ("etc/starling", "var/lib/starling", "var/lib/private/starling"))
