"""Office and OpenDocument files become PDFs: from the page and from applications, and also where only some nodes have LibreOffice."""

import base64
import json
import os
import random
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness.cluster import Cluster, cluster_of, metric, post, until
from harness.node import token
from harness.signal_client import Session
from integrations.bigbluebutton import FLAGS, Application, ask_room
from storage.test_storage import ask

from meetings.office_files import needs_office, open_document, pages_of, presentation, saved_as

TITLES = ["Brüche", "Übung 2"]
CONVERTED_S = 120


def with_path(folder: Path) -> dict:
    """Options of a node that finds only the programs in this folder."""
    return {"env": {**os.environ, "PATH": str(folder), "TMPDIR": str(folder)}}


def upload(node, bearer: str, name: str, document: bytes) -> str:
    # A session without media ends after 15 s, which several conversions may take.
    with Session(node, bearer):
        status, answer, _ = ask(node, f"/files?name={name}", bearer, document)
    assert status == 201, answer
    return json.loads(answer)["id"]


def convert(node, bearer: str, name: str, document: bytes) -> list[str] | tuple[int, str]:
    """The text of each page, or the refusal."""
    status, answer = post(node, f"/files/{upload(node, bearer, name, document)}/pdf", bearer, {}, CONVERTED_S)
    if status != 201:
        return status, answer
    pdf = json.loads(answer)
    assert pdf["name"] == str(Path(name).with_suffix(".pdf"))
    return pages_of(ask(node, f"/files/{pdf['id']}", bearer)[1])


def embedded(**documents: bytes) -> str:
    parts = (f"<document name='{name}.pptx'>{base64.b64encode(content).decode()}</document>" for name, content in documents.items())
    return f"<modules><module name='presentation'>{''.join(parts)}</module></modules>"


def decks(node, bearer: str, count: int) -> dict[str, dict]:
    listed = lambda: ask_room(node, bearer, "slides/list")["decks"]  # noqa: E731
    until(f"the room has {count} decks", lambda: len(listed()) == count, CONVERTED_S)
    return {deck["name"]: deck for deck in listed()}


@pytest.fixture(scope="module")
def pptx() -> bytes:
    return saved_as("pptx", "a.odp", presentation(*TITLES))


@needs_office
def test_documents_of_each_kind_keep_their_text(node, room_name, pptx):
    letter = open_document("text", "<text:p>Dear parents</text:p>")
    cell = "<table:table-cell><text:p>Marks</text:p></table:table-cell>"
    sheet = open_document("spreadsheet", f"<table:table><table:table-row>{cell}</table:table-row></table:table>")
    ada = token(room_name, "ada")
    assert convert(node, ada, "week.1.PPTX", pptx) == TITLES
    assert convert(node, ada, "old.ppt", saved_as("ppt", "a.pptx", pptx)) == TITLES
    assert convert(node, ada, "own.odp", presentation(*TITLES)) == TITLES
    assert convert(node, ada, "letter.docx", saved_as("docx", "a.odt", letter)) == ["Dear parents"]
    assert "Marks" in convert(node, ada, "marks.xlsx", saved_as("xlsx", "a.ods", sheet))[0]


@needs_office
def test_macros_do_not_run_and_links_are_not_followed(node, room_name):
    ada = token(room_name, "ada")
    with Application(Cluster()) as site:
        picture = f'<draw:frame svg:width="2cm" svg:height="2cm"><draw:image xlink:href="{site.url}/picture.png"/></draw:frame>'
        document = open_document("text", f"<text:p>Homework{picture}</text:p>", has_macro=True)

        assert convert(node, ada, "homework.odt", document) == ["Homework"]
        assert site.received == []
        saved_as("pdf", "homework.odt", document)
        assert site.at("/picture.png"), "outside the sandbox, LibreOffice fetches the picture"


