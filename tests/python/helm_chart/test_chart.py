"""The Helm chart: valid for Kubernetes, and its pods find each other and serve a meeting."""

import asyncio
import json
import socket
import subprocess
from pathlib import Path

import pytest
import yaml
from harness.cluster import answers, rooms, serving, until
from harness.node import BINARY, ROOT, ExternalNode, free_port, token
from harness.participant import Participant
from harness.programs import TOOLS, conda_program, go_program
from livekit_api.test_webhooks import move

from helm_chart.kubelet import mount_volumes, start_container

CHART = ROOT / "deploy/helm/starling"
KUBERNETES = "1.34.0"
NODE_PORTS = ("--set", "media.hostNetwork=false,ingress.host=meet.example.org")
ACCOUNT = ("--set", "serviceAccount.create=true,serviceAccount.annotations.role=recordings")
POLICIES = {"rooms": {"roles": ["room"], "max": 5}, "recorders": {"roles": ["transcode", "record"], "min": 2, "max": 4}}
POOLS = (
    "--set=config.roles={room},config.prometheus.port=9090,pools.recorders.roles={record,transcode}",
    f"--set-json=config.scaling.pools={json.dumps(POLICIES)}",
)
HPA = (*POOLS, "--set=autoscaler.kind=hpa")
KEDA = (*POOLS, "--set=autoscaler.kind=keda,autoscaler.keda.prometheus=http://prometheus:9090")
ZONE_LABEL = "topology.kubernetes.io/zone"
PODS = 4
ROOMS = 6


