"""Every role against every route of three nodes outside development mode: in a meeting, after a dead host, a removal and the end."""

import itertools
import json
import os
import re
import signal
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path
from types import SimpleNamespace

import pytest
from admin.test_audit import entries
from harness.cluster import cluster_of, get, operate, post, request, rooms, until
from harness.node import BINARY, ROOT, Node, admin_token, claims, server_token, sign, token
from harness.released import releases_with
from harness.signal_client import Session, join_path
from helm_chart.test_chart import rendered
from integrations import jitsi
from integrations.bigbluebutton import FLAGS, Application, ask_room
from livekit_api.agent_worker import Worker
from meetings.test_persons import claims_of, identity_of, next_token, refusal, room_service
from streaming.test_ingress import OFFER
from websockets.exceptions import InvalidStatus

from access.role_table import LINKS_OF_FORMER_OWNER, TABLE, Row
from access.test_passwords import hash_of

JSON = {"Content-Type": "application/json"}
SCHEDULE = {"start": "2099-03-01T10:00", "time_zone": "Europe/Berlin", "minutes": 45}
# Refusals with another status.
HIDDEN = ("no such recording", "checksumError", "this meeting allows only")


def documented_routes() -> set[str]:
    """The routes of the HTTP port in the reference, which `test_reference.py` compares with the code."""
    sections = dict(re.findall(r"^## (.*)\n((?:(?!## ).*\n)*)", (ROOT / "docs/reference/routes.md").read_text(), re.MULTILINE))
    found = set()
    for method, paths in re.findall(r"^\| ([A-Z]+) \| (.*?) \|", sections["HTTP and HTTPS ports"], re.MULTILINE):
        found |= {f"{method} {path}" for path in re.findall(r"`(.*?)`", paths)}
    for service, methods in re.findall(r"^\| `(.*?)` \| (.*) \|", sections["Server API"], re.MULTILINE):
        found |= {f"POST /twirp/{service}/{method}" for method in re.findall(r"`(.*?)`", methods)}
    return found | {f"{method} /admin/api/v1/{path}" for method, path in re.findall(r"^\| `([A-Z]+) (.*?)`", sections["Admin API"], re.MULTILINE)}


@pytest.mark.gate
def test_every_route_has_a_row_in_the_table():
    assert {row.route for row in TABLE} == documented_routes()


def logins() -> tuple[str, ...]:
    users = json.dumps([{"name": name, "password_hash": hash_of("correct horse")} for name in ("ada", "bob", "cem", "dan")])
    return ("--set", "meetings.access=link", "--set", f"meetings.users={users}")


def bearer(access: str) -> dict:
    return {"Authorization": f"Bearer {access}"}


def names_the_meeting(row: Row) -> bool:
    return bool(re.search(r"\{(meeting|past_meeting|recording|earlier_recording|file)\}", f"{row.path} {row.body}"))


