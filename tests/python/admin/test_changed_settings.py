"""A new API key and a further machine change nothing for people who have a link."""

import re
import subprocess

import pytest
from harness.node import BINARY, Node
from meetings.test_meetings import LINKS, join, new_link
from meetings.test_stored_meetings import User, with_login

BOTH_KEYS = ("--keys", "an-old-key: old\ndevkey: secret")


@pytest.mark.gate
def test_links_outlive_the_removal_of_an_older_key():
    with Node((*LINKS, *BOTH_KEYS)) as node:
        by_command = new_link(node, "board")
    with Node((*with_login(), *BOTH_KEYS, "--set", "link_key=devkey")) as node:
        by_page = User(node).ask(node, "POST", "meetings", title="Maths 7B")["path"]
    with Node(LINKS) as node:
        assert [join(node, link)[0] for link in (by_command, by_page)] == [200, 200]


@pytest.mark.gate
def test_the_join_token_brings_the_settings_of_the_cluster(tmp_path):
    def setup(machine, *words):
        return subprocess.run([BINARY, "setup", "--folder", tmp_path / machine, "--no-start", *words], capture_output=True, text=True, check=False)

    def token_of(done):
        assert done.returncode == 0, done.stderr
        return re.search(r"join1-\S+", done.stdout)[0]

    token_of(setup("one", "--domain", ""))
    shared = f"meetings:\n  access: link\n  logo: {tmp_path}/logo.svg\n  private: true\nreport:\n  keep: 7d\n"
    file = tmp_path / "one/node.yaml"
    file.write_text(file.read_text().replace("meetings:\n  private: true\n", f"node_id: one\n{shared}"))
    token = token_of(setup("one"))
    assert "logo.svg (meetings.logo) to this machine first" in setup("two", "--join", token).stderr
    (tmp_path / "logo.svg").write_text("<svg/>")
    token_of(setup("three", "--join", token_of(setup("two", "--join", token))))
    written = (tmp_path / "three/node.yaml").read_text()
    assert shared in written and "node_id" not in written
    assert "has these settings already" in setup("two", "--join", token).stdout
