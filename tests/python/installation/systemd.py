"""Service manager for tests: `systemd --user` in a mount namespace with a /run that systemd requires; needs root."""

import os
import select
import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

import pytest
from harness.pidfd import pidfd_open
from harness.programs import need, need_root

START_S = 15
COMMAND_S = 100
MESSAGE_BYTES = 4096
PROGRAMS = ("/lib/systemd/systemd", "/usr/lib/systemd/systemd")
BOOT = """mount -t tmpfs tmpfs /run && mkdir -p /run/systemd/system && mkdir -m 700 /run/user && exec "$0" --user"""


class Manager:
    """One systemd process; its units are in the folder `units`."""

    def __init__(self) -> None:
        need_root("a systemd of its own")
        need("systemctl", "systemd")
        program = next(each for each in PROGRAMS if os.path.exists(each))
        self.directory = tempfile.TemporaryDirectory(prefix="starling-systemd-")
        self.units = Path(self.directory.name) / ".config/systemd/user"
        self.units.mkdir(parents=True)
        self.log = Path(self.directory.name) / "systemd.log"
        environment = {**os.environ, "HOME": self.directory.name, "XDG_RUNTIME_DIR": "/run/user", "SYSTEMD_LOG_TARGET": "console"}
        for name in ("DBUS_SESSION_BUS_ADDRESS", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_CACHE_HOME"):
            environment.pop(name, None)
        self.environment = environment
        notified = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        notified.bind(f"{self.directory.name}/notify")
        self.process = subprocess.Popen(
            ["unshare", "--mount", "sh", "-c", BOOT, program],
            stdin=subprocess.DEVNULL,
            stdout=self.log.open("wb"),
            stderr=subprocess.STDOUT,
            start_new_session=True,
            env={**environment, "NOTIFY_SOCKET": notified.getsockname()},
        )
        ended = pidfd_open(self.process.pid)
        try:
            while notified in select.select([notified, ended], [], [], START_S)[0]:
                if b"READY=1" in notified.recv(MESSAGE_BYTES):
                    return
        finally:
            os.close(ended)
            notified.close()
        log = self.log.read_text(errors="replace")[-300:]
        self.stop()
        pytest.skip(f"systemd does not run here: {log}")

    def control(self, *words: str) -> subprocess.CompletedProcess:
        """Runs `systemctl WORDS…` for this manager."""
        command = ["nsenter", "--mount", "--target", str(self.process.pid), "systemctl", "--user", *words]
        return subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=COMMAND_S, check=False)

    def stop(self) -> None:
        if self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(COMMAND_S)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()
        shutil.rmtree(self.directory.name, ignore_errors=True)