class School:
    """A private meeting of the user ada, with a recording of its earlier session and one of the running one."""

    def __init__(self, cluster, stack: ExitStack) -> None:
        self.cluster = cluster
        self.stack = stack
        self.turn = itertools.count()
        self.owner = self.log_in("ada")
        self.room = self.ask(self.owner, "/meet/meetings", title="Maths", entry="open", schedule=SCHEDULE)["room"]
        grants = dict.fromkeys(("roomCreate", "roomList", "roomRecord", "roomAdmin", "ingressAdmin", "agent"), True)
        self.server = sign(claims(sub=None, video={**grants, "room": self.room, "destinationRoom": "another"}, sip={"admin": True, "call": True}))
        self.links = {
            role: self.ask(bearer(self.server), "/meet/links", room=self.room, role=role)["path"].split("/")[-1] for role in ("guest", "host")
        }
        self.names = {"meeting": self.room, "application_room": "clinic"}
        self.neighbour = sign(claims(sub=None, video={**grants, "agent": False, "room": "clinic", "onlyRoom": True}))
        self.ask(bearer(self.server), "/twirp/livekit.RoomService/CreateRoom", name="clinic", empty_timeout=3600)

        earlier = self.ask(self.owner, "/meet/join", room=self.room, name="Ada")["token"]
        self.enter(earlier)
        self.names["earlier_recording"] = self.record(earlier)
        assert room_service(self.node, "DeleteRoom", earlier)[0] == 200
        past = until("the past meeting is listed", lambda: json.loads(request(self.node, "GET", "/meet/past", self.owner)[1]).get("past"))
        self.names["past_meeting"] = f"{self.room}/{past[0]['id']}"

    @property
    def node(self):
        living = [node for node in self.cluster.nodes.values() if node.alive]
        return living[next(self.turn) % len(living)]

    def ask(self, headers: dict, path: str, **body) -> dict:
        status, text, _ = request(self.node, "POST", path, {**headers, **JSON}, json.dumps(body), 30)
        assert status in (200, 201), f"{path}: {status} {text}"
        return json.loads(text)

    def log_in(self, user: str) -> dict:
        headers = request(self.node, "POST", "/meet/session", JSON, json.dumps({"user": user, "password": "correct horse"}), 30)[2]
        return {"Cookie": headers["set-cookie"].split(";")[0]}

    def by_link(self, role: str) -> str:
        return self.ask({}, "/meet/join", room=self.room, name=role, link=self.links[role])["token"]

    def enter(self, access: str, path: str | None = None) -> Session:
        return self.stack.enter_context(Session(self.node, access, path))

    def record(self, host: str) -> str:
        return self.ask(bearer(host), "/twirp/livekit.Egress/StartRoomCompositeEgress", room_name=self.room)["egress_id"]

    def new_cohost(self, host: str) -> str:
        guest = self.by_link("guest")
        session = self.enter(guest)
        ask_room(self.node, host, "entry/cohost", identity=identity_of(guest))
        return next_token(session, is_host=True)

    def new_job(self) -> str:
        """The token with which an agent joins the meeting."""
        worker = self.stack.enter_context(Worker(self.node))
        worker.register("minutes")
        self.ask(bearer(self.server), "/twirp/livekit.AgentDispatchService/CreateDispatch", room=self.room, agent_name="minutes")
        return worker.accept()[1].token

    def begin(self) -> dict[str, str]:
        """Begins the meeting, with a recording and a file. Returns the participants' tokens by their roles."""
        host = self.by_link("host")
        self.enter(host)
        self.names["recording"] = self.record(host)
        self.names["file"] = self.ask(bearer(host), "/files?name=plan.txt")["id"]
        return {"host": host, "cohost": self.new_cohost(host), "guest": self.by_link("guest"), "member": token(self.room, "member")}

    def name_co_owners(self, *names: str) -> None:
        body = json.dumps({"co_owners": names})
        assert request(self.node, "PATCH", f"/meet/meetings/{self.room}", {**self.owner, **JSON}, body)[0] == 200

    def links_by(self, login: dict) -> dict[str, str]:
        """One link of each kind that an owner can make, as the paths at which their pages ask for access."""

        def invite(access: str, role: str) -> str:
            return self.ask(bearer(access), "/meet/links", room=self.room, role=role)["path"].split("/")[-1]

        def of_meeting(link: str) -> str:
            return f"/meet/session?room={self.room}&link={link}"

        def of_recording(path: str) -> str:
            return "/recordings/{}/status?link={}".format(*path.split("/")[2:])

        host = self.ask(login, "/meet/join", room=self.room)["token"]
        self.enter(host)
        host_link = invite(host, "host")
        holder = self.ask({}, "/meet/join", room=self.room, link=host_link)["token"]
        past = f"/meet/past/{self.names['past_meeting']}"
        listed = json.loads(request(self.node, "GET", "/meet/recordings", login)[1])["recordings"]
        return {
            "guest link": of_meeting(invite(host, "guest")),
            "host link": of_meeting(host_link),
            "host link of that link's holder": of_meeting(invite(holder, "host")),
            "shared page": f"{past}?link={self.ask(login, f'{past}/link')['path'].split('/')[-1]}",
            "link to a recording": of_recording(self.ask(bearer(host), f"/recordings/{self.names['recording']}/links")["path"]),
            "recording on the start page": of_recording(next(each["path"] for each in listed if each["path"])),
        }

    def working(self, links: dict[str, str]) -> dict[str, bool]:
        answers = {kind: get(self.node, path) for kind, path in links.items()}
        return {kind: status == 200 and not json.loads(text).get("problem") for kind, (status, text, _) in answers.items()}

    def send(self, row: Row, headers: dict) -> tuple[int, str]:
        method, route = row.route.split()
        if route.startswith("/rtc"):
            return self.send_join(route, headers)

        def fill(text: str) -> str:
            return re.sub(r"\{\*?(\w+)\}", lambda name: self.names.get(name[1], "none"), text)

        body = row.body if isinstance(row.body, str) else fill(json.dumps(row.body))
        content_type = {"Content-Type": "application/sdp"} if route.startswith(("/whip", "/whep")) else JSON
        if route in ("/whip", "/whip/{key}"):
            body = OFFER
        method = method.replace("ANY", "GET")
        return request(self.node, method, fill(row.path or route), {**headers, **content_type}, None if method == "GET" else body, 30)[:2]

    def send_join(self, route: str, headers: dict) -> tuple[int, str]:
        path = join_path(single="/v1" in route)
        if route.endswith("validate"):
            return request(self.node, "GET", path.replace("?", "/validate?"), headers)[:2]
        try:
            self.enter(headers.get("Authorization", "").removeprefix("Bearer ") or "none", path)
        except InvalidStatus as refused:
            return refused.response.status_code, ""
        return 200, ""

    def differences(self, role: str, headers: dict, holder: str | None = None) -> list[str]:
        """The rows whose outcome for these credentials is not that of the role in the table."""
        if role in ("owner", "colleague"):
            self.names["spare_meeting"] = self.ask(self.owner, "/meet/meetings", title="Spare")["room"]
        self.names["free_name"] = f"free-{next(self.turn)}"
        found = []
        for row in filter(names_the_meeting, TABLE) if role == "neighbour" else TABLE:
            # The token of a worker must not name a room.
            is_worker = role == "server" and row.route == "ANY /agent"
            status, text = self.send(row, bearer(server_token(agent=True)) if is_worker else headers)
            is_refused = status in (401, 403, 429) or (status == 404 and row.succeeds) or any(words in text for words in HIDDEN)
            if "{*call}" in row.route:
                is_refused = is_refused or "API is off" in text
            is_allowed = not is_refused and status < (300 if row.succeeds else 500)
            if row.route.startswith(("GET /recordings/{id}/transcript", "POST /admin", "GET /admin/api")) or "{id}" in (row.path or row.route):
                # These answer 404 for a missing thing, after the decision.
                is_allowed = is_allowed or (status == 404 and role in row.allowed)
            if row.route == "POST /files/{id}/pdf":
                # The answer of a machine without LibreOffice, after the decision.
                is_allowed = is_allowed or status == 501
            if not (is_allowed if role in row.allowed else is_refused):
                found.append(f"{holder or role}: {row.route} {row.path or ''} {row.body or ''} -> {status} {text[:100]}")
        return found

    def differences_of_all(self, present: dict[str, str]) -> list[str]:
        found = []
        for role, access in present.items():
            # A session without media does not last for the whole story.
            self.enter(access)
            found += self.differences(role, bearer(access))
        others = {role: bearer(admin_token(role)) for role in ("monitor", "viewer", "operator")}
        others |= {"stranger": {}, "server": bearer(self.server), "neighbour": bearer(self.neighbour), "invitee": bearer(self.by_link("host"))}
        others |= {"owner": self.log_in("ada"), "colleague": self.log_in("bob")}
        for role, headers in others.items():
            self.enter(present["host"])
            found += self.differences(role, headers)
        return found


