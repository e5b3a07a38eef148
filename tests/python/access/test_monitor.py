"""The admin role monitor sees load and health, and no content."""

import json
import re
import subprocess

import pytest
from harness.cluster import admin, cluster_of, get, operate, request, rooms, until
from harness.node import BINARY, admin_token, token
from harness.signal_client import Session
from meetings.test_meetings import LINKS, new_link
from storage.test_storage import ask

from access.test_passwords import ADMIN, open_feed

PLANTED = "planted"
ROOM = f"{PLANTED}-room"
HEALTH = {
    "session",
    "openapi.json",
    "cluster",
    "scaling",
    "trunks",
    "storage",
    "settings",
    "nodes/{node}/load",
    "nodes/{node}/drain",
    "nodes/{node}/drain/preview",
    "rebalance",
}


def starling(*words: str) -> str:
    done = subprocess.run([BINARY, *words], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def read_until(feed, text: str) -> str:
    """All messages up to the first that has the text."""
    messages = ""
    for _ in range(60):
        messages += feed.recv(5)
        if text in messages:
            return messages
    raise AssertionError(f"the feed lacks {text}: {messages}")


@pytest.mark.gate
def test_no_answer_to_a_monitor_has_a_name():
    monitor = starling("token", "create", "--dev", "--identity", "noc", "--admin-role", "monitor").strip()
    person = token(ROOM, f"{PLANTED}-person", name=f"{PLANTED} name")
    with cluster_of("one", "two", "three", args=LINKS) as cluster, Session(cluster.nodes["one"], person):
        one = cluster.nodes["one"]
        host = rooms(one)[ROOM]["host"]
        idle = next(name for name in ("two", "three") if name != host)
        new_link(one, f"{PLANTED}-stored", "--title", f"{PLANTED} title")
        assert ask(one, f"/files?name={PLANTED}.txt", person, b"notes")[0] in (200, 201)
        until("the file is stored", lambda: admin(one, "storage")["objects"])
        login = ADMIN.log_in(one, token=monitor)

        with open_feed(one, login) as feed, open_feed(one, {"Authorization": f"Bearer {admin_token()}"}) as of_viewer:
            snapshot = json.loads(feed.recv(5))
            assert [(room["host"], room["participants"]) for room in snapshot["rooms"].values()] == [(host, 1)]
            full = json.loads(of_viewer.recv(5))
            assert ROOM in json.dumps(full["rooms"]) and ROOM in json.dumps(full["events"])

            with Session(one, token(f"{PLANTED}-later", f"{PLANTED}-guest")):
                operate(one, f"nodes/{idle}/drain")
                seen = [json.dumps(snapshot), read_until(feed, "drain_started")]
                operate(one, f"nodes/{idle}/undrain")
        # A page that had a higher role before asks for the changes that it has missed.
        with open_feed(one, login, f"?feed={full['feed']}&sequence=0") as feed:
            seen.append(read_until(feed, "ticket"))

        answered = set()
        for template, methods in admin(one, "openapi.json")["paths"].items():
            part = template.removeprefix("/admin/api/v1/")
            path = re.sub(r"{\w+}", "x", template.replace("{node}", host).replace("{room}", ROOM))
            for method in methods:
                if part == "live" or (part == "session" and method != "get"):
                    continue
                status, text, _ = request(one, method.upper(), path, {**login, "Content-Type": "application/json"})
                seen.append(text)
                if method == "get" and part in HEALTH:
                    assert status == 200, (path, text)
                    answered.add(part)
                else:
                    assert (status, text) == (403, "permissions denied: monitors may see only load and health"), (method, path)
        assert answered == HEALTH
        assert ROOM in json.dumps(admin(one, f"nodes/{host}/drain/preview"))

        assert request(one, "GET", "/recordings/EG_x", login)[0] == 403
        assert get(one, "/recordings/EG_x", monitor)[0] == 403

        status = ("status", "--url", f"http://{one.address}", "--admin-token", monitor)
        seen += [starling(*status), starling(*status, "--json")]
        assert re.search(r"^three +serving", seen[-2], re.M) and "stored objects: " in seen[-2] and "cannot" not in seen[-2], seen[-2]
        assert [text for text in seen if PLANTED in text] == []
