"""A node reports a proxy that `trusted_proxies` lacks."""

import pytest
from harness.cluster import command, metric, request, until
from harness.node import Node

pytestmark = pytest.mark.gate


def test_only_an_unlisted_proxy_is_a_problem() -> None:
    with Node(("--set=trusted_proxies=[127.0.0.1]",)) as listed, Node() as unlisted:
        for node in (listed, unlisted):
            request(node, "GET", "/meet/session", {"X-Forwarded-For": "203.0.113.5"})

        until("the status names the problem", lambda: "its proxy is not in trusted_proxies" in command(unlisted, "status").stdout, 30)
        assert "proxy=127.0.0.1" in unlisted.log.read_text()
        assert [metric(node, "starling_node_problem", problem="unlisted_proxy") for node in (listed, unlisted)] == [0, 1]