@pytest.mark.gate
def test_roles_have_their_rights_until_a_removal_or_the_end_also_after_a_dead_host(production):
    with cluster_of("one", "two", "three", args=(*FLAGS, *logins())) as cluster, ExitStack() as stack:
        school = School(cluster, stack)
        present = school.begin()
        host = present["host"]
        assert school.differences_of_all(present) == []

        listed = school.ask(bearer(host), "/twirp/livekit.Egress/ListEgress", room_name=school.room)["items"]
        assert [each["egress_id"] for each in listed] == [school.names["recording"]]
        keys = school.ask(bearer(host), "/twirp/livekit.Ingress/ListIngress", room_name=school.room)["items"]
        assert {each["participant_identity"] for each in keys} == {"obs"}
        assert room_service(school.node, "RemoveParticipant", present["cohost"], identity=identity_of(host))[0] == 401

        # The tokens that the holders keep, with the column that applies to them from now on.
        former = {"demoted co-host": ("guest", school.new_cohost(host))}
        ask_room(school.node, host, "entry/demote", identity=identity_of(former["demoted co-host"][1]))
        for holder, access in {"guest": school.by_link("guest"), "co-host": school.new_cohost(host), "host": school.by_link("host")}.items():
            school.enter(access)
            assert room_service(school.node, "RemoveParticipant", host, identity=identity_of(access))[0] == 200
            former[f"removed {holder}"] = ("removed", access)
        former["removed member"] = ("stranger", token(school.room, "eve", {"roomAdmin": True, "roomRecord": True}))
        school.enter(former["removed member"][1])
        operate(school.node, f"rooms/{school.room}/participants/eve/remove")

        def differences_of_former() -> list[str]:
            school.enter(host)
            school.enter(former["demoted co-host"][1])
            return [line for holder, (role, access) in former.items() for line in school.differences(role, bearer(access), holder)]

        assert differences_of_former() == []

        placed = until("the room has a standby", lambda: (room := rooms(school.node)[school.room])["standby"] and room)
        cluster.nodes[placed["host"]].kill()
        cluster.await_all()
        school.enter(host)
        logs = [node.tail() for node in cluster.nodes.values()]
        assert rooms(school.node)[school.room]["sid"] == placed["sid"], "\n".join(logs)
        assert differences_of_former() + school.differences_of_all(present) == []

        assert room_service(school.node, "DeleteRoom", host)[0] == 200
        school.enter(school.by_link("host"))
        ended = {role: present[role] for role in ("host", "cohost", "guest")}
        assert [line for role, access in ended.items() for line in school.differences("stranger", bearer(access), f"last meeting's {role}")] == []


