"""systemd's file descriptor store for one service (sd_notify(3)). As a program it passes descriptors to the next
process (sd_listen_fds(3)).

usage: fd_store.py DESCRIPTOR,… COMMAND…
"""

import fcntl
import os
import socket
import sys
import tempfile
import threading
from pathlib import Path

PLACES = 4096
FIRST = 3  # first descriptor number for a process (SD_LISTEN_FDS_START)
MESSAGE_BYTES = 4096


class FdStore:
    """Stores the descriptors that the processes of a service send, for the next process."""

    def __init__(self) -> None:
        self.directory = tempfile.TemporaryDirectory(prefix="starling-store-")
        self.path = Path(self.directory.name) / "notify"
        self.kept: list[tuple[str, int]] = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(self.path))
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self) -> None:
        while True:
            try:
                message, descriptors, _, _ = socket.recv_fds(self.socket, MESSAGE_BYTES, 8)
            except OSError:
                return
            if not message:
                return
            fields = dict(line.split("=", 1) for line in message.decode().splitlines() if line)
            if "FDSTORE" in fields and len(self.kept) + len(descriptors) <= PLACES:
                self.kept += [(fields["FDNAME"], each) for each in descriptors]
                continue
            for each in descriptors:  # a barrier (sd_notify_barrier(3)) ends when its descriptor is closed
                os.close(each)
            if "FDSTOREREMOVE" in fields:
                self._forget(fields["FDNAME"])

    def _forget(self, name: str | None = None) -> None:
        for stored, each in self.kept:
            if name in (None, stored):
                os.close(each)
        self.kept = [each for each in self.kept if name not in (None, each[0])]

    def environment(self) -> dict[str, str]:
        return {"NOTIFY_SOCKET": str(self.path), "FDSTORE": str(PLACES)}

    def descriptors(self) -> list[int]:
        """Descriptors for the next process, which has to be started with `prefix`."""
        return [each for _, each in self.kept]

    def prefix(self) -> tuple[str, ...]:
        return (sys.executable, __file__, ",".join(map(str, self.descriptors()))) if self.kept else ()

    def close(self) -> None:
        """Closes the stored descriptors after the service has stopped for good."""
        self.socket.shutdown(socket.SHUT_RDWR)
        self.socket.close()
        self._forget()
        self.directory.cleanup()


def main() -> None:
    descriptors, command = [int(each) for each in sys.argv[1].split(",")], sys.argv[2:]
    # The descriptors first move out of the way, because one may have a number that another needs.
    above = max(*descriptors, FIRST + len(descriptors)) + 1
    moved = [fcntl.fcntl(each, fcntl.F_DUPFD_CLOEXEC, above) for each in descriptors]
    for each in descriptors:
        os.close(each)
    for place, each in enumerate(moved, FIRST):
        os.dup2(each, place)
    os.environ.update(LISTEN_PID=str(os.getpid()), LISTEN_FDS=str(len(moved)), LISTEN_FDNAMES=":".join(["starling"] * len(moved)))
    os.execvp(command[0], command)


if __name__ == "__main__":
    main()
