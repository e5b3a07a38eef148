"""The alert rules and the dashboard against the metrics of a node that has just started."""

import json
import re
import subprocess

import pytest
from harness.certificates import DAYS, write_certificate
from harness.cluster import get
from harness.node import Node
from harness.programs import tool

from admin.test_admin import DEPLOY, dashboard_rules

pytestmark = pytest.mark.gate
RATE = re.compile(r"\b(?:increase|i?rate|changes|delta)\((\w+)(?:{(.*?)})?\[")
LABEL = re.compile(r'(\w+)="([^"]*)"')


@pytest.fixture(scope="module")
def series(tmp_path_factory) -> list[tuple[str, dict, float]]:
    """Name, labels and value of each series of a new node with a certificate for two days."""
    certificate, key = write_certificate(tmp_path_factory.mktemp("tls"))
    settings = {"cert_file": certificate, "key_file": key, "port": 0, "redirect_port": 0}
    node = Node(tuple(part for name, value in settings.items() for part in ("--set", f"tls.{name}={value}")))
    try:
        lines = re.findall(r"^(\w+)(?:{(.*)})? (\S+)$", get(node, "/metrics")[1], re.MULTILINE)
    finally:
        node.stop()
    return [(name, dict(LABEL.findall(labels)), float(value)) for name, labels, value in lines]


def selected(series: list, name: str, selector: str) -> list:
    return [each for each in series if each[0] == name and dict(LABEL.findall(selector)).items() <= each[1].items()]


def firing(tmp_path, inputs: list[tuple[str, dict, str]], alert: str, checks: dict[str, int]) -> None:
    """Has promtool check how many alerts of this name fire at each time, for series with one value each minute."""
    texts = [(",".join(f'{label}="{value}"' for label, value in labels.items()), name, values) for name, labels, values in inputs]
    query = f'count(ALERTS{{alertname="{alert}", alertstate="firing"}}) or vector(0)'
    test = {
        "interval": "1m",
        "input_series": [{"series": f"{name}{{{labels}}}", "values": values} for labels, name, values in texts],
        "promql_expr_test": [{"expr": query, "eval_time": at, "exp_samples": [{"labels": "{}", "value": count}]} for at, count in checks.items()],
    }
    file = tmp_path / "test.yml"
    file.write_text(json.dumps({"rule_files": [str(DEPLOY / "alerts.yml")], "tests": [test]}))
    done = subprocess.run([tool("promtool"), "test", "rules", file], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_every_rate_has_its_series_before_the_first_event(series):
    queries = [(DEPLOY / "alerts.yml").read_text(), *(rule["expr"] for rule in dashboard_rules()["groups"][0]["rules"])]
    rates = RATE.findall("\n".join(queries))
    assert len(rates) > 15
    assert sorted({rate for rate in rates if not selected(series, *rate)}) == []
    assert {labels["kind"] for _, labels, _ in selected(series, "starling_actors_failures_total", "")} == {"room", "participant", "recorder"}


def test_first_event_of_each_counter_fires_its_alert(series, tmp_path):
    rules = [rule.split("\n", 1) for rule in (DEPLOY / "alerts.yml").read_text().split("- alert: ")[1:]]
    rates = [(alert, rate) for alert, rule in rules for rate in RATE.findall(rule)]
    assert len(rates) > 5
    for alert, rate in rates:
        inputs = [(name, labels, f"{value}x3 {value + 1}x3") for name, labels, value in selected(series, *rate)]
        assert inputs, rate
        firing(tmp_path, inputs, alert, {"3m": 0, "5m": len(inputs)})


def test_certificate_of_two_days_has_an_alert_only_near_its_end(series, tmp_path):
    values = {name: value for name, _, value in series}
    assert "starling_tls_certificate_expiry_seconds" in values
    lifetime = values["starling_tls_certificate_lifetime_seconds"]
    assert lifetime == int(DAYS) * 86400
    # Time starts at 0 in promtool.
    for hours_left, count in ((48, 0), (23, 0), (11, 1)):
        known = {"expiry": hours_left * 3600, "lifetime": lifetime}
        inputs = [(f"starling_tls_certificate_{name}_seconds", {}, f"{value}x70") for name, value in known.items()]
        firing(tmp_path, inputs, "StarlingCertificateExpires", {"65m": count})


def test_objects_with_too_few_copies_fire_one_alert_for_all_nodes(tmp_path):
    for alert, copies in (("StarlingTooFewCopies", "1"), ("StarlingObjectsUnavailable", "0")):
        inputs = [("starling_storage_objects_at_risk", {"copies": copies, "instance": node}, "3x20 0x5") for node in "ab"]
        firing(tmp_path, inputs, alert, {"4m": 0, "18m": 1, "24m": 0})