def written_by(source: str, folder: Path) -> tuple[str, ...]:
    """Flags of a node with the configuration file that this way of installing writes."""
    file = folder / "node.yaml"
    if source == "setup":
        subprocess.run([BINARY, "setup", "--no-start", "--folder", folder, "--domain", ""], capture_output=True, check=True)
    elif source == "package":
        subprocess.run([ROOT / "deploy/debian/first-configuration", folder], env={"PATH": os.environ["PATH"], "STARLING_BINARY": BINARY}, check=True)
    elif source == "chart":
        file.write_text(next(each["data"]["node.yaml"] for each in rendered("ConfigMap", "replicas=1") if "node.yaml" in each["data"]))
    else:
        return ()
    return ("--config", str(file), *(() if source == "chart" else ("--cluster-port", "0")))


@pytest.mark.gate("nothing")
@pytest.mark.parametrize("source", ["nothing", "setup", "package", "chart"])
def test_every_installation_gives_each_caller_only_its_rights(production, source, tmp_path):
    with Node((*written_by(source, tmp_path), "--data-dir", str(tmp_path / "data"), *logins())) as node, ExitStack() as stack:
        school = School(SimpleNamespace(nodes={"one": node}), stack)
        present = school.begin()
        found = school.differences_of_all(present)
        school.enter(job := school.new_job())
        found += school.differences("member", bearer(job), "agent's job")

        def differences_after(end, login: dict, role: str, holder: str) -> list[str]:
            school.enter(present["host"])
            links = school.links_by(login)
            assert school.working(links) == dict.fromkeys(LINKS_OF_FORMER_OWNER, True)
            end()
            wrong = [f"{holder}: {kind}" for kind, works in school.working(links).items() if works != LINKS_OF_FORMER_OWNER[kind]]
            return wrong + school.differences(role, login, holder)

        school.owner = school.log_in("ada")
        school.name_co_owners("cem")
        found += differences_after(school.name_co_owners, school.log_in("cem"), "colleague", "removed co-owner")
        found += differences_after(lambda: operate(node, "users/ada/offboard", to="dan"), school.owner, "stranger", "offboarded owner")
        assert not found, "\n".join(found)


