"""deploy/nginx.conf and deploy/apache.conf connect clients, also while a node restarts or answers 503."""

import asyncio
import contextlib
import json
import re
import socket
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import quote

import pytest
from harness.cluster import answers, cluster_of, get
from harness.node import admin_token, free_port, token
from harness.participant import participants, until
from harness.process import Process
from harness.programs import need
from storage.test_objects import meet, stored

EXAMPLE = Path(__file__).parents[3] / "deploy/nginx.conf"
APACHE_MODULES = "mpm_event authz_core headers proxy proxy_http proxy_balancer watchdog proxy_hcheck slotmem_shm lbmethod_byrequests"


def site(port: int, *nodes, location: str = "location / {", target: str = "http://starling;") -> str:
    """The example with this port, without TLS, in front of these nodes."""
    text = re.sub(r"(?m)^ +ssl_.*\n", "", EXAMPLE.read_text()).replace("listen 443 ssl;", f"listen 127.0.0.1:{port};")
    for address, node in zip(("10.0.0.1:7880", "10.0.0.2:7880"), nodes, strict=True):
        assert address in text
        text = text.replace(address, node.address)
    return text.replace("location / {", location).replace("http://starling;", target)


@contextlib.contextmanager
def nginx(folder: Path, *nodes, **changes: str):
    need("nginx", "nginx")
    port = free_port(socket.SOCK_STREAM)
    (folder / "site.conf").write_text(site(port, *nodes, **changes))
    paths = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    main = f"daemon off; pid {folder}/pid; error_log {folder}/error.log; events {{}}"
    (folder / "nginx.conf").write_text(f"{main} http {{ access_log off; {paths} include {folder}/site.conf; }}")
    with Process(["nginx", "-p", folder, "-c", folder / "nginx.conf"], folder / "nginx.log") as server:
        server.await_ready("nginx runs", (folder / "pid").exists)
        yield SimpleNamespace(address=f"127.0.0.1:{port}")


@contextlib.contextmanager
def apache(folder: Path, *nodes):
    """deploy/apache.conf without TLS."""
    need("apache2", "apache2-bin")
    server = SimpleNamespace(address=f"127.0.0.1:{free_port(socket.SOCK_STREAM)}")
    text = re.sub(r"(?m)^ +SSL.*\n", "", EXAMPLE.with_name("apache.conf").read_text()).replace("*:443", server.address)
    for address, node in zip(("10.0.0.1:7880", "10.0.0.2:7880"), nodes, strict=True):
        text = text.replace(address, node.address)

    files = (Path(f"/usr/lib/apache2/modules/mod_{name}.so") for name in APACHE_MODULES.split())
    main = [f"LoadModule {file.stem[4:]}_module {file}" for file in files if file.exists()]
    main += [f"Listen {server.address}", "ServerName localhost", f"PidFile {folder}/pid", f"ErrorLog {folder}/error.log", "User www-data"]
    (folder / "apache.conf").write_text("\n".join([*main, "Group www-data", f"DefaultRuntimeDir {folder}", text]))
    with Process(["apache2", "-DFOREGROUND", "-d", folder, "-f", folder / "apache.conf"], folder / "apache.log", start_new_session=True) as process:
        process.await_ready("Apache answers", lambda: answers(server))
        yield server


@pytest.mark.parametrize("front", [nginx, apache])
def test_lost_file_leaves_the_site_up(front, tmp_path):
    with cluster_of("one", "two") as cluster, front(tmp_path, *cluster.nodes.values()) as proxy:
        path = next(iter(meet(cluster.nodes["one"])))
        for file in stored(cluster.directory.name):
            file.unlink()

        # Once nginx has marked the nodes as failed, it runs out of servers before its last attempt, and answers itself.
        repeated = (502, 503) if front is nginx else (503,)
        for statuses in [(503,), repeated, repeated, repeated]:
            assert get(proxy, path, token("board", "eve"))[0] in statuses
            assert [get(proxy, "/meet")[0] for _ in range(3)] == [200] * 3


@pytest.mark.parametrize("front", [nginx, apache])
async def test_room_names_may_have_slashes(front, tmp_path):
    room = "physics/7 b%2Fc"
    with cluster_of("one", "two") as cluster, front(tmp_path, *cluster.nodes.values()) as proxy:
        async with participants(proxy, room, True, "ada"):
            status, body, _ = await asyncio.to_thread(get, proxy, f"/admin/api/v1/rooms/{quote(room, safe='')}", admin_token())
            assert (status, json.loads(body)["name"]) == (200, room)


@pytest.mark.parametrize("front", [nginx, apache])
async def test_clients_join_while_a_node_stops(front, tmp_path, room_name):
    with cluster_of("one", "two", args=("--set=trusted_proxies=[127.0.0.1]",)) as cluster:
        with front(tmp_path, *cluster.nodes.values()) as proxy:
            async with participants(proxy, room_name, True, "ada", "bob") as (ada, bob):
                await ada.publish_audio()
                await until("bob hears ada", lambda: bob.audio.get("ada", {}).get("frames", 0) > 50)
            stopping = asyncio.create_task(asyncio.to_thread(cluster.nodes["one"].stop))
            path, statuses = f"/rtc/validate?access_token={token(room_name, 'cem')}", []
            while not stopping.done() or len(statuses) < 20:
                statuses.append((await asyncio.to_thread(get, proxy, path))[0])
            assert await stopping == 0
            assert set(statuses) == {200}


@pytest.mark.parametrize("target", ["http://starling;", "http://starling/;"], ids=["kept", "removed"])
async def test_clients_join_below_a_path_that_nginx_keeps_or_removes(target, tmp_path, room_name):
    with cluster_of("one", "two", args=("--set=trusted_proxies=[127.0.0.1]", "--set=path_prefix=/video")) as cluster:
        with nginx(tmp_path, *cluster.nodes.values(), location="location /video/ {", target=target) as proxy:
            page = get(proxy, "/video/meet")[1]
            for path in re.findall(r'"(/[^"]*/assets/[^"]+)"', page):
                assert get(proxy, path)[0] == 200, path
            below = SimpleNamespace(address=proxy.address, url=f"ws://{proxy.address}/video")
            async with participants(below, room_name, True, "ada", "bob") as (ada, bob):
                await ada.publish_audio()
                await until("bob hears ada", lambda: bob.audio.get("ada", {}).get("frames", 0) > 50)