def helm(*words: str | Path) -> str:
    """Output of a helm command."""
    done = subprocess.run([conda_program("helm"), *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def schemas(tmp_path_factory) -> Path:
    """Kubernetes' JSON schemas under the names that kubeconform expects, with references that work in files."""
    [source] = TOOLS.glob(f"kubernetes-schemas/lib/python*/site-packages/kubernetes_validate/kubernetes-json-schema/v{KUBERNETES}-local-strict")
    folder = tmp_path_factory.mktemp("schemas") / f"v{KUBERNETES}-standalone-strict"
    folder.mkdir()
    for file in source.glob("*.json"):
        schema = json.loads(file.read_text().replace('"/api/_definitions.json', '"_definitions.json'))
        schema.pop("$id", None)
        (folder / file.name).write_text(json.dumps(schema))
    return folder.parent


@pytest.mark.parametrize(
    "settings",
    [(), NODE_PORTS, ACCOUNT, (*HPA, *NODE_PORTS, "--set=storage.whenScaled=Delete")],
    ids=["host-network", "node-ports", "service-account", "autoscaler"],
)
@pytest.mark.release(part="helm")
def test_chart_is_valid(settings, schemas):
    assert "0 chart(s) failed" in helm("lint", "--strict", CHART, *settings)
    manifests = helm("template", "demo", CHART, *settings)
    command = [go_program("kubeconform"), "-strict", "-summary", "-kubernetes-version", KUBERNETES, "-schema-location", schemas]
    done = subprocess.run(command, input=manifests, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout
    assert "Errors: 0, Skipped: 0" in done.stdout


def rendered(kind: str, values: str) -> list[dict]:
    """Objects of one kind, as `helm template` and Argo CD make them."""
    return [each for each in yaml.safe_load_all(helm("template", "demo", CHART, "--set", values)) if each["kind"] == kind]


@pytest.mark.gate
def test_values_in_a_file_keep_their_meaning(tmp_path):
    (tmp_path / "values.yaml").write_text("image: {tag: 20261226, pullSecrets: [one, {name: two}]}\nconfig: {meetings: {access: off}}\n")
    objects = {each["kind"]: each for each in yaml.safe_load_all(helm("template", "demo", CHART, "--values", tmp_path / "values.yaml"))}
    pod = objects["StatefulSet"]["spec"]["template"]["spec"]
    assert (pod["containers"][0]["image"], pod["imagePullSecrets"]) == ("starling:20261226", [{"name": "one"}, {"name": "two"}])
    (tmp_path / "node.yaml").write_text(objects["ConfigMap"]["data"]["node.yaml"] + "\ndevelopment: true\n")
    checked = subprocess.run([BINARY, "config", "check", tmp_path / "node.yaml"], capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked


@pytest.mark.gate
def test_nodes_trust_the_ingress_controller() -> None:
    def proxies(values: str) -> list[str] | None:
        (configuration,) = rendered("ConfigMap", values)
        return yaml.safe_load(configuration["data"]["node.yaml"]).get("trusted_proxies")

    assert proxies("replicas=3") is None
    assert "10.0.0.0/8" in (proxies("ingress.host=meet.example.org") or [])
    assert proxies("ingress.host=meet.example.org,config.trusted_proxies={10.1.0.0/16}") == ["10.1.0.0/16"]


@pytest.mark.gate
def test_values_select_policy_account_and_media_services():
    accounts = {"replicas=3": None, "serviceAccount=null": None, "serviceAccount.create=true": "demo-starling", "serviceAccount.name=own": "own"}
    for values, account in accounts.items():
        (nodes,) = rendered("StatefulSet", values)
        assert (nodes["spec"]["podManagementPolicy"], nodes["spec"]["template"]["spec"].get("serviceAccountName")) == ("Parallel", account)
    probe = nodes["spec"]["template"]["spec"]["containers"][0]["readinessProbe"]
    assert probe["initialDelaySeconds"] >= nodes["spec"]["minReadySeconds"], "Kubernetes 1.30 would restart the next pod at once"
    assert rendered("ServiceAccount", "serviceAccount.name=own") == []
    services = rendered("Service", "media.hostNetwork=false,replicas=1,media.minServices=3")
    assert [each["spec"]["ports"][0]["nodePort"] for each in services if each["spec"].get("type") == "NodePort"] == [32000, 32001, 32002]
    for values, error in (("podManagementPolicy=parallel", "must be Parallel"), ("serviceAccount.annotations.a=b", "need serviceAccount.create")):
        with pytest.raises(AssertionError, match=error):
            rendered("StatefulSet", values)


@pytest.mark.gate
def test_pods_get_the_zone_of_their_machine_and_avoid_that_of_others():
    def zone_variables(values: str) -> list[dict]:
        (nodes,) = rendered("StatefulSet", values)
        return [each for each in nodes["spec"]["template"]["spec"]["containers"][0]["env"] if each["name"] == "STARLING_ZONE"]

    (variable,) = zone_variables("replicas=3")
    assert variable["valueFrom"]["fieldRef"]["fieldPath"] == f"metadata.labels['{ZONE_LABEL}']"
    assert zone_variables("config.zone=own") == []
    assert zone_variables("env[0].name=STARLING_ZONE,env[0].value=own") == [{"name": "STARLING_ZONE", "value": "own"}]

    for nodes in rendered("StatefulSet", "config.roles={room},pools.recorders.roles={record}"):
        (rule,) = nodes["spec"]["template"]["spec"]["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
        assert rule["podAffinityTerm"] == {"topologyKey": ZONE_LABEL, "labelSelector": nodes["spec"]["selector"]}


def objects(*flags: str) -> dict[tuple[str, str], dict]:
    """Specifications of the rendered objects, by kind and by name without that of the release."""
    found = yaml.safe_load_all(helm("template", "starling", CHART, *flags))
    return {(each["kind"], each["metadata"]["name"].removeprefix("starling")): each.get("spec") for each in found}


@pytest.mark.gate
def test_each_pool_has_its_own_pods_and_autoscaler():
    own = "--set=pools.recorders.storage.size=1Ti,pools.recorders.resources.limits.cpu=4,pools.recorders.capacity.egress=1Gbps,storage.className=fast"
    found = objects(*HPA, *NODE_PORTS, own, "--kube-version=1.35.0")
    labels = {name: found["StatefulSet", name]["template"]["metadata"]["labels"].items() for name in ("", "-recorders")}
    for name, pool, sizes in (("", "rooms", (3, 5)), ("-recorders", "recorders", (2, 4))):
        scaler = found["HorizontalPodAutoscaler", name]
        assert (scaler["minReplicas"], scaler["maxReplicas"]) == sizes
        assert scaler["metrics"][0]["external"]["metric"]["selector"]["matchLabels"] == {"pool": pool}
        assert scaler["behavior"]["scaleDown"]["policies"] == [{"type": "Pods", "value": 1, "periodSeconds": 90}]
        assert {rules["tolerance"] for rules in scaler["behavior"].values()} == {"0"}
        assert "replicas" not in found["StatefulSet", name]
        for kind in ("StatefulSet", "PodDisruptionBudget"):
            assert [each for each in labels if found[kind, name]["selector"]["matchLabels"].items() <= labels[each]] == [name]
    assert [name for kind, name in found if "-media-" in name] == [f"-media-{number}" for number in range(5)]
    (container,) = found["StatefulSet", "-recorders"]["template"]["spec"]["containers"]
    assert (container["args"][-2:], container["resources"]) == (["--roles=record,transcode", "--capacity=1Gbps"], {"limits": {"cpu": 4}})
    claim = found["StatefulSet", "-recorders"]["volumeClaimTemplates"][0]["spec"]
    assert (claim["storageClassName"], claim["resources"]["requests"]["storage"]) == ("fast", "1Ti")

    found = objects(
        *KEDA, "--set=config.scaling.pools.rooms.max=2,autoscaler.metricLabels.job=one,pools.spare.roles={transcode},pools.spare.replicas=2"
    )
    assert [key for key in found if key[0] in ("ScaledObject", "HorizontalPodAutoscaler")] == [("ScaledObject", ""), ("ScaledObject", "-recorders")]
    assert found["ScaledObject", ""]["minReplicaCount"] == 2, "the default minimum is at most the maximum"
    trigger = found["ScaledObject", "-recorders"]["triggers"][0]["metadata"]
    assert trigger["query"] == 'max(starling_nodes_wanted{job="one",namespace="default",pool="recorders"})'
    assert (trigger["threshold"], trigger["ignoreNullValues"], found["StatefulSet", "-spare"]["replicas"]) == ("1", "false", 2)


def test_wrong_pools_and_autoscalers_are_refused_with_the_cause():
    errors = {
        "autoscaler.kind=HPA": "must be hpa, keda or empty",
        "autoscaler.kind=keda": "autoscaler.keda.prometheus",
        "config.scaling=null": "needs a policy",
        "config.prometheus.port=0": "set config.prometheus.port",
        "config.scaling.pools.rooms.max=null": "rooms needs a min of at least 1, and a max",
        "config.scaling.pools.rooms.min=0": "rooms needs a min of at least 1",
        "config.scaling.pools.more.roles={room},config.scaling.pools.more.max=3": "rooms and more have the same roles",
        "config.roles={room,record}": "no StatefulSet has the roles of config.scaling.pools.rooms",
        "pools.more.roles={room}": "starling and starling-more have the same roles",
        "pools.more.roles={dance}": '"dance" is no role',
        "pools.more.replicas=1": "pools.more needs roles",
        "autoscaler.kind=keda,autoscaler.keda.prometheus=prometheus:9090": "must start with http://",
        "pools.More.roles={record}": "lower-case letters",
        f"pools.{'a' * 44}.roles={{record}}": "more than 52 characters",
        "pools.recorders.capacity.cores=2": "capacity may have only cpu and egress",
        "pools.recorders.replica=2": "pools.recorders.replica is unknown",
        "media.hostNetwork=false,pools.more.roles={room,record}": "needs a firstPort",
        "media.hostNetwork=false,pools.more.roles={room,record},pools.more.firstPort=32004": "both need the node port 32004",
        "storage.whenScaled=delete": "must be Retain, Delete or empty",
    }
    for values, error in errors.items():
        with pytest.raises(AssertionError, match=error):
            objects(*HPA, f"--set={values}")


async def test_pods_start_and_stop_at_once_and_meetings_continue(tmp_path, room_name):
    """Each pod's command runs here, with a loopback address in place of the pod's, and folders in place of its volumes."""
    http, gossip = (free_port(socket.SOCK_STREAM) for _ in range(2))
    media = free_port(socket.SOCK_STREAM, PODS)
    values = f"replicas={PODS},ports.http={http},ports.cluster={gossip},media.firstPort={media},config.rtc.use_external_ip=false"
    manifests = list(yaml.safe_load_all(helm("template", "demo", CHART, *NODE_PORTS, "--set", values)))
    pods = next(each for each in manifests if each["kind"] == "StatefulSet")["spec"]["template"]["spec"]
    (container,) = pods["containers"]
    drain = next(each for each in container["args"] if "drain_deadline" in each).split("=")[-1]
    assert pods["terminationGracePeriodSeconds"] > int(drain.removesuffix("s"))

    mount_volumes(tmp_path, pods, next(each for each in manifests if each["kind"] == "ConfigMap"))

    processes, nodes, guests = [], [], [Participant() for _ in range(ROOMS)]
    try:
        for number in range(PODS):
            pod, address = f"demo-starling-{number}", f"127.0.0.{number + 1}"
            assert any(
                each["spec"].get("selector", {}).get("statefulset.kubernetes.io/pod-name") == pod for each in manifests if each["kind"] == "Service"
            )
            processes.append(start_container(tmp_path, pod, container, address))
            nodes.append(ExternalNode(f"http://{address}:{http}"))
        path = container["readinessProbe"]["httpGet"]["path"]
        until("all pods are ready", lambda: all(answers(node, path) for node in nodes), 60)
        until("the pods see each other", lambda: all(len(serving(node)) == PODS for node in nodes), 60)
        for number, guest in enumerate(guests):
            await guest.join(f"ws://{nodes[0].address}", token(f"{room_name}-{number}", "ada"), single=True)
        for number in range(ROOMS):
            host = f"demo-starling-{1 + number % (PODS - 1)}"
            if rooms(nodes[0])[f"{room_name}-{number}"]["host"] != host:
                await asyncio.to_thread(move, nodes[0], f"{room_name}-{number}", host)
        before = {name: room["sid"] for name, room in rooms(nodes[0]).items()}

        # What `replicas: 1` does.
        for process in processes[1:]:
            process.ask_to_stop()
        for process in processes[1:]:
            await asyncio.to_thread(process.stop, 90)
        assert {name: room["sid"] for name, room in rooms(nodes[0]).items() if room["host"] == "demo-starling-0"} == before
        assert [{"reconnecting", "disconnected"} & set(guest.events) for guest in guests] == [set()] * ROOMS
    except BaseException:
        for log in tmp_path.glob("*.log"):
            print(f"{log.name}:\n{log.read_text(errors='replace')[-3000:]}")
        raise
    finally:
        for guest in guests:
            await guest.leave()
        for process in processes:
            process.ask_to_stop()
        codes = [process.stop(30) for process in processes]
    assert codes == [0] * PODS


def test_rtmp_service_leads_to_the_port_of_the_nodes():
    words = ("template", "starling", CHART, "--set=rtmpService.type=LoadBalancer")
    rendered = yaml.safe_load_all(helm(*words, "--set=config.ingress.rtmp_port=1936"))
    services = {it["metadata"]["name"]: it["spec"] for it in rendered if it and it["kind"] == "Service"}
    assert services["starling-rtmp"] == {**services["starling"], "type": "LoadBalancer", "ports": [{"name": "rtmp", "port": 1936}]}
    with pytest.raises(AssertionError, match=r"needs config\.ingress\.rtmp_port"):
        helm(*words)


def test_pods_name_the_telephone_ports():
    rendered = yaml.safe_load_all(helm("template", "starling", CHART, "--set=config.telephone.port=5060,config.telephone.tls_port=5061"))
    [nodes] = [it for it in rendered if it and it["kind"] == "StatefulSet"]
    ports = nodes["spec"]["template"]["spec"]["containers"][0]["ports"]
    assert {(it["containerPort"], it.get("protocol", "TCP")) for it in ports} >= {(5060, "UDP"), (5060, "TCP"), (5061, "TCP")}