def test_links_of_a_user_end_with_a_removal_from_the_configuration(production, tmp_path):
    file = tmp_path / "node.yaml"
    password_hash = hash_of("correct horse")

    def write(*names: str) -> None:
        users = [{"name": name, "password_hash": password_hash} for name in names]
        file.write_text(json.dumps({"meetings": {"access": "link", "users": users}}))
        file.chmod(0o600)

    write("ada", "cem")
    with Node(("--config", str(file), "--data-dir", str(tmp_path / "data"))) as node, ExitStack() as stack:
        school = School(SimpleNamespace(nodes={"one": node}), stack)
        school.begin()
        school.name_co_owners("cem")
        links = school.links_by(school.log_in("cem"))
        assert school.working(links) == dict.fromkeys(LINKS_OF_FORMER_OWNER, True)

        write("ada")
        node.process.send_signal(signal.SIGHUP)
        until("the links have ended", lambda: school.working(links) == LINKS_OF_FORMER_OWNER)


def test_users_of_jitsi_and_bigbluebutton_have_the_rights_of_their_roles(production):
    args = (*FLAGS, *jitsi.FLAGS, *logins())
    with cluster_of("one", "two", "three", args=args) as cluster, Application(cluster) as app, ExitStack() as stack:
        school = School(cluster, stack)
        app.call("create", meetingID="lesson", name="Lesson", record="true")
        numbers = itertools.count()

        def by_jitsi(is_host: bool) -> str:
            return jitsi.join(school.node, "standup", id=f"user-{next(numbers)}", name="Ada", moderator=is_host)

        def by_bigbluebutton(is_host: bool) -> str:
            return app.join(meetingID="lesson", userID=f"user-{next(numbers)}", fullName="Ada", role="MODERATOR" if is_host else "VIEWER")

        def differences(columns: dict[str, str], moment: str) -> list[str]:
            found = []
            for access, column in columns.items():
                for each in (host, guest):
                    school.enter(each)
                found += school.differences(column, bearer(access), f"{column} {moment}")
            return found

        for new_token, roles in ((by_jitsi, ("host", "guest")), (by_bigbluebutton, ("moderator", "attendee"))):
            host, guest, *removed = (new_token(is_host) for is_host in (True, False, True, False))
            school.room = school.names["meeting"] = claims_of(host)["video"]["room"]
            school.enter(host)
            school.names["recording"] = school.record(host)
            school.names["file"] = school.ask(bearer(host), "/files?name=plan.txt")["id"]
            for access in removed:
                school.enter(access)
                assert room_service(school.node, "RemoveParticipant", host, identity=identity_of(access))[0] == 200
            columns = {host: roles[0], guest: roles[1], **dict.fromkeys(removed, "removed")}
            assert differences(columns, "in the meeting") == []

            placed = until("the room has a standby", lambda: (room := rooms(school.node)[school.room])["standby"] and room)
            cluster.nodes[placed["host"]].kill()
            cluster.await_all()
            assert differences(columns, "after a dead host") == []

            cluster.start(placed["host"])
            cluster.await_all()
            assert room_service(school.node, "DeleteRoom", host)[0] == 200
            ended = "stranger" if new_token is by_jitsi else "former attendee"
            assert [line for access in (host, guest) for line in school.differences(ended, bearer(access))] == []


