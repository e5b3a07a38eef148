"""Calls of the server API: with the server SDKs, or as JSON without one."""

import json
from collections.abc import Callable
from typing import Any

from google.protobuf.json_format import ParseDict
from harness.node import KEY, SECRET, token
from livekit import api
from normalise import snake_case
from servers import Server

from .observer import fields
from .sdk import ProgramClient

# Methods whose request is not named after them.
REQUESTS = {
    "GetParticipant": api.RoomParticipantIdentity,
    "RemoveParticipant": api.RoomParticipantIdentity,
    "MutePublishedTrack": api.MuteRoomTrackRequest,
    "CreateDispatch": api.CreateAgentDispatchRequest,
}


class ServerApi:
    def __init__(self, server: Server, room: str, notify: Callable[[Any], None]) -> None:
        self.server, self.room = server, room
        self.python = api.LiveKitAPI(f"http://{server.address}", KEY, SECRET, session=server.http, failover=False)
        # The SDK signs a token for each call, which would be a large part of the cost of an observation.
        lister = token(room, "application", {"roomList": True, "roomAdmin": True})
        self.lister = api.LiveKitAPI(f"http://{server.address}", token=lister, session=server.http, failover=False)
        self.programs = {sdk: ProgramClient(sdk, server.address, notify) for sdk in ("go", "node")}

    async def call(self, method: str, /, via: str = "python", grants: dict[str, Any] | None = None, **request: Any) -> dict[str, Any]:
        if via == "json":
            return await self._post(method, grants, request)
        if via == "python":
            try:
                return {"body": await self._with_python(method, request)}
            except api.TwirpError as error:
                return {"status": error.status, "code": error.code, "msg": error.message}
        arguments = request if via == "node" else {"request": request}
        return await self.programs[via].call(url=f"http://{self.server.address}", method=method, key=KEY, secret=SECRET, **arguments)

    async def _with_python(self, method: str, request: dict[str, Any]) -> dict[str, Any]:
        dispatches = self.python.agent_dispatch
        if method == "ListDispatch":
            return {"agent_dispatches": [fields(each) for each in await dispatches.list_dispatch(request["room"])]}
        if method == "DeleteDispatch":
            return fields(await dispatches.delete_dispatch(request["dispatch_id"], request["room"]))
        message = ParseDict(request, (REQUESTS.get(method) or getattr(api, f"{method}Request"))())
        return fields(await getattr(dispatches if "Dispatch" in method else self.python.room, snake_case(method))(message))

    async def _post(self, method: str, grants: dict[str, Any] | None, request: dict[str, Any]) -> dict[str, Any]:
        service = "AgentDispatchService" if "Dispatch" in method else "RoomService"
        grants = {"roomCreate": True, "roomList": True, "roomAdmin": True} if grants is None else grants
        headers = {"Authorization": f"Bearer {token(self.room, 'application', grants)}"}
        async with self.server.http.post(f"http://{self.server.address}/twirp/livekit.{service}/{method}", json=request, headers=headers) as response:
            text = await response.text()
        body = json.loads(text) if response.content_type == "application/json" else {"msg": text}
        return {"body": body} if response.ok else {"status": response.status, **body}

    async def view(self) -> dict[str, Any]:
        """The room, its participants and its dispatches, as the API lists them."""
        rooms = (await self.lister.room.list_rooms(api.ListRoomsRequest(names=[self.room]))).rooms
        participants = (await self.lister.room.list_participants(api.ListParticipantsRequest(room=self.room))).participants
        view = {each.sid: fields(each) for each in participants}
        if rooms:
            view |= {"room": fields(rooms[0]), "dispatches": await self.call("ListDispatch", room=self.room)}
        return view

    async def close(self) -> None:
        for program in self.programs.values():
            await program.close()
