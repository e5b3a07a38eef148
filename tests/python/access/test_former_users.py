"""Users who have left stay out, also through their links and at a node that has missed it."""

import json
import signal
import socket
from contextlib import closing

import pytest
import requests
from harness.cluster import Cluster, command, get, post, until
from harness.node import Node, free_port
from harness.signal_client import Session
from livekit.protocol import rtc
from meetings.test_meetings import LINKS, join, new_link, user_of
from meetings.test_persons import room_service
from storage.test_objects import run

from access.openid_provider import OpenIdProvider
from access.test_owners import Colleague, close, with_staff
from access.test_passwords import hash_of
from access.test_realms import link_of


def login_status(node, user: str, page: str = "/meet") -> int:
    return requests.post(f"http://{node.address}{page}/session", json={"user": user, "password": "correct horse"}, timeout=30).status_code


@pytest.mark.gate
def test_offboarded_user_logs_in_only_after_a_readmission():
    admins = json.dumps([{"name": "ada", "password_hash": hash_of("correct horse"), "role": "operator"}])
    with closing(OpenIdProvider()) as provider, Node((*with_staff(), *provider.settings(), "--set", f"admin.users={admins}")) as node:

        def logins() -> list:
            eve = Colleague(node, "u-1", provider, email="eve@example.org", email_verified=True)
            return [login_status(node, "ada"), login_status(node, "ada", "/admin/api/v1"), user_of(node, eve.browser)]

        earlier = Colleague(node, "ada")
        assert logins() == [204, 200, "u-1"]
        run(node, "user", "offboard", "ada")
        run(node, "user", "offboard", "openid:u-1", "--force")
        assert logins() == [401, 401, None]
        assert "cannot log in" in command(node, "user", "offboard", "bob", "--to", "ada").stderr

        assert command(node, "user", "readmit", "bob").returncode == 1
        assert [run(node, "user", "readmit", name)["account"] for name in ("ada", "u-1")] == ["password:ada", "openid:u-1"]
        assert (logins(), user_of(node, earlier.browser)) == ([204, 200, "u-1"], None)


@pytest.mark.gate
def test_reload_takes_a_removed_user_out(tmp_path):
    file = tmp_path / "node.yaml"
    password_hash = hash_of("correct horse")

    def write(*names: str) -> None:
        file.write_text(json.dumps({"meetings": {"users": [{"name": name, "password_hash": password_hash} for name in names]}}))
        file.chmod(0o600)

    write("ada", "bob")
    with Node((*LINKS, "--config", str(file))) as node:
        ada, bob = Colleague(node, "ada"), Colleague(node, "bob")
        host = ada.token(node, "team")
        unused = ada.token(node, "other")
        links = [link_of(node, host, "team", role) for role in ("guest", "host")]
        ada.ask(node, "PATCH", "meetings/team", co_owners=["bob"])
        with Session(node, host) as session:
            past = close(node, "team", session)
        until("the meeting is listed", lambda: ada.past(node))
        page_by = lambda user: f"/meet/past/team/{past}?link=" + user.ask(node, "POST", f"past/team/{past}/link")["path"].split("/")[-1]  # noqa: E731
        shared = page_by(ada)
        assert get(node, shared)[0] == 200

        with Session(node, ada.token(node, "team")) as session:
            write("bob", "cem")
            node.process.send_signal(signal.SIGHUP)
            until("her login has ended", lambda: user_of(node, ada.browser) is None)
            session.receive("leave")

        assert [login_status(node, name) for name in ("ada", "cem")] == [401, 204]
        assert user_of(node, bob.browser) == "bob"
        assert get(node, "/rtc/validate", unused)[0] == 401
        assert [join(node, link)[0] for link in links] == [200, 410]
        assert [get(node, page)[0] for page in (shared, page_by(bob), shared)] == [404, 200, 404]


@pytest.mark.gate
@pytest.mark.parametrize("end", ["removal", "offboarding"])
def test_links_of_a_co_owner_by_group_end_and_those_of_the_owner_stay(end):
    with closing(OpenIdProvider()) as provider, Node((*with_staff(), *provider.settings())) as node:
        ada = Colleague(node, "ada")
        eve = Colleague(node, "u-1", provider, groups=["staff"], email="eve@example.org", email_verified=True)
        room = ada.ask(node, "POST", "meetings", title="Board", co_owners=["group:staff"])["room"]

        def links_of(user: Colleague, count: int) -> list[str]:
            with Session(node, host := user.token(node, room)) as session:
                made = [link_of(node, host, room, role) for role in ("guest", "host")]
                made.append(link_of(node, join(node, made[1])[1]["token"], room, "host"))
                past = close(node, room, session)
            until("the meeting is listed", lambda: len(user.past(node)) == count)
            shared = user.ask(node, "POST", f"past/{room}/{past}/link")["path"].split("/")[-1]
            return [*made, f"/meet/past/{room}/{past}?link={shared}"]

        def works(links: list[str]) -> list[bool]:
            return [(join(node, link) if link.startswith("/m/") else get(node, link))[0] == 200 for link in links]

        of_ada = links_of(ada, 1)
        of_eve = links_of(eve, 2)
        assert works(of_ada + of_eve) == [True] * 8
        unused = join(node, of_eve[1])[1]["token"]

        with Session(node, present := join(node, of_eve[1])[1]["token"]) as session:
            if end == "removal":
                ada.ask(node, "PATCH", f"meetings/{room}", co_owners=[])
            else:
                run(node, "user", "offboard", "openid:u-1", "--force")
            assert session.receive("leave").leave.action == rtc.LeaveRequest.RECONNECT
            assert (works(of_eve), works(of_ada)) == ([True, False, False, False], [True] * 4)
            assert get(node, "/rtc/validate", unused)[0] == 401
            assert post(node, "/meet/links", present, {"room": room, "role": "host"})[0] in (401, 403)
            assert room_service(node, "DeleteRoom", present)[0] in (401, 403)
        with Session(node, present) as returned:
            assert "starling.host" not in returned.join.participant.attributes


@pytest.mark.gate
def test_node_that_starts_first_admits_nobody_until_another_returns():
    with Cluster(with_staff()) as cluster:
        ports = {name: str(free_port(socket.SOCK_STREAM)) for name in ("one", "two")}

        def start(name: str) -> Node:
            return cluster.start(name, "--cluster-port", ports[name], seeds=[f"127.0.0.1:{port}" for port in ports.values()])

        one, two = start("one"), start("two")
        cluster.await_all()
        withdrawn, kept = new_link(one, "board"), new_link(one, "daily")
        ada = Colleague(one, "ada")
        assert two.stop() == 0
        cluster.await_all()
        run(one, "meeting", "withdraw", "board")
        run(one, "user", "offboard", "ada")
        assert one.stop() == 0

        two = start("two")

        def outcomes() -> list[int]:
            links = [requests.post(f"http://{two.address}/meet/join", json=fields_of(link), timeout=30) for link in (withdrawn, kept)]
            return [*(each.status_code for each in links), ada.send(two, "GET", "meetings").status_code, login_status(two, "ada")]

        assert outcomes() == [503] * 4
        start("one")
        cluster.await_all()
        assert outcomes() == [410, 200, 401, 401]


def fields_of(link: str) -> dict:
    _, _, room, secret = link.split("/")
    return {"room": room, "link": secret}
