"""deploy/nginx.conf connects clients, also while a node restarts."""

import asyncio
import contextlib
import re
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest
from netns import need
from node import free_port, token
from participant import participants, until
from process import Process

from cluster import cluster_of, get

EXAMPLE = Path(__file__).parent.parent.parent / "deploy/nginx.conf"


def site(port: int, *nodes, location: str = "location / {", target: str = "http://starling;") -> str:
    """The example with this port, without TLS, in front of these nodes."""
    text = re.sub(r"(?m)^ +ssl_.*\n", "", EXAMPLE.read_text()).replace("listen 443 ssl;", f"listen 127.0.0.1:{port};")
    for address, node in zip(("10.0.0.1:7880", "10.0.0.2:7880"), nodes, strict=True):
        assert address in text
        text = text.replace(address, node.address)
    return text.replace("location / {", location).replace("http://starling;", target)


@contextlib.contextmanager
def nginx(folder: Path, *nodes, **changes: str):
    port = free_port(socket.SOCK_STREAM)
    (folder / "site.conf").write_text(site(port, *nodes, **changes))
    paths = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    main = f"daemon off; pid {folder}/pid; error_log {folder}/error.log; events {{}}"
    (folder / "nginx.conf").write_text(f"{main} http {{ access_log off; {paths} include {folder}/site.conf; }}")
    with Process(["nginx", "-p", folder, "-c", folder / "nginx.conf"], folder / "nginx.log") as server:
        server.await_ready("nginx runs", (folder / "pid").exists)
        yield SimpleNamespace(address=f"127.0.0.1:{port}")


async def test_clients_join_through_nginx_while_a_node_stops(tmp_path, room_name):
    need("nginx", "nginx-light")
    with cluster_of("one", "two", args=("--set=trusted_proxies=[127.0.0.1]",)) as cluster:
        with nginx(tmp_path, *cluster.nodes.values()) as proxy:
            async with participants(proxy, room_name, True, "ada", "bob") as (ada, bob):
                await ada.publish_audio()
                await until("bob hears ada", lambda: bob.audio.get("ada", {}).get("frames", 0) > 50)
            stopping = asyncio.create_task(asyncio.to_thread(cluster.nodes["one"].stop))
            path, answers = f"/rtc/validate?access_token={token(room_name, 'cem')}", []
            while not stopping.done() or len(answers) < 20:
                answers.append((await asyncio.to_thread(get, proxy, path))[0])
            assert await stopping == 0
            assert set(answers) == {200}


@pytest.mark.parametrize("target", ["http://starling;", "http://starling/;"], ids=["kept", "removed"])
async def test_clients_join_below_a_path_that_nginx_keeps_or_removes(target, tmp_path, room_name):
    need("nginx", "nginx-light")
    with cluster_of("one", "two", args=("--set=trusted_proxies=[127.0.0.1]", "--set=path_prefix=/video")) as cluster:
        with nginx(tmp_path, *cluster.nodes.values(), location="location /video/ {", target=target) as proxy:
            page = get(proxy, "/video/meet")[1]
            for path in re.findall(r'"(/[^"]*/assets/[^"]+)"', page):
                assert get(proxy, path)[0] == 200, path
            below = SimpleNamespace(address=proxy.address, url=f"ws://{proxy.address}/video")
            async with participants(below, room_name, True, "ada", "bob") as (ada, bob):
                await ada.publish_audio()
                await until("bob hears ada", lambda: bob.audio.get("ada", {}).get("frames", 0) > 50)
