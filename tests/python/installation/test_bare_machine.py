"""Nodes and commands on machines that lack root certificates, the files of /etc, or room for their output."""

import contextlib
import fcntl
import os
import re
import signal
import ssl
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import BinaryIO

import pytest
import requests
from access.openid_provider import OpenIdProvider
from harness.certificates import write_certificate
from harness.cluster import metric, request, until
from harness.node import BINARY, Node, token
from harness.participant import joined, visit
from livekit import api
from livekit_api.test_agent_protocol import call
from livekit_api.test_webhook_receivers import ONE_ROOM, open_and_close
from livekit_api.test_webhooks import receiver
from recording.test_recordings import egress_api
from storage.s3 import s3_server

pytestmark = pytest.mark.gate

# Nothing listens here: these settings are refused before any request.
HTTPS = "https://127.0.0.1:1"
NO_ROOTS = "which has no root certificates"


@pytest.fixture
def roots(tmp_path, monkeypatch) -> Path:
    """The only file of root certificates for nodes and commands, which is empty."""
    file = tmp_path / "roots.pem"
    file.touch()
    monkeypatch.setenv("SSL_CERT_FILE", str(file))
    monkeypatch.delenv("SSL_CERT_DIR", raising=False)
    return file


def without_etc() -> tuple[str, ...]:
    """Prefix of a command that finds /etc empty, and has no variables."""
    prefix = ("unshare", "--map-root-user", "--mount", "sh", "-ec", 'mount -t tmpfs tmpfs /etc; exec env -i TMPDIR="$TMPDIR" "$@"', "sh")
    if subprocess.run([*prefix, "/bin/true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    return prefix


def starling(*arguments: str, prefix: tuple[str, ...] = (), **streams) -> subprocess.CompletedProcess:
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams}
    return subprocess.run([*prefix, BINARY, *arguments], stdin=subprocess.DEVNULL, text=True, timeout=60, check=False, **streams)


async def test_node_serves_a_meeting_without_etc_and_variables(tmp_path, room_name):
    """Without root certificates, resolv.conf, hosts, passwd, time zone, HOME, and a PATH with ffmpeg."""
    prefix = without_etc()
    with receiver() as webhooks:
        with Node(webhooks.flags, prefix) as node:
            await visit(f"ws://{node.address}", token(room_name, "ada"))
            until("a webhook arrives", lambda: ("participant_joined", "ada") in webhooks.names(room_name))
            status = starling("status", "--dev", "--url", f"http://{node.address}", prefix=prefix)
            assert status.returncode == 0, status.stderr
            refused = starling("status", "--dev", "--url", f"https://{node.address}", prefix=prefix)
            assert refused.returncode == 1 and "no root certificates: install ca-certificates" in refused.stderr, refused.stderr


async def test_bucket_and_login_by_http_need_no_root_certificates(roots, monkeypatch, room_name):
    provider = OpenIdProvider()
    with s3_server() as store:
        for name, value in store.environment.items():
            monkeypatch.setenv(name, value)
        node = Node(("--set=storage=s3://meetings", "--set=meetings.access=login", *provider.settings()))
        try:
            browser = requests.Session()
            browser.get(f"http://{node.address}/meet/login", params={"to": f"/m/{room_name}"}, timeout=10)
            assert browser.get(f"http://{node.address}/meet/session", timeout=10).json()["user"] == "Ada Lovelace"
            await visit(f"ws://{node.address}", token(room_name, "ada"))
            call(node, "DeleteRoom", room_name)
            until("the bucket has the room's report", lambda: store.objects("report"))
        finally:
            provider.close()
            assert node.stop() == 0, node.tail()


@pytest.mark.parametrize(
    ("setting", "text"),
    [
        ("webhook.urls", f"webhook: {{api_key: key, urls: ['{HTTPS}']}}"),
        ("meetings.openid.issuer", f"meetings: {{access: login, openid: {{issuer: '{HTTPS}', client_id: starling, groups: [staff]}}}}"),
        ("tls.domain", f"tls: {{domain: meet.example.org, acme_url: '{HTTPS}', port: 8443, redirect_port: 0}}"),
        ("s3://meetings", "storage: s3://meetings"),
    ],
)
def test_setting_that_needs_https_is_refused_without_root_certificates(tmp_path, roots, monkeypatch, setting, text):
    for name, value in {"AWS_ENDPOINT_URL": HTTPS, "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test"}.items():
        monkeypatch.setenv(name, value)
    file = tmp_path / "node.yaml"
    file.write_text(f"keys: {{key: {'s' * 32}}}\nbind_addresses: [127.0.0.1]\ndata_dir: {tmp_path}/data\n{text}\n")
    for arguments in (("config", "check", str(file)), ("--config", str(file))):
        done = starling(*arguments)
        assert done.returncode == 1 and all(part in done.stderr for part in (setting, "no root certificates", "SSL_CERT_FILE")), done.stderr
    roots.write_text(write_certificate(tmp_path)[0].read_text())
    done = starling("config", "check", str(file))
    assert done.returncode == 0, done.stderr


async def test_recording_with_a_webhook_by_https_is_refused_without_root_certificates(roots, room_name):
    with Node() as node:
        call(node, "CreateRoom", room_name)
        async with egress_api(node) as egress:
            with pytest.raises(api.TwirpError, match=NO_ROOTS):
                await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, webhooks=[{"url": HTTPS}]))


