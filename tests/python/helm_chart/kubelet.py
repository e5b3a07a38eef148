"""Runs the chart's containers as processes, with a loopback address in place of the pod's, and folders in place of its volumes."""

import os
import socket
from pathlib import Path

from harness.cluster import answers
from harness.node import BINARY, ExternalNode, cluster_key, free_port
from harness.process import Process

from helm_chart.control_plane import ControlPlane

VOLUMES = {"/etc/starling": "configuration", "/run/secrets/starling": "keys"}


def mount_volumes(folder: Path, pod: dict, config_map: dict) -> None:
    """Writes the configuration and the keys, for the specification of a pod."""
    for name in VOLUMES.values():
        (folder / name).mkdir()
    (folder / "configuration/node.yaml").write_text(config_map["data"]["node.yaml"])
    (folder / "keys/api.keys").write_text("devkey: secret\n")
    (folder / "keys/cluster.key").write_text(cluster_key())
    for file in (folder / "keys").iterdir():
        file.chmod(next(each["secret"]["defaultMode"] for each in pod["volumes"] if "secret" in each))


def start_container(folder: Path, pod: str, container: dict, address: str) -> Process:
    """Starts the node of a pod of the release `demo`. Its seed is the pod at 127.0.0.1."""
    places = {
        "$(POD_NAME)": pod,
        "demo-starling-nodes.default.svc": "127.0.0.1",
        "/var/lib/starling": str(folder / pod),
        **{path: str(folder / name) for path, name in VOLUMES.items()},
    }
    entry_point = ["starling", f"--udp-port={free_port(socket.SOCK_DGRAM)}", "--set=rtc.tcp_port=0"]
    command = [*container.get("command", entry_point), *container["args"]]
    for before, after in places.items():
        command = [word.replace(before, after) for word in command]
    local = [f"--set={each}" for each in (f"bind_addresses=[{address}]", f"cluster.bind={address}", "rtc.ips.includes=[127.0.0.1/32]")]
    if not (folder / "starling").exists():
        (folder / "starling").symlink_to(Path(BINARY).absolute())
    # As on a machine without the label of a zone.
    environment = {**os.environ, "POD_NAME": pod, "STARLING_ZONE": "", "PATH": f"{folder}:{os.environ['PATH']}"}
    return Process([*command, *local], folder / f"{pod}.log", env=environment)


class Kubelet:
    """Starts and stops the pods of a control plane, whenever `sync` is called."""

    def __init__(self, kubernetes: ControlPlane, folder: Path) -> None:
        self.kubernetes, self.folder = kubernetes, folder
        self.addresses = {"demo-starling-0": "127.0.0.1"}
        self.processes: dict[str, Process] = {}
        self.ready: dict[str, ExternalNode] = {}

    def sync(self) -> None:
        for name, pod in self.kubernetes.items("pods").items():
            (container,) = pod["spec"]["containers"]
            address = self.addresses.setdefault(name, f"127.0.0.{len(self.addresses) + 1}")
            process = self.processes.get(name)
            if "deletionTimestamp" in pod["metadata"]:
                process.ask_to_stop()
                if not process.alive:
                    assert process.stop() == 0, process.tail()
                    del self.processes[name]
                    self.ready.pop(name, None)
                    self.kubernetes.end_pod(name)
            elif process is None:
                if not (self.folder / "keys").exists():
                    mount_volumes(self.folder, pod["spec"], self.kubernetes.items("configmaps")["demo-starling"])
                self.kubernetes.run_pod(name, is_ready=False)
                self.processes[name] = start_container(self.folder, name, container, address)
            elif name not in self.ready:
                assert process.alive, process.tail()
                node = ExternalNode(f"http://{address}:{container['ports'][0]['containerPort']}")
                if answers(node, container["readinessProbe"]["httpGet"]["path"]):
                    self.kubernetes.run_pod(name)
                    self.ready[name] = node

    def close(self) -> None:
        for process in self.processes.values():
            process.kill()
