"""Machines in one network, each with its own files, processes, firewall and service manager; needs root."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from harness.netns import Namespaces
from harness.node import ROOT

COMMAND_S = 150
# Changes to these folders are in memory, and the machine's own.
FOLDERS = ("etc", "usr", "var")
BOOT = r"""set -e
memory=$1 python=$2; shift 2
mount -t tmpfs tmpfs "$memory"
for folder in "$@"; do
  mkdir -p "$memory/$folder/new" "$memory/$folder/work"
  mount -t overlay overlay -o "lowerdir=/$folder,upperdir=$memory/$folder/new,workdir=$memory/$folder/work" "/$folder"
done
mount -t tmpfs tmpfs /run
# Container images forbid packages to start services with a policy-rc.d.
rm -rf /etc/starling /var/lib/starling /usr/sbin/policy-rc.d
mkdir "$memory/home"
ln -sf "$memory/systemctl" /usr/bin/systemctl
exec "$python" "$MANAGER"
"""
# `ufw allow PORT/PROTOCOL` and `ufw allow from ADDRESS to any port PORT proto PROTOCOL`, in nftables.
UFW = """#!/bin/sh
case "$*" in
  "allow from "*) exec nft add rule inet machine input ip saddr "$3" "$9" dport "$7" accept ;;
  "allow "*) exec nft add rule inet machine input "${2#*/}" dport "$(echo "${2%/*}" | tr : -)" accept ;;
esac
exit 1
"""
FIREWALL = """table inet machine {
chain input {
type filter hook input priority 10; policy drop;
iif lo accept
ct state established,related accept
meta l4proto { icmp, icmpv6 } accept
}
}
"""


class Machine:
    """A machine that has this system's programs, and neither a configuration nor data of Starling."""

    def __init__(self, spaces: Namespaces, number: int, resolver: str, has_firewall: bool = True) -> None:
        self.name, self.address = spaces.names[number], spaces.addresses[number]
        self.memory = tempfile.TemporaryDirectory(prefix="starling-machine-")
        manager = ROOT / "tests/python/installation/service_manager.py"
        command = [*spaces.prefix(number), "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        command += ["sh", "-c", BOOT, "boot", self.memory.name, sys.executable, *FOLDERS]
        environment = {**os.environ, "MANAGER": str(manager), "PYTHONDONTWRITEBYTECODE": "1"}
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, env=environment)
        if self.process.stdout.readline() != b"ready\n":
            self.process.wait()
            raise RuntimeError(f"{self.name} does not start")
        self.write(f"{self.memory.name}/systemctl", f'#!/bin/sh\nexec {sys.executable} {manager} "$@"\n', 0o755)
        self.write("/etc/resolv.conf", f"nameserver {resolver}\n")
        self.write("/etc/hosts", "127.0.0.1 localhost\n")
        if has_firewall:
            self.write("/usr/sbin/ufw", UFW, 0o755)
            self.run("nft -f -", FIREWALL)

    def prefix(self) -> tuple[str, ...]:
        """Runs a command on this machine."""
        process = f"/proc/{self.process.pid}/ns"
        return ("nsenter", f"--mount={process}/mnt", f"--pid={process}/pid_for_children", f"--net={process}/net")

    def run(self, script: str, given: str | None = None, **environment: str) -> str:
        """Runs a shell script; returns its output. It fails with the first command that fails."""
        command = [*self.prefix(), "sh", "-e", "-c", f"cd\n{script}"]
        home = {"HOME": f"{self.memory.name}/home", "PATH": os.environ["PATH"], "DEBIAN_FRONTEND": "noninteractive", "LANG": "C.UTF-8"}
        source = {"input": given} if given is not None else {"stdin": subprocess.DEVNULL}
        done = subprocess.run(
            command,
            env={**home, **environment},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_S,
            check=False,
            **source,
        )
        assert done.returncode == 0, f"{self.name}: {script}\n{done.stdout}"
        return done.stdout

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        # Programs may have replaced the file by a link to one outside.
        self.run(f'rm -f "{path}" && mkdir -p "$(dirname "{path}")" && cat > "{path}" && chmod {mode:o} "{path}"', text)

    def append(self, path: str, text: str) -> None:
        self.run(f'cat >> "{path}"', text)

    def log(self) -> str:
        """End of the node's log."""
        return self.run("tail -n 60 /var/log/starling.log 2>&1 || true")

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.memory.cleanup()


def page_blocks(page: Path) -> list[tuple[str, str]]:
    """The shell blocks of a page, each with the heading above it."""
    heading, block, found = "", None, []
    for line in page.read_text().splitlines():
        if block is None and line.startswith("#"):
            heading = line.lstrip("# ")
        elif line.strip() == "```sh":
            block = []
        elif line.strip() == "```" and block is not None:
            found.append((heading, "\n".join(block)))
            block = None
        elif block is not None:
            block.append(line.strip())
    return found
