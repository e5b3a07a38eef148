"""Worker without an SDK: speaks the protocol of LiveKit Agents over a WebSocket, and reports nothing on its jobs."""

from harness.node import server_token
from harness.signal_client import open_socket
from livekit.protocol import agent as proto

MESSAGE_S = 15


class Worker:
    """Open WebSocket to `/agent`."""

    def __init__(self, node) -> None:
        self.socket = open_socket(node, server_token(agent=True), "/agent")

    def send(self, **message) -> None:
        self.socket.send(proto.WorkerMessage(**message).SerializeToString())

    def receive(self, kind: str):
        """The next message, which has to be of this type."""
        message = proto.ServerMessage.FromString(self.socket.recv(timeout=MESSAGE_S))
        assert message.WhichOneof("message") == kind, message
        return getattr(message, kind)

    def register(self, name: str, job_type: int = proto.JT_ROOM) -> proto.RegisterWorkerResponse:
        self.send(register={"agent_name": name, "type": job_type})
        return self.receive("register")

    def accept(self, identity: str = "agent") -> tuple[proto.Job, proto.JobAssignment]:
        """Accepts the next job; returns it as it was offered, and its assignment."""
        job = self.receive("availability").job
        self.send(availability={"job_id": job.id, "available": True, "participant_identity": identity})
        return job, self.receive("assignment")

    def __enter__(self):
        return self

    def __exit__(self, *_) -> None:
        self.socket.close()
