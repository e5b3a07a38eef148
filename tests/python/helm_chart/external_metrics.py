"""The way of a metric to Kubernetes' autoscaler: a real Prometheus, and a stand-in for prometheus-adapter that applies the shipped rule."""

import contextlib
import json
import socket
import ssl
import threading
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import requests
import yaml
from harness.certificates import write_certificate
from harness.cluster import answers, until
from harness.node import ROOT, ExternalNode, free_port
from harness.process import Process
from harness.programs import tool

from helm_chart.control_plane import ANSWER_S, ControlPlane

GROUP, VERSION = "external.metrics.k8s.io", "v1beta1"
(RULE,) = yaml.safe_load((ROOT / "deploy/helm/prometheus-adapter.yaml").read_text())["rules"]["external"]


class Prometheus(Process):
    """Scrapes each second, and adds the label `namespace` as its discovery of pods would."""

    def __init__(self, folder: Path, targets: list[str]) -> None:
        self.address = f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"
        job = {"job_name": "starling", "scrape_interval": "1s", "static_configs": [{"targets": targets, "labels": {"namespace": "default"}}]}
        (folder / "prometheus.json").write_text(json.dumps({"scrape_configs": [job]}))
        flags = [f"--config.file={folder}/prometheus.json", f"--storage.tsdb.path={folder}/series", f"--web.listen-address={self.address}"]
        super().__init__([tool("prometheus"), *flags], folder / "prometheus.log")
        self.await_ready("Prometheus is ready", lambda: answers(ExternalNode(f"http://{self.address}"), "/-/ready"), ANSWER_S)

    def query(self, text: str) -> list[str]:
        """Value of each series."""
        response = requests.get(f"http://{self.address}/api/v1/query", {"query": text}, timeout=ANSWER_S)
        assert response.ok, response.text
        return [each["value"][1] for each in response.json()["data"]["result"]]


class Adapter(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        url = urlsplit(self.path)
        match url.path.removeprefix(f"/apis/{GROUP}/{VERSION}").split("/"):
            case [""]:
                body = {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": f"{GROUP}/{VERSION}", "resources": []}
            case ["", "namespaces", namespace, name] if RULE["seriesQuery"].startswith(f"{name}{{"):
                labels = dict(each.split("=") for each in parse_qs(url.query)["labelSelector"][0].split(","))
                matchers = ",".join(f'{label}="{value}"' for label, value in {**labels, "namespace": namespace, **self.server.labels}.items())
                values = self.server.prometheus.query(RULE["metricsQuery"].replace("<<.Series>>", name).replace("<<.LabelMatchers>>", matchers))
                now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
                items = [{"metricName": name, "metricLabels": {}, "timestamp": now, "value": value} for value in values]
                body = {"kind": "ExternalMetricValueList", "apiVersion": f"{GROUP}/{VERSION}", "metadata": {}, "items": items}
            case _:
                self.send_error(404)
                return
        data = json.dumps(body).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_) -> None:
        pass


@contextlib.contextmanager
def adapter(kubernetes: ControlPlane, prometheus: Prometheus, folder: Path):
    """Serves the API of external metrics. The server's `labels` are added to each query."""
    (folder / "adapter").mkdir()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*write_certificate(folder / "adapter"))
    with ThreadingHTTPServer(("127.0.0.1", 0), Adapter) as server:
        server.socket, server.prometheus, server.labels = context.wrap_socket(server.socket, server_side=True), prometheus, {}
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            service = {"metadata": {"name": "adapter"}, "spec": {"type": "ExternalName", "externalName": "localhost"}}
            kubernetes.request("POST", "/api/v1/namespaces/default/services", service)
            target = {"namespace": "default", "name": "adapter", "port": server.server_port}
            api = {"group": GROUP, "version": VERSION, "service": target, "insecureSkipTLSVerify": True}
            api = {"metadata": {"name": f"{VERSION}.{GROUP}"}, "spec": {**api, "groupPriorityMinimum": 100, "versionPriority": 100}}
            kubernetes.request("POST", "/apis/apiregistration.k8s.io/v1/apiservices", api)
            until("the API server reaches the adapter", lambda: kubernetes.send("GET", f"/apis/{GROUP}/{VERSION}").ok, ANSWER_S)
            yield server
        finally:
            server.shutdown()