@pytest.mark.gate
def test_roles_end_when_everybody_has_left_but_not_with_the_network(production):
    args = ("--set", "meetings.access=open", "--set", "room.departure_timeout=1")
    with cluster_of("one", "two", args=args) as cluster:
        one, two = cluster.nodes.values()

        def join(room: str) -> str:
            return json.loads(post(one, "/meet/join", "", {"room": room, "name": "Ada"})[1])["token"]

        def await_end(room: str) -> None:
            until("the room has closed", lambda: room not in rooms(two), 60)

        with Session(one, host := join("standup")) as first, Session(two, guest := join("standup")) as second:
            refreshed = next_token(first, is_host=True)
            first.leave()
            second.leave()
        await_end("standup")
        until("the tokens have ended", lambda: [get(two, "/rtc/validate", access)[0] for access in (host, refreshed, guest)] == [401] * 3)
        with Session(two, next_host := join("standup")):
            assert room_service(one, "ListParticipants", next_host)[0] == 200
            assert refusal(one, refreshed)[0] == 401

        with Session(one, host := join("retro")) as first, Session(two, guest := join("retro")):
            first.leave()
        await_end("retro")
        until("the token of the host who left has ended", lambda: get(two, "/rtc/validate", host)[0] == 401)
        with Session(two, guest) as returned:
            assert returned.answers()


@pytest.mark.gate
def test_lesson_has_its_rules_whoever_arrives_first(production):
    with cluster_of("one", args=FLAGS) as cluster, Application(cluster) as app:
        node = app.node
        for first in ("pupil", "application", "encoder"):
            app.call("create", meetingID=first, name="Maths", guestPolicy="ASK_MODERATOR", maxParticipants="7", lockSettingsDisableCam="true")
            pupil = app.join(meetingID=first, userID="bob", fullName="Bob", role="VIEWER")
            room = claims_of(pupil)["video"]["room"]
            sdp = {"Content-Type": "application/sdp"}
            if first == "encoder":
                ingress = {"input_type": "WHIP_INPUT", "room_name": room, "participant_identity": "obs"}
                key = json.loads(post(node, "/twirp/livekit.Ingress/CreateIngress", token(room, "app", {"ingressAdmin": True}), ingress)[1])[
                    "stream_key"
                ]
                assert request(node, "POST", "/whip", {**bearer(key), **sdp}, OFFER)[0] == 201
            else:
                access = pupil if first == "pupil" else token(room, "viewer")
                status = request(node, "POST", "/whep", {**bearer(access), **sdp}, OFFER.replace("sendonly", "recvonly"))[0]
                assert status == (403 if first == "pupil" else 409)

            with Session(node, pupil) as session:
                attributes = session.join.participant.attributes
                assert (attributes["starling.entry"], session.join.room.max_participants) == ("waiting", 7), first
                assert "camera" in attributes["starling.locks"], first


@pytest.mark.gate
def test_pupil_cannot_return_to_a_former_breakout_room(production):
    with cluster_of("one", args=FLAGS) as cluster, Application(cluster) as app, ExitStack() as stack:
        node = app.node
        app.call("create", meetingID="maths", name="Maths")
        teacher = app.join(meetingID="maths", userID="ada", fullName="Ada", role="MODERATOR")
        pupil = app.join(meetingID="maths", userID="bob", fullName="Bob", role="VIEWER")
        stack.enter_context(Session(node, teacher))
        session = stack.enter_context(Session(node, pupil))
        ask_room(node, teacher, "breakouts/open", id="a", rooms=["Red", "Blue"], places={identity_of(pupil): 1})
        for_first = session.receive("room_moved").room_moved.token
        session = stack.enter_context(Session(node, for_first))

        ask_room(node, teacher, "breakouts/assign", places={identity_of(pupil): 2})
        for_second = session.receive("room_moved").room_moved.token
        stack.enter_context(Session(node, for_second))
        expected = (403, "permissions denied: the participant does not belong to this breakout room")
        assert refusal(node, for_first) == expected
        assert refusal(node, for_first, sid="PA_aaaaaaaaaaaa") == expected