@needs_office
def test_refusals_name_their_reason(room_name, pptx):
    with cluster_of("one", args=("--set", "upload.max_size_mb=1")) as cluster:
        node = cluster.nodes["one"]
        ada = token(room_name, "ada")
        for damaged in (pptx[: len(pptx) // 2], b"no presentation", b""):
            assert convert(node, ada, "a.pptx", damaged) == (422, "the document is damaged, or has a password; export it as PDF")
        assert convert(node, ada, "game.exe", pptx) == (415, "only Office and OpenDocument files are converted")
        lines = "".join(f"{number:x}\n" for number in random.Random(1).sample(range(1 << 20), 120_000))
        assert convert(node, ada, "long.txt", lines.encode()) == (422, "the PDF would be larger than 1000000 bytes; export it as PDF")

        path = f"/files/{upload(node, ada, 'a.pptx', pptx)}/pdf"
        assert post(node, "/files/FI_none/pdf", ada, {})[0] == 404
        assert post(node, path, token("another", "ada"), {})[0] == 404
        assert post(node, path, token(room_name, "stranger", {"onlyRoom": True}), {})[0] == 403
        with ThreadPoolExecutor(5) as pool:
            statuses = sorted(pool.map(lambda _: post(node, path, ada, {}, CONVERTED_S)[0], range(5)))
        assert statuses == [201, 201, 429, 429, 429]


@pytest.mark.gate
def test_without_libreoffice_the_advice_is_to_export_a_pdf(room_name, tmp_path):
    with Cluster(FLAGS) as cluster, Application(cluster) as app:
        node = cluster.start("plain", **with_path(tmp_path))
        ada = token(room_name, "ada")
        assert convert(node, ada, "a.odp", presentation("A")) == (501, "this server does not convert Office files; export it as PDF")

        app.call("create", embedded(week=b"PK"), meetingID="maths")
        with Session(node, host := app.join(meetingID="maths", fullName="Ada", role="MODERATOR")):
            assert post(node, f"/files/{decks(node, host, 1)['week.pptx']['id']}/pdf", host, {})[0] == 501


@needs_office
def test_a_node_whose_sandbox_does_not_start_logs_why(room_name, tmp_path, pptx):
    (tmp_path / "soffice").symlink_to(shutil.which("soffice"))
    (tmp_path / "bwrap").write_text("#!/bin/sh\necho 'bwrap: No permissions to create new namespace' >&2\nexit 1\n")
    (tmp_path / "bwrap").chmod(0o755)
    with Cluster() as cluster:
        node = cluster.start("confined", **with_path(tmp_path))
        ada = token(room_name, "ada")
        assert convert(node, ada, "a.pptx", pptx)[0] == 501
        until("the log has the reason", lambda: "No permissions to create new namespace" in node.tail())
        cluster.start("office")
        cluster.await_all()
        assert convert(node, ada, "a.pptx", pptx) == TITLES


@needs_office
@pytest.mark.gate
def test_one_node_converts_the_slides_of_all_lessons(tmp_path, pptx):
    with Cluster(FLAGS) as cluster, Application(cluster) as app:
        plain = cluster.start("plain", **with_path(tmp_path))
        office = cluster.start("office")
        cluster.await_all()
        for group in range(3):
            app.call("create", embedded(week=pptx), meetingID=group)
        app.call("insertDocument", embedded(damaged=b"none"), meetingID=0)

        until("all are converted", lambda: metric(office, "starling_documents_total") == 4, CONVERTED_S)
        for group in (2, 1, 0):
            with Session(plain, host := app.join(meetingID=group, fullName="Ada", role="MODERATOR")):
                found = decks(plain, host, 2 if group == 0 else 1)
                assert found["week.pptx"]["starts"]
                assert pages_of(ask(plain, f"/files/{found['week.pptx']['id']}", host)[1]) == TITLES
        assert found["damaged.pptx"]["problem"].endswith("export it as PDF")
        assert convert(plain, host, "own.pptx", pptx) == TITLES
        assert metric(office, "starling_documents_total", result="converted") == 4
