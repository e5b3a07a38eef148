"""Kubernetes' own autoscaler sizes the chart by the metric of real nodes."""

import asyncio
import contextlib
import json
import socket
import time

import pytest
from harness.cluster import serving
from harness.node import free_port
from harness.participant import Participant, participants

from helm_chart.control_plane import control_plane
from helm_chart.external_metrics import Prometheus, adapter
from helm_chart.kubelet import Kubelet
from helm_chart.test_chart import CHART, helm

pytestmark = pytest.mark.release(part="helm")

LEAST, MOST = 2, 4
CHANGE_S = 180
SYNC_S = 0.3
RECORDER = "demo-starling-recorders-0"


def values(metrics_port: int) -> dict:
    """A node is meant to send 300 kbit/s, and CPU counts for nothing."""
    rooms = {"roles": ["room"], "min": LEAST, "max": MOST, "spare": 0, "target_load": 0.05, "quiet_time": "5s"}
    recorders = {"roles": ["record", "transcode"], "max": 2, "quiet_time": "5s"}
    fast = {"stabilizationWindowSeconds": 0, "policies": [{"type": "Pods", "value": 1, "periodSeconds": 5}]}
    return {
        "autoscaler": {"kind": "hpa", "behavior": {"scaleDown": fast}},
        "pools": {"recorders": {"roles": recorders["roles"], "capacity": {"cpu": 64, "egress": "1Gbps"}}},
        "media": {"hostNetwork": False, "firstPort": 31000},
        "ports": {"http": free_port(socket.SOCK_STREAM), "cluster": free_port(socket.SOCK_STREAM)},
        "config": {
            "roles": ["room"],
            "capacity": "64000m,6Mbps",
            "rtc": {"use_external_ip": False},
            "prometheus": {"port": metrics_port},
            "scaling": {"pools": {"rooms": rooms, "recorders": recorders}},
        },
    }


async def send_data(sender: Participant) -> None:
    """Up to 2 Mbit/s, which needs more nodes than the maximum."""
    while True:
        await sender.room.local_participant.publish_data(bytes(12_500), reliable=True)
        await asyncio.sleep(0.05)


async def test_autoscaler_adds_pods_for_a_meeting_and_removes_them_after_it(tmp_path, monkeypatch, room_name):
    port = free_port(socket.SOCK_STREAM)
    (tmp_path / "values.json").write_text(json.dumps(values(port)))
    targets = [f"127.0.0.{number + 1}:{port}" for number in range(MOST + 2)]
    with (
        control_plane(tmp_path) as kubernetes,
        Prometheus(tmp_path, targets) as prometheus,
        adapter(kubernetes, prometheus, tmp_path) as metrics,
        contextlib.closing(Kubelet(kubernetes, tmp_path)) as kubelet,
    ):

        def scaler(name: str = "demo-starling") -> dict:
            return kubernetes.items("horizontalpodautoscalers", "apis/autoscaling/v2")[name].get("status", {})

        def reads_metric(name: str = "demo-starling") -> bool:
            return any(each["type"] == "ScalingActive" and each["status"] == "True" for each in scaler(name).get("conditions") or [])

        def has_pods(count: int) -> bool:
            pods = {RECORDER, *(f"demo-starling-{number}" for number in range(count))}
            return set(kubelet.ready) == set(kubelet.processes) == pods and serving(kubelet.ready["demo-starling-0"]) == pods

        async def run_until(what: str, probe) -> None:
            end = time.monotonic() + CHANGE_S
            while not probe():
                assert time.monotonic() < end, f"not within {CHANGE_S} s: {what}; pods {sorted(kubelet.ready)}; {scaler()}"
                await asyncio.to_thread(kubelet.sync)
                await asyncio.sleep(SYNC_S)

        monkeypatch.setenv("KUBECONFIG", str(kubernetes.kubeconfig))
        flags = ("demo", CHART, f"--values={tmp_path}/values.json")
        helm("install", *flags)
        keda = helm("template", *flags, "--set=autoscaler.kind=keda,autoscaler.keda.prometheus=http://prometheus")
        query = next(json.loads(line.split("query: ")[1]) for line in keda.splitlines() if "query: " in line)
        await run_until("both pools have their minimum", lambda: has_pods(LEAST) and reads_metric() and reads_metric("demo-starling-recorders"))
        assert prometheus.query(query) == [str(LEAST)]

        async with participants(kubelet.ready["demo-starling-0"], room_name, True, "ada", "bob") as (ada, bob):
            ada.spawn(send_data(ada))
            await run_until("the pool has its maximum", lambda: has_pods(MOST))
            assert prometheus.query(query) == [str(MOST)], "KEDA's query has the same answer"
            assert not {"reconnecting", "disconnected"} & {*ada.events, *bob.events}
            metrics.labels = {"missing": "yes"}
            await run_until("the metric is missing", lambda: not reads_metric())

        await run_until("the nodes want fewer pods", lambda: int(prometheus.query(query)[0]) < MOST)
        assert has_pods(MOST) and kubernetes.draining() == set(), "without the metric, the size stays"
        metrics.labels = {}
        await run_until("the pool has its minimum again", lambda: has_pods(LEAST))
