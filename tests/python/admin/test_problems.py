"""A table of faults against `starling status`, the admin page's data, and the alert rules in a real Prometheus: each names the cause."""

import contextlib
import json
import os
import socket
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest
from harness.cluster import Cluster, admin, answers, command, get, until
from harness.netns import run
from harness.node import BINARY, free_port
from harness.process import Process
from harness.programs import need, tool
from harness.wrong_clock import WrongClock
from storage.s3 import s3_server

from admin.test_admin import DEPLOY

LONG_S = 120
# The node, the words of the status and the page, and the alert with its label.
TABLE = [
    ("full", "the disk of its data_dir is full", "StarlingNodeProblem", "disk_full"),
    ("read-only", "its data_dir cannot be written", "StarlingNodeProblem", "disk_unwritable"),
    ("bucket-away", "it cannot read its bucket", "StarlingNodeProblem", "bucket_unreadable"),
    ("no-bucket", "its bucket does not exist", "StarlingNodeProblem", "bucket_unwritable"),
    ("clock", "its clock differs", "StarlingNodeUnusable", "wrong_clock"),
    ("seeds", "reaches none of its seeds", "StarlingNodeProblem", "no_seed"),
    ("ffmpeg", "ffmpeg is not installed", "StarlingNodeProblem", "no_ffmpeg"),
    ("capacity", "too small for a single room", "StarlingNodeProblem", "no_capacity"),
    ("certificate", "its certificate expires soon or has expired", "StarlingCertificateExpires", None),
    ("provider", "cannot register with a telephone provider", "StarlingNodeProblem", "not_registered"),
]


@contextlib.contextmanager
def small_disk(folder: Path):
    folder.mkdir()
    if run("mount", "-t", "tmpfs", "-o", "size=80m", "tmpfs", str(folder), check=False).returncode:
        pytest.skip("needs the right to mount")
    try:
        yield str(folder)
    finally:
        run("umount", "--lazy", str(folder))


@contextlib.contextmanager
def prometheus(folder: Path, nodes: dict):
    """Scrapes the nodes each second, with their names as `instance`."""
    targets = [{"targets": [node.address], "labels": {"instance": name}} for name, node in nodes.items()]
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(DEPLOY / "alerts.yml")],
        "scrape_configs": [{"job_name": "starling", "static_configs": targets}],
    }
    (folder / "prometheus.yml").write_text(json.dumps(config))
    server = SimpleNamespace(address=f"127.0.0.1:{free_port(socket.SOCK_STREAM)}")
    flags = [f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address={server.address}"]
    with Process([tool("prometheus"), *flags], folder / "prometheus.log") as process:
        process.await_ready("Prometheus answers", lambda: answers(server, "/-/ready"))
        yield server


def alerts(server) -> set[tuple]:
    """Node, name and cause of the alerts whose conditions hold."""
    found = [alert["labels"] for alert in json.loads(get(server, "/api/v1/alerts")[1])["data"]["alerts"]]
    return {(labels.get("instance"), labels["alertname"], labels.get("problem") or labels.get("fault")) for labels in found}


def on_page(node, name: str) -> str:
    """The texts of which the admin page makes its alarms."""
    member = next(member for member in admin(node, "cluster")["members"] if member["node_id"] == name)
    return " ".join(each["why"] for each in [*member["problems"], member["fault"]] if each)


def old_certificate(folder: Path) -> tuple[str, ...]:
    """Flags for a certificate of two days, of which four hours are left."""
    need("faketime", "faketime")
    script = f"import pathlib; from harness import certificates; certificates.write_certificate(pathlib.Path({str(folder)!r}))"
    subprocess.run(["faketime", "-f", "-44h", tool("python"), "-c", script], cwd=Path(__file__).parents[1], check=True)
    settings = {"cert_file": folder / "cert.pem", "key_file": folder / "key.pem", "port": 0, "redirect_port": 0}
    return tuple(f"--set=tls.{name}={value}" for name, value in settings.items())


def test_each_fault_is_named_everywhere(tmp_path):
    clock = WrongClock(tmp_path)
    closed = f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"
    providers = json.dumps([{"name": "carrier", "server": closed, "transport": "tcp", "number": "1", "register": True, "username": "u"}])
    telephone = (f"port={free_port(socket.SOCK_STREAM)}", "bind_address=127.0.0.1", f"providers={providers}")

    with contextlib.ExitStack() as stack:
        full, read_only = (stack.enter_context(small_disk(tmp_path / name)) for name in ("full", "read-only"))
        store = stack.enter_context(s3_server())
        cluster, apart = (stack.enter_context(Cluster(("--set", "cluster.drain_notice=0s"))) for _ in range(2))
        with_bucket = ("env", *(f"{name}={value}" for name, value in store.environment.items()))

        healthy = cluster.start("healthy")
        cluster.start("full", "--data-dir", full)
        cluster.start("read-only", "--data-dir", read_only)
        cluster.start("clock", prefix=clock.prefix)
        cluster.start("ffmpeg", prefix=("env", "PATH=/nowhere"))
        cluster.start("capacity", "--capacity", "1m,1Mbps")
        cluster.start("certificate", *old_certificate(tmp_path))
        cluster.start("provider", *(f"--set=telephone.{setting}" for setting in telephone))
        cluster.await_all(LONG_S)
        apart.start("seeds", "--set", "cluster.join_wait=1s", seeds=[closed])
        apart.start("bucket-away", "--storage", "s3://meetings/live", seeds=[], prefix=with_bucket)
        apart.start("no-bucket", "--storage", "s3://missing", seeds=[], prefix=with_bucket)

        with pytest.raises(OSError):
            Path(full, "ballast").write_bytes(bytes(80 << 20))
        # A disk cannot be mounted read-only while its files are open for writing.
        run("chattr", "+i", read_only)
        store.server.refuses = lambda request: request.path.startswith("/meetings")
        clock.set_ahead(3_600)

        server = stack.enter_context(prometheus(tmp_path, cluster.nodes | apart.nodes))
        for name, words, alert, cause in TABLE:
            asked = apart.nodes.get(name, healthy)
            until(f"the page names {name}", lambda asked=asked, name=name, words=words: words in on_page(asked, name), LONG_S)
            assert any(line.startswith(f"{name} ") and words in line for line in command(asked, "status").stdout.splitlines()), name
            until(f"the alert of {name}", lambda wanted=(name, alert, cause): wanted in alerts(server), LONG_S)
        assert on_page(healthy, "healthy") == ""
        assert not [alert for alert in alerts(server) if alert[0] == "healthy"]

        os.unlink(Path(full, "ballast"))
        run("chattr", "-i", read_only)
        store.server.refuses = lambda _: False
        clock.set_ahead(0)
        mended = {"full", "read-only", "bucket-away", "clock"}
        ended = {(name, alert, cause) for name, _, alert, cause in TABLE if name in mended}
        until("their alerts end", lambda: not ended & alerts(server), LONG_S)


@pytest.mark.gate
@pytest.mark.parametrize(("bucket", "finding"), [("meetings", "ok       s3://meetings can be"), ("missing", "it does not exist")])
def test_setup_check_tries_the_bucket(tmp_path, bucket, finding):
    def setup(*words, **variables):
        return subprocess.run([BINARY, "setup", *words], env=os.environ | variables, capture_output=True, text=True, check=False).stdout

    with s3_server() as store:
        setup("--folder", tmp_path, "--no-start", "--domain", "", "--storage", f"s3://{bucket}", **store.environment)
        assert finding in setup("check", "--config", tmp_path / "node.yaml")
