"""An application that signs Jitsi's tokens."""

import json
import time

import jwt
from harness.cluster import post

SECRET = "secret-of-mattermost".ljust(64, "x")
FLAGS = ("--set", f"integrations.jitsi={json.dumps({'mattermost': SECRET})}")


def signed(room: str, application: str = "mattermost", secret: str = SECRET, **user) -> str:
    """Jitsi's token for a room, or with `*` for all."""
    return jwt.encode({"iss": application, "room": room, "exp": int(time.time()) + 600, "context": {"user": user}}, secret)


def join(node, room: str, **user) -> str:
    """The access token that the meeting page gets for a user of the application."""
    status, text = post(node, "/meet/join", "", {"room": room, "name": user["name"], "jwt": signed(room, **user)})
    assert status == 200, text
    return json.loads(text)["token"]