def test_https_works_without_a_restart_once_root_certificates_exist(tmp_path, roots, room_name):
    certificate, key = write_certificate(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    with receiver() as first, receiver(context) as second:
        first.handler, first.location = lambda _event: 307, second.url
        with Node(first.flags) as node:
            open_and_close(node, room_name)
            until("the log names the cause", lambda: NO_ROOTS in node.tail())
            roots.write_text(certificate.read_text())
            until("both events arrive", lambda: sorted(second.names(room_name)) == sorted(ONE_ROOM), 40)


def test_receiver_with_an_unknown_certificate_gets_no_events(tmp_path, roots, room_name):
    roots.write_text(write_certificate(tmp_path)[0].read_text())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*write_certificate(tmp_path, "other"))
    with receiver(context) as webhooks:
        node = Node(webhooks.flags)
        try:
            open_and_close(node, room_name)
            until("the log names the cause", lambda: "UnknownIssuer" in node.tail())
            assert webhooks.events == []
        finally:
            node.kill()


@pytest.mark.parametrize("redirect", ['exec "$@" > /dev/full 2>&1', 'exec > >(:) 2>&1; wait $!; exec "$@"'], ids=["full-disk", "closed-pipe"])
async def test_node_serves_a_meeting_while_its_log_cannot_be_written(room_name, redirect):
    with Node(prefix=("bash", "-c", redirect, "bash")) as node:
        async with joined(f"ws://{node.address}", token(room_name, "ada")):
            node.process.send_signal(signal.SIGHUP)
            assert [each["identity"] for each in call(node, "ListParticipants", room_name)["participants"]] == ["ada"]


@contextlib.contextmanager
def node_with_a_full_pipe(*flags: str) -> Iterator[tuple[Node, BinaryIO]]:
    """A node whose standard output and error are a pipe that is full from the start, and the end from which to read it."""
    reader, writer = os.pipe()
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    with os.fdopen(reader, "rb") as pipe, Node(flags, stdout=writer) as node:
        os.close(writer)
        yield node, pipe


async def test_node_serves_survives_a_panic_and_stops_while_its_log_is_not_read(room_name: str) -> None:
    with node_with_a_full_pipe() as (node, _):
        async with joined(f"ws://{node.address}", token(room_name, "ada")):
            request(node, "POST", f"/debug/crash?room={room_name}")
            until("the room's panic is handled", lambda: metric(node, "starling_actors_failures_total", kind="room"))


def test_dropped_log_lines_are_counted_and_the_last_ones_written() -> None:
    with ThreadPoolExecutor() as threads, node_with_a_full_pipe("--set", "logging.level=info,starling::http=debug") as (node, pipe):
        # Each refusal is a line of 190 bytes, so the queue is full after 5,500 requests.
        headers = {"Authorization": f"Bearer {token('room', 'ada', iss='k' * 100)}", "Connection": "Upgrade", "Upgrade": "websocket"}
        headers |= {"Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}

        def overflows() -> float:
            for _ in range(100):
                assert request(node, "GET", "/rtc", headers)[0] == 401
            return metric(node, "starling_log_lines_dropped_total")

        dropped = until("the queue of the log overflows", overflows, 180)
        until(
            "the log reports them", lambda: any(int(count) >= dropped for line in pipe for count in re.findall(rb"were dropped.* lines=(\d+)", line))
        )
        rest = threads.submit(pipe.read)
        assert node.stop() == 0
        assert b"node stopped" in rest.result()


@pytest.mark.parametrize("command", ["generate-keys", "cluster-key", "ports --dev", "token create --dev --room r --identity i"])
def test_command_fails_without_a_panic_if_its_output_cannot_be_written(command):
    with Path("/dev/full").open("w") as full:
        done = starling(*command.split(), stdout=full)
        assert (done.returncode, done.stderr) == (1, "starling: cannot write to standard output: No space left on device (os error 28)\n")
        assert starling(*command.split(), stdout=full, stderr=full).returncode == 1
    reader, writer = os.pipe()
    os.close(reader)
    done = starling(*command.split(), stdout=writer)
    os.close(writer)
    assert (done.returncode, done.stderr) == (128 + signal.SIGPIPE, "")
