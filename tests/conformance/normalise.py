"""Replaces what differs between any two runs: ids, times, random bytes and signatures."""

import base64
import functools
import json
import re
import time
from collections import Counter
from typing import Any

from steps import ROOM

ID = re.compile(r"\b(?:PA|TR|RM|AD|AJ|AW|EV|DTR)_[A-Za-z0-9]{12,14}\b")
ID_LENGTH_MIN = 15
PLACEHOLDER = re.compile(r"\b(?:PA|TR_\w\w|RM|AD|AJ|AW|DTR):[^#\s]*#\d+")
# SDKs choose the ids of their tracks, and servers those of remote procedure calls.
RANDOM_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|(RPC|CA)_[\w-]+")
JWT = re.compile(r"eyJ[\w-]+\.([\w-]+)\.[\w-]+")
TIME_UNITS = {"seconds": 1, "milliseconds": 1e3, "microseconds": 1e6, "nanoseconds": 1e9}
# A number this close to the present is a time. Its unit is compared, and so is the lifetime of a token.
TIME_WINDOW_S = 2 * 86_400
# Fields of which only the presence is compared.
OPAQUE = {"sif_trailer", "turn_password", "node_id", "server_version", "ssrc", "repair_ssrc", "nonce"}
# Lists in no particular order, because LiveKit makes them from hash maps.
UNORDERED = {"participants", "other_participants", "tracks", "data_tracks", "rooms", "agent_dispatches", "jobs", "subscribed"}
CODEC_LISTS = {"enabled_codecs", "enabled_publish_codecs"}


@functools.cache
def snake_case(name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower()


class Normaliser:
    """Names each id after its owner, such as `PA:ada#2` for the second session of ada."""

    def __init__(self, room: str) -> None:
        self.room = room
        self.names: dict[str, str] = {}
        self.counts: Counter[str] = Counter()

    def learn(self, value: Any) -> None:
        """Names the ids that a message introduces."""
        if isinstance(value, list):
            for item in value:
                self.learn(item)
        elif isinstance(value, dict):
            found = value.get("sid") or value.get("id") or value.get("worker_id")
            if isinstance(found, str) and found not in self.names and ID.fullmatch(found) and (owner := self._owner(found, value)) is not None:
                self.counts[owner] += 1
                self.names[found] = f"{owner}#{self.counts[owner]}".replace(self.room, ROOM)
            self.learn(list(value.values()))

    @staticmethod
    def _owner(found: str, value: dict[str, Any]) -> str | None:
        kind = found.split("_")[0]
        if kind == "PA":
            return f"PA:{value['identity']}" if "identity" in value else None
        if kind in ("TR", "DTR"):
            return f"{found[:5] if kind == 'TR' else kind}:{value['name']}" if "name" in value else None
        if kind == "AD":
            return f"AD:{value.get('agent_name', value.get('agentName', ''))}"
        if kind == "AJ":
            return f"AJ:{value.get('agent_name', '')}/{value.get('participant', {}).get('identity', '')}"
        return None if kind == "EV" else f"{kind}:"

    def normalise(self, value: Any, key: str = "") -> Any:
        if key in OPAQUE and value:
            return "<present>"
        if isinstance(value, dict):
            # Versions only have to rise: clients drop an update with an older one.
            return {name: self.normalise(item, snake_case(name)) for name, item in sorted(value.items()) if name != "version"}
        if isinstance(value, list):
            items = [self.normalise(item) for item in value]
            if key in CODEC_LISTS:
                return " ".join(sorted(";".join(filter(None, codec.values())) for codec in items))
            return sorted(items, key=_sort_key) if key in UNORDERED else items
        if unit := _time_unit(value):
            return f"<{unit}>"
        if isinstance(value, str):
            return self._token(found[1]) if (found := JWT.fullmatch(value)) else self._text(value)
        return value

    def _text(self, text: str) -> str:
        if len(text) < ID_LENGTH_MIN:
            return text
        text = ID.sub(lambda found: self.names.get(found[0], found[0].split("_")[0]), text).replace(self.room, ROOM)
        text = RANDOM_ID.sub("<random>", text)
        return text if len(text) < 500 else f"{text[:20]}… ({len(text)} characters)"

    def _token(self, payload: str) -> dict[str, Any]:
        claims = json.loads(base64.urlsafe_b64decode(payload + "=="))
        claims["lifetime_hours"] = round((claims.pop("exp") - claims.get("nbf", time.time())) / 3_600)
        return self.normalise(claims)

    def resolve(self, value: Any) -> Any:
        """Replaces the placeholders in a step's arguments. One for which there is no id yet becomes an unknown id."""
        ids = {name: found for found, name in self.names.items()}
        text = PLACEHOLDER.sub(lambda found: ids.get(found[0], f"{found[0].split(':')[0]}_unknown"), json.dumps(value))
        return json.loads(re.sub(rf"\b{ROOM}\b", self.room, text))


def _sort_key(item: Any) -> str:
    return str(item.get("sid") or item.get("id") or item.get("identity") or item) if isinstance(item, dict) else str(item)


def _time_unit(value: Any) -> str | None:
    if (isinstance(value, str) and value.isdigit() or isinstance(value, int | float)) and float(value) > TIME_WINDOW_S:
        number, now = float(value), time.time()
        return next((unit for unit, factor in TIME_UNITS.items() if abs(number / factor - now) < TIME_WINDOW_S), None)
    return None
