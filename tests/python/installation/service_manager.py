"""Stand-in for systemd on a test machine: process 1 runs services with their unit files, and answers the command `systemctl`.

usage: service_manager.py            as process 1
       service_manager.py WORDS…     as systemctl

It has the directives of deploy/starling.service, except those that restrict the service, which runs as root, and except the
store for file descriptors.
"""

import json
import os
import re
import select
import shlex
import shutil
import socket
import subprocess
import sys
from collections import defaultdict
from fnmatch import fnmatch
from pathlib import Path

from harness.pidfd import pidfd_open

SOCKET = "/run/systemd/system/manager"
UNITS = ("/etc/systemd/system", "/lib/systemd/system")
CREDENTIALS, RUNTIME, STATE, LOGS = Path("/run/credentials"), Path("/run"), Path("/var/lib"), Path("/var/log")
STOP_S = 90
MESSAGE_BYTES = 4096


class Service:
    """One service of this machine."""

    def __init__(self, name: str) -> None:
        self.name, self.process = name, None
        self.notified = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notified.bind(f"/run/{name}.notify")

    def unit(self) -> dict[str, list[str]]:
        """Values of each directive."""
        found = [path for folder in UNITS if (path := Path(folder) / f"{self.name}.service").exists()]
        if not found:
            raise FileNotFoundError(f"Unit {self.name}.service could not be found.")
        directives = defaultdict(list)
        for name, value in re.findall(r"(?m)^(\w+)=(.*)$", found[0].read_text()):
            directives[name].append(value)
        return directives

    def is_active(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def command(self, line: str) -> list[str]:
        """Words of an `Exec…=` line. All commands run as root here, as those with a plus do elsewhere."""
        specifiers = {"%d": CREDENTIALS / self.name, "%t": RUNTIME, "%S": STATE, "$MAINPID": self.process and self.process.pid}
        for specifier, value in specifiers.items():
            line = line.replace(specifier, str(value))
        return shlex.split(line.removeprefix("+"))

    def reload(self) -> None:
        for line in self.unit()["ExecReload"]:
            subprocess.run(self.command(line), check=True, capture_output=True)

    def start(self) -> None:
        """Returns when the service is ready."""
        if self.is_active():
            return
        unit = self.unit()
        credentials = CREDENTIALS / self.name
        credentials.mkdir(parents=True, exist_ok=True)
        for name, source in (value.split(":") for value in unit["LoadCredential"]):
            shutil.copy(source, credentials / name)
        folders = [STATE / name for name in unit["StateDirectory"]] + [RUNTIME / name for name in unit["RuntimeDirectory"]]
        for folder in folders:
            folder.mkdir(parents=True, exist_ok=True)
        for line in unit["ExecStartPre"]:
            subprocess.run(self.command(line), check=True, capture_output=True)
        files = [Path(value.removeprefix("-")) for value in unit["EnvironmentFile"]]
        lines = [line for file in files if file.exists() for line in file.read_text().splitlines()]
        variables = dict(part.split("=", 1) for line in lines for part in shlex.split(line, comments=True))
        environment = {"PATH": os.environ["PATH"], "NOTIFY_SOCKET": self.notified.getsockname(), **variables}
        command = self.command(unit["ExecStart"][0])
        log = LOGS / f"{self.name}.log"
        with log.open("ab") as output:
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        ended = pidfd_open(self.process.pid)
        try:
            while self.notified in select.select([self.notified, ended], [], [])[0]:
                if b"READY=1" in self.notified.recv(MESSAGE_BYTES):
                    return
        finally:
            os.close(ended)
        raise RuntimeError(f"{self.name}.service ended with {self.process.wait()}:\n{log.read_text(errors='replace')[-2000:]}")

    def stop(self) -> None:
        if self.is_active():
            self.process.terminate()
            self.process.wait(STOP_S)


def answer(words: list[str], services: dict[str, Service]) -> tuple[int, str]:
    """Exit code and output of `systemctl WORDS…`."""
    command, *names = [word for word in words if not word.startswith("-")]
    if command == "list-units":
        active = [f"{name}.service" for name, service in services.items() if service.is_active()]
        return 0, "".join(f"{unit} loaded active running\n" for unit in active if any(fnmatch(unit, pattern) for pattern in names))
    for name in (name.removesuffix(".service") for name in names):
        if name not in services:
            services[name] = Service(name)
        service = services[name]
        if command in ("stop", "restart"):
            service.stop()
        if command in ("start", "restart"):
            service.start()
        if command == "reload":
            service.reload()
        if command == "is-active" and not service.is_active():
            return 3, "inactive\n"
        service.unit()
    return 0, "enabled\n" if command == "is-enabled" else ""


def manage() -> None:
    """Runs until the machine is killed."""
    services: dict[str, Service] = {}
    listener = socket.socket(socket.AF_UNIX)
    Path(SOCKET).parent.mkdir(parents=True)
    listener.bind(SOCKET)
    listener.listen()
    print("ready", flush=True)
    while True:
        connection, _ = listener.accept()
        with connection, connection.makefile("rw") as stream:
            try:
                code, output = answer(json.loads(stream.readline()), services)
            except (OSError, RuntimeError, subprocess.SubprocessError) as error:
                code, output = 1, f"{error}\n"
            print(json.dumps([code, output]), file=stream, flush=True)


def request(words: list[str]) -> int:
    """Sends one command to process 1."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(SOCKET)
        with connection.makefile("rw") as stream:
            print(json.dumps(words), file=stream, flush=True)
            code, output = json.loads(stream.readline())
    print(output, end="", file=sys.stderr if code else sys.stdout)
    return code


if __name__ == "__main__":
    sys.exit(request(sys.argv[1:]) if len(sys.argv) > 1 else manage())
