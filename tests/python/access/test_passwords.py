"""Limits on wrong passwords, and the end of logins: by a logout, a new password, or the removal of the user."""

import json
import signal
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache

import pytest
from clusters.test_cluster_join import with_clock
from harness.cluster import Cluster, cluster_of, command, get, request
from harness.node import BINARY, Node, admin_token
from harness.signal_client import open_feed
from storage.test_tables import start_as_last
from websockets.exceptions import ConnectionClosed

PASSWORD = "correct horse"
BEHIND_PROXY = ("--set", "trusted_proxies=[127.0.0.0/8]")
OFFICE = "203.0.113.5"
HOME = "203.0.113.6"


@cache
def hash_of(password: str) -> str:
    return subprocess.run([BINARY, "password-hash"], input=f"{password}\n", capture_output=True, text=True, check=True).stdout.strip()


def users(**passwords: str) -> str:
    return json.dumps([{"name": name, "password_hash": hash_of(password)} for name, password in passwords.items()])


def with_users(**passwords: str) -> tuple[str, ...]:
    """Flags of a node with these users on both pages; by default ada and bob."""
    listed = users(**(passwords or {"ada": PASSWORD, "bob": PASSWORD}))
    return ("--set", "meetings.access=login", "--set", f"meetings.users={listed}", "--set", f"admin.users={listed}")


@dataclass(frozen=True)
class Page:
    """The meeting page or the admin page."""

    path: str
    success: int

    def attempt(self, node, body: dict, source: str = OFFICE) -> tuple[int, str, dict]:
        return request(node, "POST", self.path, {"Content-Type": "application/json", "X-Forwarded-For": source}, json.dumps(body), 60)

    def status(self, node, user: str, password: str = PASSWORD, source: str = OFFICE) -> int:
        return self.attempt(node, {"user": user, "password": password}, source)[0]

    def log_in(self, node, user: str = "ada", **body: str) -> dict:
        """The headers with the cookie of a new login."""
        status, text, headers = self.attempt(node, body or {"user": user, "password": PASSWORD})
        assert status == self.success, text
        return {"Cookie": headers["set-cookie"].split(";")[0]}

    def log_out(self, node, login: dict) -> None:
        status, text, headers = request(node, "DELETE", self.path, login)
        assert status == 204 and "Max-Age=0" in headers["set-cookie"], text

    def user(self, node, login: dict) -> str | None:
        status, text, _ = request(node, "GET", self.path, login)
        assert status in (200, 401), text
        return json.loads(text)["user" if self == MEET else "name"] if status == 200 else None


MEET = Page("/meet/session", 204)
ADMIN = Page("/admin/api/v1/session", 200)
PAGES = (MEET, ADMIN)


def in_parallel(count: int, attempt) -> Counter:
    with ThreadPoolExecutor(count) as pool:
        return Counter(pool.map(attempt, range(count)))


def ticket_of(feed) -> dict:
    """The headers with which a page continues at another node."""
    while "ticket" not in (message := json.loads(feed.recv(5))):
        pass
    return {"Authorization": f"Bearer {message['ticket']}"}


def assert_closes(feed) -> None:
    with pytest.raises(ConnectionClosed, match="log in again"):
        for _ in range(20):
            feed.recv(5)


@pytest.mark.gate
@pytest.mark.parametrize(("page", "other_page"), [PAGES, PAGES[::-1]], ids=["meet", "admin"])
def test_only_wrong_passwords_count_and_lock_nobody_else_out(page, other_page):
    with Node((*with_users(), *BEHIND_PROXY)) as node:
        assert in_parallel(30, lambda _: page.status(node, "ada")) == {page.success: 30}

        for _ in range(3):
            assert page.status(node, "ada", "wrong") == 401
            assert page.status(node, "bob") == page.success
        assert in_parallel(30, lambda _: page.status(node, "ada", "wrong")) == {401: 7, 429: 23}

        assert page.status(node, "bob") == page.success
        assert page.status(node, "ada") == 429
        assert page.status(node, "ada", source=HOME) == page.success
        assert other_page.status(node, "ada") == other_page.success


def test_guesses_from_one_ipv6_network_at_many_names_are_limited():
    with Node((*with_users(), *BEHIND_PROXY)) as node:
        guesses = in_parallel(120, lambda number: ADMIN.status(node, f"user {number}", source=f"2001:db8:0:1::{number + 1:x}"))
        assert guesses == {401: 100, 429: 20}
        assert ADMIN.status(node, "ada", source="2001:db8:0:2::1") == 200
        assert ADMIN.attempt(node, {"token": admin_token()}, "2001:db8:0:1::1")[0] == 200


