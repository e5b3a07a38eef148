"""The Helm chart in Kubernetes' own control plane: installation, upgrades from the released chart, and scaling."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from harness.cluster import until
from harness.programs import conda_program
from harness.released import first_packages

from helm_chart.control_plane import ANSWER_S, ControlPlane, control_plane
from helm_chart.test_chart import CHART, HPA, KEDA, helm

pytestmark = pytest.mark.release(part="helm")

NAME = "starling"
PODS = [f"{NAME}-{number}" for number in range(3)]
NODE_PORTS = "--set=media.hostNetwork=false"
KEDA_MODULE = "github.com/kedacore/keda/v2@v2.17.2"


@pytest.fixture
def kubernetes(tmp_path, monkeypatch):
    with control_plane(tmp_path) as running:
        monkeypatch.setenv("KUBECONFIG", str(running.kubeconfig))
        yield running


def install(kubernetes: ControlPlane, chart: Path, *flags: str) -> None:
    helm("install", NAME, chart, *flags)
    for pod in PODS:
        kubernetes.run_pod(pod)


def stateful_set(kubernetes: ControlPlane) -> dict:
    """The StatefulSet, once its controller has acted on the last change."""

    def current() -> dict | None:
        found = kubernetes.items("statefulsets", "apis/apps/v1")[NAME]
        return found if found["status"].get("observedGeneration") == found["metadata"]["generation"] else None

    return until("the controller has seen the StatefulSet", current, ANSWER_S)


def pod_ids(kubernetes: ControlPlane) -> dict[str, str]:
    return {name: pod["metadata"]["uid"] for name, pod in kubernetes.items("pods").items()}


def media_pods(kubernetes: ControlPlane) -> set[str]:
    """Pods to which a media Service sends packets."""
    services = {name for name in kubernetes.items("services") if "-media-" in name}
    slices = kubernetes.items("endpointslices", "apis/discovery.k8s.io/v1").values()
    endpoints = [each for part in slices if part["metadata"]["labels"]["kubernetes.io/service-name"] in services for each in part["endpoints"] or []]
    return {each["targetRef"]["name"] for each in endpoints if each["conditions"]["ready"]}


def follow_update(kubernetes: ControlPlane) -> None:
    """Restarts the pods, each of which has to stop only after the previous one is ready."""
    for pod in reversed(PODS):
        assert until("a pod drains", kubernetes.draining, ANSWER_S) == {pod}
        kubernetes.end_pod(pod)
        kubernetes.run_pod(pod, is_ready=False)
        until("the controller has seen the pod", lambda: stateful_set(kubernetes)["status"]["replicas"] == len(PODS), ANSWER_S)
        assert kubernetes.draining() == set()
        kubernetes.run_pod(pod)


def test_pod_is_replaced_while_the_first_one_is_not_ready(kubernetes):
    install(kubernetes, CHART, "--set=serviceAccount.create=true,serviceAccount.annotations.role=recordings")
    assert {pod["spec"]["serviceAccountName"] for pod in kubernetes.items("pods").values()} == {NAME}
    assert kubernetes.items("serviceaccounts")[NAME]["metadata"]["annotations"]["role"] == "recordings"
    before = pod_ids(kubernetes)[PODS[2]]
    kubernetes.run_pod(PODS[0], is_ready=False)
    kubernetes.end_pod(PODS[2])
    until("the pod is replaced", lambda: pod_ids(kubernetes).get(PODS[2], before) != before, ANSWER_S)


def test_update_restarts_one_pod_at_a_time(kubernetes):
    install(kubernetes, CHART)
    helm("upgrade", NAME, CHART, "--set=image.tag=next")
    follow_update(kubernetes)


def test_released_installation_is_upgraded_and_changes_its_policy_without_a_restart(kubernetes, tmp_path):
    install(kubernetes, first_packages(tmp_path) / "helm/starling", NODE_PORTS)
    for flag in ("--reuse-values", NODE_PORTS):
        assert "--cascade=orphan" in helm("upgrade", NAME, CHART, flag)
        assert stateful_set(kubernetes)["spec"]["podManagementPolicy"] == "OrderedReady"
    follow_update(kubernetes)
    before = pod_ids(kubernetes)
    with pytest.raises(AssertionError, match=r"cannot change from OrderedReady to Parallel.*--cascade=orphan"):
        helm("upgrade", NAME, CHART, NODE_PORTS, "--set=podManagementPolicy=Parallel")

    kubectl = conda_program("kubectl")
    for policy, is_accepted in (("", False), ("OrderedReady", True)):
        manifests = helm("template", NAME, CHART, NODE_PORTS, f"--set=podManagementPolicy={policy}")
        done = subprocess.run([kubectl, "apply", "--dry-run=server", "-f", "-"], input=manifests, capture_output=True, text=True, check=False)
        assert (done.returncode == 0) == is_accepted, done.stderr

    subprocess.run([kubectl, "delete", "statefulset", NAME, "--cascade=orphan"], check=True, timeout=2 * ANSWER_S)
    assert "--cascade=orphan" not in helm("upgrade", NAME, CHART, "--reuse-values")
    assert stateful_set(kubernetes)["spec"]["podManagementPolicy"] == "Parallel"
    until("the pods are adopted", lambda: stateful_set(kubernetes)["status"].get("updatedReplicas") == len(PODS), ANSWER_S)
    assert (pod_ids(kubernetes), kubernetes.draining()) == (before, set())


@pytest.mark.parametrize(("change", "stopping", "left"), [("replicas=1", PODS[1:], 1), ("media.hostNetwork=true", PODS[2:], 2)])
def test_pods_keep_their_media_service_while_they_drain(kubernetes, change, stopping, left):
    install(kubernetes, CHART, NODE_PORTS)
    until("media reach all pods", lambda: media_pods(kubernetes) == set(PODS), ANSWER_S)
    for _ in range(2):
        helm("upgrade", NAME, CHART, "--reuse-values", f"--set={change}")
        until("pods drain", kubernetes.draining, ANSWER_S)
        assert media_pods(kubernetes) == set(PODS)
    until("all surplus pods drain at once", lambda: kubernetes.draining() == set(stopping), ANSWER_S)
    for pod in stopping:
        kubernetes.end_pod(pod)
    helm("upgrade", NAME, CHART, "--reuse-values")
    assert {name for name in kubernetes.items("services") if "-media-" in name} == {f"{NAME}-media-{number}" for number in range(left)}


def resize(kubernetes: ControlPlane, replicas: int) -> None:
    """Changes the size as an autoscaler does."""
    kubernetes.request("PATCH", f"/apis/apps/v1/namespaces/default/statefulsets/{NAME}/scale", {"spec": {"replicas": replicas}})


def test_released_installation_keeps_its_stateful_set_and_size_under_an_autoscaler(kubernetes, tmp_path):
    install(kubernetes, first_packages(tmp_path) / "helm/starling", "--set=replicas=4")
    before = stateful_set(kubernetes)["metadata"]["uid"]
    for size in (4, 5):
        helm("upgrade", NAME, CHART, "--reuse-values", *HPA)
        found = stateful_set(kubernetes)
        assert (found["metadata"]["uid"], found["spec"]["replicas"]) == (before, size)
        resize(kubernetes, 5)
    assert kubernetes.items("statefulsets", "apis/apps/v1")[f"{NAME}-recorders"]["spec"]["podManagementPolicy"] == "Parallel"


def test_upgrade_and_rollback_keep_the_size_that_the_autoscaler_chose(kubernetes):
    install(kubernetes, CHART, *HPA)
    helm("upgrade", NAME, CHART, *HPA, "--set=image.tag=next")
    resize(kubernetes, 5)
    for words in (("upgrade", NAME, CHART, *HPA, "--set=image.tag=broken"), ("rollback", NAME)):
        helm(*words)
        assert stateful_set(kubernetes)["spec"]["replicas"] == 5


def keda_definition() -> dict:
    """KEDA's definition of a ScaledObject, from its Go module."""
    if not shutil.which("go"):
        pytest.skip("needs KEDA's module, which Go builds")
    done = subprocess.run(["go", "mod", "download", "-json", KEDA_MODULE], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return yaml.safe_load((Path(json.loads(done.stdout)["Dir"]) / "config/crd/bases/keda.sh_scaledobjects.yaml").read_text())


def test_keda_definition_accepts_every_field_of_the_scaled_objects(kubernetes):
    kubernetes.request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", keda_definition())
    path = "/apis/keda.sh/v1alpha1/namespaces/default/scaledobjects"
    until("the definition is established", lambda: kubernetes.send("GET", path).ok, ANSWER_S)
    manifests = helm("template", NAME, CHART, *KEDA, "--set=autoscaler.keda.authModes=bearer,autoscaler.keda.authenticationRef.name=token")
    first, second = (each for each in yaml.safe_load_all(manifests) if each["kind"] == "ScaledObject")
    for scaled in (first, second):
        kubernetes.request("POST", f"{path}?fieldValidation=Strict", scaled)
    assert "unknown field" in kubernetes.send("POST", f"{path}?fieldValidation=Strict", {**first, "spec": {**first["spec"], "min": 1}}).text
