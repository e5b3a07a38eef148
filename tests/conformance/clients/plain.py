"""Client without an SDK, which records the server's messages as they are."""

import asyncio
import base64
import contextlib
import itertools
import time
from collections.abc import Callable, Coroutine
from typing import Any
from urllib.parse import quote

import aiohttp
from google.protobuf.json_format import ParseDict
from harness.signal_client import join_path
from livekit.protocol import models, rtc
from servers import Server

from .observer import Observer, fields
from .peer import Peer, Section, sent_tracks

PROTOCOL = 16
PING_S = 5
# These depend on the media and on the moment; the stories about media test them.
NOT_COMPARED = {"pong", "pong_resp", "speakers_changed", "connection_quality", "stream_state_update", "subscribed_quality_update"}


class PlainClient(Observer):
    """The view has the room, the participants and the token as the latest updates left them, because LiveKit batches updates."""

    def __init__(self, server: Server, identity: str, notify: Callable[[Any], None]) -> None:
        super().__init__(notify)
        self.server, self.identity = server, identity
        self.publisher, self.subscriber = Peer(self._on_data), Peer(self._on_data)
        self.socket: aiohttp.ClientWebSocketResponse | None = None
        self.tasks: set[asyncio.Task[None]] = set()
        self.awaited: dict[tuple[str, ...], asyncio.Future[rtc.SignalResponse]] = {}
        self.negotiating = asyncio.Lock()
        self.offer_ids, self.track_numbers = itertools.count(1), itertools.count(1)
        self.sections: dict[str, Section] = {}
        self.connects = True

    def _spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        async def run() -> None:
            with contextlib.suppress(ConnectionError):
                await coroutine

        self.tasks.add(asyncio.create_task(run()))

    async def _request(self, *responses: str, **request: Any) -> rtc.SignalResponse:
        self.awaited[responses] = response = asyncio.get_running_loop().create_future()
        await self._send(**request)
        return await response

    async def _send(self, **request: Any) -> None:
        if request:
            if self.socket is None or self.socket.closed:
                raise ConnectionError("not connected")
            await self.socket.send_bytes(rtc.SignalRequest(**request).SerializeToString())

    async def _open(self, path: str, query: str) -> Any:
        """Opens the WebSocket, and returns its first message or the refusal."""
        url = f"http://{self.server.address}{path}"
        try:
            self.socket = await self.server.http.ws_connect(f"{url}?{query}", max_msg_size=0)
        except aiohttp.WSServerHandshakeError as error:
            async with self.server.http.get(f"{url}/validate?{query}") as validation:
                return {"status": error.status, "validate": {"status": validation.status, "text": await validation.text()}}
        self._spawn(self._read(self.socket))
        self._spawn(self._ping())
        return await self._request("join", "leave")

    async def join(self, token: str, single: bool = False, connects: bool = True, auto_subscribe: bool = True, **query: str) -> Any:
        self.connects = connects
        path, query = join_path(single, auto_subscribe, **{"protocol": PROTOCOL, **query}).split("?")
        first = await self._open(path, f"{query}&access_token={quote(token)}")
        if isinstance(first, dict):
            return first
        if connects and first.HasField("join"):
            await (self.subscriber.is_open.wait() if first.join.subscriber_primary else self._negotiate())
        return None

    async def drop_websocket(self) -> None:
        socket, self.socket = self.socket, None
        await socket.close()

    async def _ping(self) -> None:
        while True:
            await asyncio.sleep(PING_S)
            await self._send(ping_req={"timestamp": int(time.time() * 1_000)})

    async def _read(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        async for frame in socket:
            response = rtc.SignalResponse.FromString(frame.data)
            kind = response.WhichOneof("message")
            with contextlib.suppress(ConnectionError):
                await self._handle(kind, response)
            for kinds in [kinds for kinds in self.awaited if kind in kinds]:
                self.awaited.pop(kinds).set_result(response)
        if self.socket is socket:
            self.view.clear()
            self.record({"websocket_closed": socket.close_code})
            while self.awaited:
                self.awaited.popitem()[1].set_exception(ConnectionError("the server closed the WebSocket"))
            await self._close_peers()

    async def _handle(self, kind: str, response: rtc.SignalResponse) -> None:
        if kind in ("offer", "answer", "trickle", "media_sections_requirement"):
            if self.connects:
                await self._handle_negotiation(kind, response)
        elif kind == "update":
            self._see_participants(response.update.participants)
        elif kind == "room_update":
            self.see("room", fields(response.room_update.room))
        elif kind == "refresh_token":
            self.see("token", response.refresh_token)
        elif kind not in NOT_COMPARED:
            self.record(fields(response))
        if kind == "join":
            self.see("room", fields(response.join.room))
            self._see_participants([response.join.participant, *response.join.other_participants])

    def _see_participants(self, participants: list[models.ParticipantInfo]) -> None:
        for info in participants:
            # As in the SDKs, an update with an older version is dropped.
            if info.version >= self.view.get(info.sid, {}).get("version", 0):
                self.see(info.sid, fields(info))

    async def _handle_negotiation(self, kind: str, response: rtc.SignalResponse) -> None:
        if kind == "offer":
            sdp = await self.subscriber.answer(response.offer.sdp)
            await self._send(answer={"type": "answer", "sdp": sdp, "id": response.offer.id})
            self.see("subscribed", sent_tracks(response.offer.sdp))
        elif kind == "answer":
            await self.publisher.accept("answer", response.answer.sdp)
            if not self.subscriber.connection.remoteDescription:
                self.see("subscribed", sent_tracks(response.answer.sdp))
        elif kind == "trickle":
            peer = self.subscriber if response.trickle.target == rtc.SUBSCRIBER else self.publisher
            await peer.add_candidate(response.trickle.candidateInit)
        else:
            wanted = response.media_sections_requirement
            self.publisher.sections += [Section(kind, "recvonly") for kind in ["audio"] * wanted.num_audios + ["video"] * wanted.num_videos]
            self._spawn(self._negotiate())

    async def _negotiate(self) -> None:
        async with self.negotiating:
            await self._request("answer", offer={"type": "offer", "sdp": await self.publisher.offer(), "id": next(self.offer_ids)})
            await self.publisher.is_open.wait()

    def _on_data(self, label: str, data: bytes) -> None:
        packet = models.DataPacket.FromString(data)
        if packet.HasField("rpc_request"):
            self._spawn(self._answer_rpc(packet.rpc_request, packet.participant_identity))
        if not packet.HasField("metrics") and not packet.HasField("speaker"):
            self.record({label: fields(packet)})

    async def _answer_rpc(self, request: models.RpcRequest, caller: str) -> None:
        result = {"payload": request.payload.upper()} if request.method == "shout" else {"error": {"code": 1400, "message": "no such method"}}
        to = [caller] if caller else []
        await self.packet({"destination_identities": to, "rpc_ack": {"request_id": request.id}})
        await self.packet({"destination_identities": to, "rpc_response": {"request_id": request.id, **result}})

    async def signal(self, request: dict[str, Any]) -> None:
        parsed = ParseDict(request, rtc.SignalRequest())
        await self._send(**{field.name: value for field, value in parsed.ListFields()})

    async def publish(self, source: str = "microphone", **request: Any) -> None:
        kind = "audio" if source in ("microphone", "screen_share_audio") else "video"
        cid = f"{source}-{next(self.track_numbers)}"
        if kind == "video":
            request = {"width": 320, "height": 180, "layers": [{"quality": "HIGH", "width": 320, "height": 180}], **request}
        request = {"cid": cid, "name": f"{self.identity}/{source}", "type": kind.upper(), "source": source.upper(), **request}
        response = await self._request("track_published", "request_response", add_track=request)
        if response.HasField("track_published"):
            self.sections[source] = section = Section(kind, "sendonly", cid)
            self.publisher.sections.append(section)
            await self._negotiate()
            self._spawn(self.publisher.send_media(section))

    async def unpublish(self, source: str = "microphone") -> None:
        if source not in self.sections:
            raise ConnectionError("not published")
        self.sections[source].direction = "inactive"
        await self._negotiate()

    async def mute(self, sid: str, muted: bool = True) -> None:
        await self._send(mute={"sid": sid, "muted": muted})

    async def update(self, **changes: Any) -> None:
        await self._send(update_metadata={"request_id": 7, **changes})

    async def packet(self, packet: dict[str, Any], channel: str = "_reliable") -> None:
        if self.socket is None or self.socket.closed:
            raise ConnectionError("not connected")
        if not self.publisher.is_open.is_set():
            await self._negotiate()
        self.publisher.channels[channel].send(ParseDict(packet, models.DataPacket()).SerializeToString())

    async def send(self, text: str, topic: str = "chat", to: tuple[str, ...] = (), lossy: bool = False) -> None:
        user = {"payload": base64.b64encode(text.encode()).decode(), "topic": topic}
        await self.packet({"kind": int(lossy), "destination_identities": list(to), "user": user}, "_lossy" if lossy else "_reliable")

    async def leave(self, reason: str = "CLIENT_INITIATED") -> None:
        await self._send(leave={"reason": reason})

    async def _close_peers(self) -> None:
        await self.publisher.close()
        await self.subscriber.close()

    async def close(self) -> None:
        for task in self.tasks:
            task.cancel()
        if self.socket:
            await self.drop_websocket()
        await self._close_peers()