@pytest.mark.gate
def test_a_logout_ends_the_login_on_all_nodes_and_over_a_restart():
    with cluster_of("one", "two", "three", args=with_users()) as cluster:
        one, two, three = cluster.nodes.values()
        ended = [(page, page.log_in(one)) for page in PAGES]
        kept = [(page, page.log_in(one)) for page in PAGES]
        admin_login = ended[1][1]
        ended.append((ADMIN, ADMIN.log_in(one, token=admin_token())))
        assert [page.user(three, login) for page, login in ended] == ["ada", "ada", "test"]
        assert request(three, "GET", "/recordings/EG_none", admin_login)[0] == 404

        with open_feed(three, admin_login) as feed:
            ticket = ticket_of(feed)
            assert ADMIN.user(two, ticket) == "ada"
            one.kill()
            for page, login in ended:
                page.log_out(two, login)
            assert_closes(feed)
        ended.append((ADMIN, ticket))

        def assert_ended(node) -> None:
            assert [page.user(node, login) for page, login in ended] == [None] * 4
            assert [page.user(node, login) for page, login in kept] == ["ada"] * 2
            assert request(node, "GET", "/meet/meetings", ended[0][1])[0] == 401
            assert request(node, "GET", "/recordings/EG_none", admin_login)[0] == 401
            assert ADMIN.attempt(node, {"token": ticket["Authorization"].split()[1]})[0] == 401
            assert get(node, ADMIN.path, admin_token())[0] == 200

        assert_ended(three)
        assert_ended(cluster.start("one"))
        for node in cluster.nodes.values():
            node.kill()
        assert_ended(start_as_last(cluster, "two"))


def test_many_logouts_of_one_user_revive_no_login_and_a_backup_keeps_them(tmp_path):
    with cluster_of("one", args=with_users()) as cluster:
        node = cluster.nodes["one"]
        ended = [MEET.log_in(node, "ada"), MEET.log_in(node, "bob")]
        kept = MEET.log_in(node, "ada")
        for login in ended:
            MEET.log_out(node, login)
        for _ in range(60):
            MEET.log_out(node, MEET.log_in(node, "bob"))
        assert [MEET.user(node, login) for login in (*ended, kept, MEET.log_in(node, "bob"))] == [None, None, "ada", "bob"]
        assert command(node, "backup", str(tmp_path / "backup.tar")).returncode == 0

    with cluster_of("new", args=with_users()) as cluster:
        node = cluster.nodes["new"]
        assert command(node, "restore", str(tmp_path / "backup.tar")).returncode == 0
        assert [MEET.user(node, login) for login in (*ended, kept)] == [None, None, "ada"]


def test_a_logout_at_a_node_with_a_slow_clock_ends_the_login():
    with Cluster(with_users()) as cluster:
        fast = cluster.start("one", prefix=with_clock("+2h"))
        logins = [(page, page.log_in(fast)) for page in PAGES]
        assert fast.stop() == 0

        slow = cluster.start("one")
        for page, login in logins:
            assert page.user(slow, login) == "ada"
            page.log_out(slow, login)
            assert page.user(slow, login) is None
            assert page.user(slow, page.log_in(slow)) == "ada"


def test_a_new_password_or_a_removal_ends_the_users_logins(tmp_path):
    def configure(**passwords: str) -> None:
        file.write_text(f"admin: {{users: {users(**passwords)}}}\nmeetings: {{access: login, users: {users(**passwords)}}}\n")

    file = tmp_path / "node.yaml"
    file.touch(0o600)
    names = ("ada", "bob", "cem")
    configure(ada=PASSWORD, bob=PASSWORD, cem=PASSWORD)
    with Node(("--config", str(file))) as node:
        logins = {page: [page.log_in(node, name) for name in names] for page in PAGES}
        with open_feed(node, logins[ADMIN][0]) as of_ada, open_feed(node, logins[ADMIN][1]) as of_bob:
            ticket = ticket_of(of_ada)
            configure(ada="another horse", cem=PASSWORD)
            node.process.send_signal(signal.SIGHUP)
            assert_closes(of_ada)
            assert_closes(of_bob)
        assert [ADMIN.user(node, login) for login in (ticket, *logins[ADMIN])] == [None, None, None, "cem"]

    with Node(("--config", str(file))) as node:
        assert [MEET.user(node, login) for login in logins[MEET]] == [None, None, "cem"]
        assert MEET.status(node, "ada", "another horse") == 204
