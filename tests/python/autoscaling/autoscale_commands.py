"""Calls of the shipped commands of `starling autoscale`, and the first boot of the machines that they start."""

import json
import subprocess
import time

from harness.node import KEY, ROOT, SECRET, cluster_key
from installation.debian_system import DebianSystem

COMMANDS = ROOT / "deploy/autoscale"
ROLES = "room,record,transcode"
COMMAND_S = 200
POLL_S = 1
# The system reaches no mirror, and has the other packages already.
APT_GET = """#!/bin/sh
for word; do
  case $word in *.deb) exec dpkg --force-unsafe-io -i "$word" ;; esac
done
"""


class Command:
    """One of the commands, with nothing but these variables in its environment."""

    def __init__(self, name: str, environment: dict[str, str]) -> None:
        self.path, self.environment = COMMANDS / name, {"STARLING_POOL": "rooms", "STARLING_ROLES": ROLES, **environment}

    def call(self, *words: str | int, **variables: str) -> subprocess.CompletedProcess:
        environment = {**self.environment, **variables}
        return subprocess.run([self.path, *map(str, words)], env=environment, capture_output=True, text=True, timeout=COMMAND_S, check=False)

    def __call__(self, *words: str | int, **variables: str) -> None:
        done = self.call(*words, **variables)
        assert (done.returncode, done.stderr) == (0, "")

    def error(self, *words: str | int, **variables: str) -> str:
        """Message of a call that has to fail."""
        done = self.call(*words, **variables)
        assert done.returncode != 0, f"{words} succeeded"
        return done.stderr


def first_boot(system: DebianSystem, user_data: str, instance: str = "", **variables: str) -> None:
    """Runs user data as cloud-init does. The script and all services get the variables."""
    for path, text in (
        ("/usr/local/sbin/apt-get", APT_GET),
        ("/usr/local/sbin/poweroff", "#!/bin/sh\ntouch /var/tmp/is-off\n"),
        ("/var/tmp/user-data", user_data),
        ("/var/lib/cloud/data/instance-id", f"{instance}\n"),
    ):
        system.path(path).parent.mkdir(parents=True, exist_ok=True)
        system.path(path).write_text(text)
        system.path(path).chmod(0o755)
    assignments = [f"{name}={value}" for name, value in variables.items()]
    if assignments:
        system.run("systemctl", "set-environment", *assignments)
    system.run("env", "-i", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", *assignments, "/var/tmp/user-data")


def yaml_with_keys(settings: dict) -> str:
    """A node's configuration: these settings, the API key of the tests, and a new cluster key."""
    key = next(line for line in cluster_key().splitlines() if not line.startswith("#"))
    return json.dumps({**settings, "keys": {KEY: SECRET}, "cluster": {**settings.get("cluster", {}), "key": key}})


def listed(system: DebianSystem, *flags: str) -> list[dict]:
    """Members as `starling node list` in the system lists them; none while no node answers."""
    done = system.run("/usr/bin/starling", "node", "list", "--json", *flags, check=False)
    return json.loads(done.stdout)["members"] if done.returncode == 0 else []


def members(system: DebianSystem, *flags: str) -> dict[str, dict]:
    """Serving members by id."""
    return {each["node_id"]: each for each in listed(system, *flags) if each["state"] == "serving" and each["ready"]}


def states(system: DebianSystem) -> dict[str, str]:
    return {each["node_id"]: each["state"] for each in listed(system)}


def await_unit(system: DebianSystem, unit: str, what: str, probe):
    """Polls slowly, because each probe starts a program. A failure shows the log of the unit."""
    end = time.monotonic() + COMMAND_S
    while not (answer := probe()):
        assert time.monotonic() < end, f"not within {COMMAND_S} s: {what}\n{system.run('journalctl', '-o', 'cat', '-n', '40', '-u', unit).stdout}"
        time.sleep(POLL_S)
    return answer
