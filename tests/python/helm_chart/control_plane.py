"""Kubernetes' own API server, etcd and controllers on loopback. Nothing runs the pods: tests report their state as a kubelet would."""

import contextlib
import json
import socket
import subprocess
from pathlib import Path

import requests
from harness.certificates import write_certificate
from harness.cluster import until
from harness.node import free_port
from harness.programs import conda_program

START_S = 120
ANSWER_S = 30
TOKEN = "token-of-the-test"
MACHINE = "machine"
CONTROLLERS = "statefulset,garbagecollector,endpointslice,serviceaccount,horizontalpodautoscaling"
PODS = "/api/v1/namespaces/default/pods"


class ControlPlane:
    """A cluster with one machine. `kubeconfig` is the file for helm."""

    def __init__(self, folder: Path, running: contextlib.ExitStack) -> None:
        self.folder, self.running, self.processes = folder, running, {}
        store, peers = (f"http://127.0.0.1:{free_port(socket.SOCK_STREAM)}" for _ in range(2))
        port = free_port(socket.SOCK_STREAM)
        self.url = f"https://127.0.0.1:{port}"
        self.certificate, key = write_certificate(folder)
        signing_key = folder / "accounts.pem"
        subprocess.run(["openssl", "genrsa", "-out", signing_key, "2048"], check=True, capture_output=True)
        (folder / "tokens.csv").write_text(f"{TOKEN},test,test,system:masters\n")
        self.kubeconfig = folder / "kubeconfig"
        configuration = {
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.certificate)}}],
            "users": [{"name": "test", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        }
        self.kubeconfig.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", "current-context": "test", **configuration}))
        self.kubeconfig.chmod(0o600)

        self.start("etcd", "etcd", f"--data-dir={folder}/etcd", f"--listen-client-urls={store}", f"--advertise-client-urls={store}",
                   f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}")  # fmt: skip
        self.start("kube-apiserver", "kubernetes", f"--etcd-servers={store}", "--bind-address=127.0.0.1", f"--secure-port={port}",
                   "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=198.51.100.0/24",
                   f"--tls-cert-file={self.certificate}", f"--tls-private-key-file={key}", f"--token-auth-file={folder}/tokens.csv",
                   f"--service-account-issuer={self.url}", f"--service-account-key-file={signing_key}",
                   f"--service-account-signing-key-file={signing_key}")  # fmt: skip
        until("the API server is ready", self.is_ready, START_S)
        self.start("kube-controller-manager", "kubernetes", f"--kubeconfig={self.kubeconfig}", f"--controllers={CONTROLLERS}",
                   "--leader-elect=false", "--secure-port=0", "--horizontal-pod-autoscaler-sync-period=1s")  # fmt: skip
        self.request("POST", "/api/v1/nodes", {"metadata": {"name": MACHINE}})
        until("the controllers run", lambda: self.items("serviceaccounts"), START_S)

    def start(self, name: str, package: str, *flags: str) -> None:
        with (self.folder / f"{name}.log").open("wb") as log:
            process = subprocess.Popen([conda_program(name, package), *flags], stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.processes[name] = process
        self.running.callback(process.wait)
        self.running.callback(process.kill)

    def is_ready(self) -> bool:
        for name, process in self.processes.items():
            assert process.poll() is None, (self.folder / f"{name}.log").read_text()[-2000:]
        try:
            return self.send("GET", "/readyz").ok
        except requests.ConnectionError:
            return False

    def send(self, method: str, path: str, body: dict | None = None) -> requests.Response:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
        return requests.request(method, self.url + path, json=body, headers=headers, verify=self.certificate, timeout=ANSWER_S)

    def request(self, method: str, path: str, body: dict | None = None) -> dict:
        response = self.send(method, path, body)
        assert response.ok, response.text
        return response.json()

    def items(self, kind: str, group: str = "api/v1") -> dict[str, dict]:
        """Objects of the default namespace by name."""
        return {each["metadata"]["name"]: each for each in self.request("GET", f"/{group}/namespaces/default/{kind}")["items"]}

    def run_pod(self, name: str, is_ready: bool = True) -> None:
        """Waits until a pod exists, and reports that it runs, and that it has been ready for long or is not ready."""
        pod = until(f"{name} is created", lambda: self.items("pods").get(name), ANSWER_S)
        if not pod["spec"].get("nodeName"):
            self.request("POST", f"{PODS}/{name}/binding", {"metadata": {"name": name}, "target": {"name": MACHINE}})
        address = f"192.0.2.{int(name.rsplit('-', 1)[1]) + 1}"
        ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": "2020-01-01T00:00:00Z"}
        status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}], "conditions": [ready]}
        self.request("PATCH", f"{PODS}/{name}/status", {"status": status})

    def end_pod(self, name: str) -> None:
        """Reports that the containers of a pod have ended."""
        self.request("DELETE", f"{PODS}/{name}", {"gracePeriodSeconds": 0})

    def draining(self) -> set[str]:
        """Pods that have been told to stop."""
        return {name for name, pod in self.items("pods").items() if "deletionTimestamp" in pod["metadata"]}


@contextlib.contextmanager
def control_plane(folder: Path):
    with contextlib.ExitStack() as running:
        yield ControlPlane(folder, running)