@pytest.mark.gate
def test_host_revokes_only_the_tokens_that_exist(production):
    with Node() as node:
        host = token("maths", "ada", {"roomAdmin": True})
        old = token("maths", "bob")
        now = int(time.time())

        def revoke(identity: str, until: int) -> tuple[int, str]:
            return room_service(node, "RemoveParticipant", host, identity=identity, revoke_token_ts=until)

        assert revoke("bob", now + 3600)[0] == 401
        assert get(node, "/rtc/validate", old)[0] == 200
        status, text = revoke("b" * 100_000, now)
        assert status == 400 and "participant identity length" in text

        assert revoke("bob", now + 50)[0] == 404
        assert get(node, "/rtc/validate", old)[0] == 401
        assert get(node, "/rtc/validate", token("maths", "bob", nbf=int(time.time()) + 2))[0] == 200


@pytest.mark.gate
def test_private_meeting_stays_closed_to_former_hosts_and_later_guests(production):
    with cluster_of("one", args=logins()) as cluster, ExitStack() as stack:
        school = School(cluster, stack)
        node = school.node
        path = f"/meet/meetings/{school.room}"
        bob = school.log_in("bob")

        def join_as(user: dict, **fields) -> str:
            return school.ask(user, "/meet/join", room=school.room, **fields)["token"]

        def uses_of(access: str) -> tuple[int, int]:
            return post(node, "/meet/links", access, {"room": school.room, "role": "host"})[0], get(node, "/rtc/validate", access)[0]

        owner = join_as(school.owner)
        school.enter(owner)
        status, text, _ = request(node, "DELETE", path, school.owner)
        assert (status, json.loads(text)["code"]) == (409, "meeting_running")

        school.name_co_owners("bob")
        unused = join_as(bob)
        assert uses_of(unused) == (200, 200)
        school.name_co_owners()
        assert uses_of(unused) == (403, 401)

        guest = join_as(bob, link=school.links["guest"])
        school.enter(guest)
        ask_room(node, owner, "entry/ban", identity=identity_of(guest))
        until("the trail names the person", lambda: [each["object"] for each in entries(node, action="banned")] == ["password:bob"])

        unused = school.by_link("host")
        school.ask(bearer(owner), "/meet/links/withdraw", room=school.room)
        assert (uses_of(unused), uses_of(owner)) == ((403, 401), (200, 200))

        file = school.ask(bearer(owner), "/files?name=plan.txt")["id"]
        assert room_service(node, "DeleteRoom", owner)[0] == 200
        later = join_as(school.owner)
        school.enter(later)
        assert get(node, f"/files/{file}", later)[0] == 403

        expected = {"recording_started", "meeting_ended", "link_created", "link_withdrawn", "owners_changed", "banned"}
        until("the trail has all acts", lambda: expected <= {each["action"] for each in entries(node)})
        assert {each["address"] for each in entries(node) if each["action"] in expected} == {"127.0.0.1"}


@pytest.mark.gate
def test_refusal_before_the_body_announces_that_the_connection_closes(node):
    path = "/twirp/livekit.RoomService/ListRooms"
    assert request(node, "POST", path, JSON, "{}")[2]["connection"] == "close"
    assert "connection" not in request(node, "POST", path, {**JSON, **bearer(server_token(roomList=True))}, "{}")[2]


@pytest.mark.gate("0058223", "1fe9454")
@pytest.mark.parametrize("release", releases_with("starling.xz"))
def test_host_controls_a_meeting_on_a_released_node_once_it_has_entered(release):
    with cluster_of() as cluster:
        new = cluster.start("new", "--roles=", "--set", "meetings.access=open")
        cluster.start("old", binary=release.binary())
        cluster.await_all()
        host = json.loads(post(new, "/meet/join", "", {"room": "board", "name": "Ada"})[1])["token"]
        lower_hand = {"identity": "bob", "attributes": {"starling.hand": "-1"}}

        with Session(new, token("board", "bob")):
            assert rooms(new)["board"]["host"] == "old"
            assert room_service(new, "UpdateParticipant", host, **lower_hand)[0] == 401
            with Session(new, host):
                assert room_service(new, "UpdateParticipant", host, **lower_hand)[0] == 200
