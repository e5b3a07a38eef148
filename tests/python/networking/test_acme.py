"""Certificates that the nodes order by ACME."""

import socket
import ssl

import pytest
from harness.cluster import Cluster, metric, until
from harness.node import ExternalNode, token
from harness.signal_client import Session

from networking.acme_server import AcmeServer

DOMAIN, OTHER_DOMAIN = "meet.example.org", "rooms.example.org"
FIRST, SECOND, NOBODY = "127.0.0.1", "127.0.0.2", "127.0.0.9"


@pytest.fixture
def server(tmp_path, monkeypatch, request):
    """An ACME server that sends all challenges to the second node, unless the test has another address."""
    server = AcmeServer(tmp_path, **{"address": SECOND, "valid_s": 90 * 86400, **getattr(request, "param", {})})
    monkeypatch.setenv("SSL_CERT_FILE", str(server.certificate))
    yield server
    server.stop()


@pytest.fixture
def cluster():
    with Cluster() as cluster:
        yield cluster


def tls_flags(server: AcmeServer, challenge: str = "tls") -> tuple[str, ...]:
    port = server.tls_port if challenge == "tls" else 0
    settings = {"port": port, "redirect_port": server.http_port, "acme_url": server.url}
    return ("--domain", DOMAIN, "--domain", OTHER_DOMAIN, *(part for name, value in settings.items() for part in ("--set", f"tls.{name}={value}")))


def start(cluster: Cluster, server: AcmeServer, challenge: str = "tls") -> list:
    """Starts two nodes, of which the first one orders a certificate when both are members."""
    cluster.args = tls_flags(server, challenge)
    server.pause()
    nodes = [cluster.start(name, "--bind", address) for name, address in (("one", FIRST), ("two", SECOND))]
    cluster.await_all()
    server.resume()
    return nodes


def served(node) -> str | None:
    """Certificate of the node's HTTPS port; None before it has one."""
    host, port = node.port_address("https").split(":")
    try:
        return ssl.get_server_certificate((host, int(port)))
    except ssl.SSLError:
        return None


@pytest.mark.gate("tls")
@pytest.mark.parametrize("challenge", ["tls", "http"])
def test_one_order_gives_all_nodes_a_certificate(server, cluster, challenge):
    one, two = start(cluster, server, challenge)
    certificate = until("the first node has a certificate", lambda: served(one), 30)
    until("the second node has the same one", lambda: served(two) == certificate)
    assert server.orders() == 1
    assert [metric(node, "starling_tls_orders_total", result="issued") for node in (one, two)] == [1, 0]

    context = ssl.create_default_context(cadata=certificate)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    for domain in (DOMAIN, OTHER_DOMAIN):
        with socket.create_connection(two.port_address("https").split(":")) as plain, context.wrap_socket(plain, server_hostname=domain):
            pass
    context.check_hostname = False
    with Session(ExternalNode(f"wss://{two.port_address('https')}"), token("talk", "ada"), security=context) as ada:
        assert ada.answers()

    late = cluster.start("three", "--bind", "127.0.0.3")
    until("a new node receives the certificate", lambda: served(late) == certificate)
    two.stop()
    again = cluster.start("two", "--bind", SECOND)
    until("a restarted node has its certificate", lambda: served(again) == certificate)
    assert server.orders() == 1
    assert not any("PRIVATE KEY" in node.log.read_text() for node in cluster.nodes.values())


@pytest.mark.parametrize("server", [{"address": NOBODY}], indirect=True)
def test_failed_order_names_the_cause_and_what_to_check(server, cluster):
    node = cluster.start("one", *tls_flags(server))
    line = until("the order fails", lambda: next((line for line in node.tail().splitlines() if "no certificate was issued" in line), None))
    assert "check that the name leads to this cluster, and port 443 of it to tls.port" in line
    assert ".example.org could not be verified: " in line and f"{NOBODY}:{server.tls_port}" in line
    assert metric(node, "starling_tls_orders_total", result="failed") == 1


@pytest.mark.parametrize("server", [{"valid_s": 45, "has_proxy": True}], indirect=True)
def test_another_node_renews_the_certificate_of_a_dead_one(server, cluster):
    # Pebble's window of a short certificate begins at once.
    server.proxy.has_ari = False
    one, two = start(cluster, server)
    certificate = until("the second node has a certificate", lambda: served(two), 30)
    one.kill()
    until("the second node renews it", lambda: served(two) not in (None, certificate), 60)
    assert metric(two, "starling_tls_orders_total", result="issued") == 1
    assert server.orders() == 2
