"""HTTPS and secure WebSockets with a certificate in files."""

import http.client
import json
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
from harness.certificates import trusting, write_certificate
from harness.cluster import Cluster, until
from harness.node import ExternalNode, Node, free_port, token
from harness.participant import joined
from harness.signal_client import Session
from installation.test_service import Emulated
from websockets.exceptions import ConnectionClosed


def tls_flags(certificate: Path, key: Path, port: int = 0, redirect_port: int = 0) -> tuple[str, ...]:
    settings = {"cert_file": certificate, "key_file": key, "port": port, "redirect_port": redirect_port}
    return tuple(part for name, value in settings.items() for part in ("--set", f"tls.{name}={value}"))


@pytest.mark.gate
def test_clients_join_over_tls_while_the_certificate_is_replaced(tmp_path, room_name):
    redirect_port = free_port(socket.SOCK_STREAM)
    with Node(tls_flags(*write_certificate(tmp_path), redirect_port=redirect_port)) as node:
        secure = ExternalNode(f"wss://{node.port_address('https')}")
        port = int(secure.address.rsplit(":", 1)[1])
        old = tmp_path / "old.pem"
        old.write_text((tmp_path / "cert.pem").read_text())
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            with Session(secure, token(room_name, version.name), security=trusting(old, version)) as session:
                assert session.answers()
                assert session.socket.socket.version() == version.name.replace("_", ".")

        ada = Session(secure, token(room_name, "ada"), security=trusting(old))
        write_certificate(tmp_path, "new.example.org")
        new = ssl.PEM_cert_to_DER_cert((tmp_path / "cert.pem").read_text())
        served = lambda: ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", port)))  # noqa: E731
        until("the node uses the new certificate", lambda: served() == new)
        assert ada.answers(), "open connections stay"
        ada.socket.close()

        connection = http.client.HTTPSConnection(secure.address, timeout=5, context=trusting(tmp_path / "cert.pem"))
        connection.request("GET", f"/meet/token?room={room_name}&identity=ada")
        assert json.load(connection.getresponse())["url"] == f"wss://{secure.address}", "the meeting page joins over TLS"
        connection.close()

        with Session(node, token(room_name, "plain")) as plain:
            assert plain.answers(), "the HTTP port stays open"
        connection = http.client.HTTPConnection("127.0.0.1", redirect_port, timeout=5)
        connection.request("GET", "/meet?room=a", headers={"Host": "meet.example.org"})
        response = connection.getresponse()
        assert (response.status, response.getheader("location")) == (308, f"https://meet.example.org:{port}/meet?room=a")
        connection.close()


def test_clients_over_tls_resume_after_a_restart_of_their_signal_node(tmp_path):
    certificate, key = write_certificate(tmp_path)
    port, cluster = free_port(socket.SOCK_STREAM), Cluster()
    secure, context = ExternalNode(f"wss://127.0.0.1:{port}"), trusting(certificate)
    try:
        cluster.start("other")
        cluster.args = tls_flags(certificate, key, port)
        service = Emulated(cluster, free_port(socket.SOCK_STREAM))
        cluster.await_all()
        ada = Session(secure, token("talk", "ada"), security=context)
        assert ada.answers()
        service.end()
        leave = ada.receive("leave").leave
        assert leave.action == leave.Action.RESUME
        with pytest.raises(ConnectionClosed):
            ada.receive("leave")
        service.start()
        with Session(secure, token("talk", "ada"), security=context, sid=ada.join.participant.sid) as again:
            assert again.first.HasField("reconnect")
            assert again.answers()
    finally:
        cluster.stop()


async def test_sdk_joins_over_tls(tmp_path, monkeypatch, room_name):
    certificate, key = write_certificate(tmp_path)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    with Node(tls_flags(certificate, key)) as node:
        async with joined(f"wss://{node.port_address('https')}", token(room_name, "ada")) as ada:
            assert ada.room.name == room_name


@pytest.mark.gate
def test_http_2_serves_pages_and_knows_the_requested_name(tmp_path, room_name):
    with Node(tls_flags(*write_certificate(tmp_path))) as node:
        url, body = f"https://{node.port_address('https')}", {"room_name": room_name, "participant_identity": "obs", "input_type": "WHIP_INPUT"}
        curl = ["curl", "-sS", "--noproxy", "*", "--http2", "--cacert", tmp_path / "cert.pem", "-w", " %{http_version} %{http_code}"]
        assert subprocess.check_output([*curl, f"{url}/w/EG_000000000000"]).endswith(b" 2 200")
        call = ["--oauth2-bearer", token("", "ops", {"ingressAdmin": True}), "--json", json.dumps(body), f"{url}/twirp/livekit.Ingress/CreateIngress"]
        assert f'"{url}/whip"' in subprocess.check_output([*curl, *call], text=True)
