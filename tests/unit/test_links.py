"""Links in the manual lead to files and headings that exist, and the tests use the harnesses that it names."""

import re
import subprocess
from urllib.parse import unquote, urlsplit

import pytest
from manual import PAGES, ROOT, Page

PICTURE_BYTES_MAX = 200_000
ANIMATION_BYTES_MAX = 1_500_000


def dead_links(page, text):
    def is_alive(link):
        target = (page.parent / unquote(link.path)).resolve() if link.path else page
        if not target.exists() or not target.is_relative_to(ROOT):
            return False
        return not link.fragment or unquote(link.fragment) in Page(text if target == page else target.read_text()).anchors

    return [link for link in Page(text).links if not urlsplit(link).scheme and not is_alive(urlsplit(link))]


def test_dead_files_and_anchors_are_found():
    text = """# `kill -9`, twice
## Sizes
## Sizes
[a](#kill--9-twice) [b](#sizes-1) [c](../README.md#limits) [d](https://example.org/#none) `[e](code.md)`

| [f](none.md) | [g](#sizes-2) |
|---|---|
| [h](../README.md#none) | ![i](none.png) |
"""
    assert dead_links(ROOT / "docs/install.md", text) == ["none.md", "#sizes-2", "../README.md#none", "none.png"]


def test_links_and_anchors_exist():
    assert [f"{page.relative_to(ROOT)}: {link}" for page in PAGES for link in dead_links(page, page.read_text())] == []


def test_every_page_is_linked_from_another():
    linked = {(page.parent / urlsplit(link).path).resolve() for page in PAGES for link in Page.read(page).links}
    assert [page.name for page in PAGES[1:] if page not in linked] == []


def test_source_files_that_pages_name_exist():
    named = re.compile(r"`((?:actors|admin-ui|chaos|cluster|deploy|media|protocol|src|tests)/[\w./-]+\.\w+)`")
    assert [f"{page.name}: {path}" for page in PAGES for path in named.findall(page.read_text()) if not (ROOT / path).exists()] == []


@pytest.mark.parametrize("picture", ["docs/images/meeting.jpg", "docs/images/admin.jpg"])
def test_readme_shows_a_small_picture(picture):
    assert picture in Page.read("README.md").links
    assert (ROOT / picture).stat().st_size < PICTURE_BYTES_MAX


def test_readme_shows_a_small_animation() -> None:
    animation = "docs/images/failover.gif"
    assert animation in Page.read("README.md").links
    assert (ROOT / animation).stat().st_size < ANIMATION_BYTES_MAX


def test_formats_lists_every_topic_between_nodes():
    sources = "".join(path.read_text() for folder in ("actors", "src") for path in (ROOT / folder).rglob("*.rs"))
    topics = set(re.findall(r"const \w+: (?:Topic|Service) =\s[^;]*Topic\(0x(\w{4})\)", sources))
    tables = Page.read("docs/design/formats.md").tables["between-nodes"]
    assert sorted(topics) == [topic for row in tables[1][1:] for topic in re.findall(r"\b\d[0-9a-f]{3}\b", row[0])]


@pytest.mark.parametrize(
    ("pattern", "files"),
    [
        pytest.param(
            "--ports-file",
            # The last one tests the command line of a node without `--dev`.
            ["chaos/testbed/launcher.rs", "tests/browser/lib/node.mjs", "tests/python/harness/node.py", "tests/command_line.rs"],
            id="start a node",
        ),
        pytest.param(
            r"rtc\.Room\(|new [A-Za-z.]*Room\(|ConnectToRoom",
            ["tests/browser/page/client.js", "tests/go/participant/main.go", "tests/python/harness/sdk_client.py"],
            id="join with an SDK",
        ),
        pytest.param(
            r"connect_async(_with_config)?\(|generate_request\(|ws_connect\(|new WebSocket\(.*/rtc|websockets\.sync\.client",
            ["media/client/signal/websocket.rs", "tests/browser/lib/cluster.mjs", "tests/python/harness/signal_client.py"]
            # The comparison with LiveKit runs hundreds of clients in one event loop.
            + ["tests/conformance/clients/plain.py", "tests/conformance/clients/worker.py"],
            id="open a WebSocket",
        ),
    ],
)
def test_stories_start_nodes_and_join_through_the_harnesses(pattern, files):
    sources = [f"{folder}/*.{ending}" for folder in ("tests", "chaos", "media") for ending in ("py", "js", "mjs", "go", "rs")]
    command = ["git", "grep", "--untracked", "-lE", "-e", pattern, "--", *sources, "tests/cluster", ":!tests/unit"]
    found = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.split()
    assert sorted(found) == sorted(files), "see 'Writing a story' in docs/development.md"
