"""Debian systems for tests: systemd as first process in a copy-on-write copy of this machine's root folder, or of a minimal one; needs root."""

import os
import platform
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from harness.cluster import until
from harness.netns import run
from harness.programs import need, need_root

BOOT_S = 60
COMMAND_S = 200
# The services of this machine stay off: basic.target has only those of systemd. Kernel settings are read-only, because they would apply
# to this machine too. Container images have a policy-rc.d, which forbids packages to start services.
BOOT = """
exec unshare --mount --pid --fork --kill-child=SIGKILL --uts --ipc --cgroup sh -ec '
  mount --make-rprivate /
  mount -t overlay overlay -o "lowerdir=$1,upperdir=$0/changes,workdir=$0/work" "$0/root"
  cd "$0/root"
  rm -f usr/sbin/policy-rc.d
  mount -t proc proc proc
  mount --bind proc/sys proc/sys
  mount -o remount,bind,ro proc/sys
  mount -t sysfs -o ro sysfs sys
  mount -t cgroup2 cgroup2 sys/fs/cgroup
  for folder in run tmp dev; do mount -t tmpfs -o mode=755 tmpfs "$folder"; done
  chmod 1777 tmp
  for device in null zero full random urandom tty; do touch "dev/$device"; mount --bind "/dev/$device" "dev/$device"; done
  mkdir dev/pts dev/shm run/before
  mount -t devpts -o newinstance,ptmxmode=0666 devpts dev/pts
  ln -s /proc/self/fd dev/fd
  ln -s pts/ptmx dev/ptmx
  pivot_root . run/before
  umount -l /run/before
  mount --make-rshared /
  exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin container=test /lib/systemd/systemd --unit=basic.target
' "$1" "$2"
"""
# The variables of this machine may name files that the system lacks.
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "DEBIAN_FRONTEND": "noninteractive"}
ENTER_CGROUP = 'echo $$ > "$0/cgroup.procs" && exec "$@"'


def minimal_root(root: Path, package: Path) -> Path:
    """Creates Debian's smallest variant with apt, and systemd to boot it, from the mirror of this machine. apt's cache there has the
    dependencies of a package file, because the running system reaches no mirror."""
    need_root("a system of its own")
    need("mmdebstrap", "mmdebstrap")
    release = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    mirrors = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian", f"Codename: {release}").stdout.split()
    if not mirrors:
        pytest.skip("needs a Debian mirror in apt's configuration")
    download = f'APT_CONFIG="$MMDEBSTRAP_APT_CONFIG" apt-get install -y -qq --download-only {shlex.quote(str(package))}'
    options = ("--quiet", "--variant=minbase", "--include=systemd", "--skip=cleanup/apt", f"--customize-hook={download}")
    run("mmdebstrap", *options, release, str(root), f"deb {mirrors[0]} {release} main")
    return root


class DebianSystem:
    """A running Debian system in a network namespace."""

    def __init__(self, name: str, prefix: tuple[str, ...], root: Path = Path("/")) -> None:
        need_root("a system of its own")
        need("systemctl", "systemd")
        mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
        hierarchy = next((Path(mount[1]) for mount in mounts if mount[2] == "cgroup2"), None)
        if hierarchy is None:
            pytest.skip("needs cgroup2")
        self.directory = Path(tempfile.mkdtemp(prefix="starling-debian-"))
        self.cgroup = hierarchy / f"{self.directory.name}-{name}"
        for folder in ("root", "changes", "work"):
            (self.directory / folder).mkdir()
        self.log = self.directory / "boot.log"
        self.process = None
        try:
            self.cgroup.mkdir()
            with self.log.open("wb") as log:
                command = ["sh", "-c", ENTER_CGROUP, self.cgroup, *prefix, "sh", "-c", BOOT, "sh", self.directory, root]
                self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
            until("systemd has started", self.has_started, BOOT_S)
        except BaseException:
            self.stop()
            raise

    def has_started(self) -> bool:
        if self.process.poll() is not None:
            pytest.skip(f"systemd does not run here: {self.log.read_text(errors='replace')[-300:]}")
        return self.first() != 0 and self.run("systemctl", "is-active", "--quiet", "basic.target", check=False).returncode == 0

    def first(self) -> int:
        """Process id of the first process outside; 0 before it exists."""
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text().split()
        return int(children[0]) if children else 0

    def run(self, *command: str, check: bool = True) -> subprocess.CompletedProcess:
        """Runs a command in the system."""
        inside = ["nsenter", "--target", str(self.first()), "--mount", "--pid", "--uts", "--ipc", "--net", "--cgroup", *command]
        done = subprocess.run(inside, env=ENVIRONMENT, capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=COMMAND_S, check=False)
        assert not check or done.returncode == 0, f"{' '.join(command)}: {done.stdout}{done.stderr}"
        return done

    def install(self, package: Path, check: bool = True) -> subprocess.CompletedProcess:
        """`apt install` of a package file, in any version. It returns when the node accepts sessions."""
        target = f"/var/tmp/{package.name}"
        shutil.copy(package, self.path(target))
        done = self.run("apt-get", "install", "-y", "-q", "--no-install-recommends", "--reinstall", "--allow-downgrades", target, check=False)
        assert not check or done.returncode == 0, (
            f"{done.stdout}{done.stderr}\n{self.run('journalctl', '--no-pager', '-o', 'cat', '-n', '30').stdout}"
        )
        return done

    def path(self, path: str) -> Path:
        """A file of the system, as this process reaches it."""
        return Path(f"/proc/{self.first()}/root") / path.removeprefix("/")

    def stop(self) -> None:
        """Ends the system at once, with all of its processes."""
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait()
        populated = self.cgroup / "cgroup.events"
        if populated.exists():
            until("the processes of the system have ended", lambda: "populated 0" in populated.read_text())
            for folder, _, _ in os.walk(self.cgroup, topdown=False):
                os.rmdir(folder)
        shutil.rmtree(self.directory)
