"""Real S3 servers from conda-forge, on loopback."""

import contextlib
import os
import secrets
import socket
import subprocess
import tempfile
from pathlib import Path

from harness.cluster import get, until
from harness.node import free_port
from harness.programs import conda_program

from storage.s3 import Store

START_S = 90


@contextlib.contextmanager
def running(command: list, **environment: str):
    process = subprocess.Popen(command, env={**os.environ, **environment}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield
    finally:
        process.kill()
        process.wait()


class Port:
    """A free port on loopback."""

    def __init__(self) -> None:
        self.address = f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"

    def answers(self, path: str, refusal: bool = False) -> bool:
        with contextlib.suppress(OSError):
            return get(self, path)[0] == 200 or refusal
        return False


@contextlib.contextmanager
def minio():
    port, secret = Port(), secrets.token_hex(16)
    with tempfile.TemporaryDirectory(prefix="starling-minio-") as folder:
        command = [conda_program("minio"), "server", "--address", port.address, "--certs-dir", f"{folder}/certs", f"{folder}/data"]
        with running(command, MINIO_ROOT_USER="starling", MINIO_ROOT_PASSWORD=secret, MINIO_BROWSER="off", MINIO_UPDATE="off"):
            until("MinIO is ready", lambda: port.answers("/minio/health/cluster"), START_S)
            store = Store(f"http://{port.address}", key="starling", secret=secret)
            store.client.create_bucket(Bucket=store.bucket)
            yield store


@contextlib.contextmanager
def garage():
    port, rpc, key, secret = Port(), Port(), f"GK{secrets.token_hex(12)}", secrets.token_hex(32)
    with tempfile.TemporaryDirectory(prefix="starling-garage-") as folder:
        config = Path(folder) / "garage.toml"
        config.write_text(f"""
            metadata_dir = "{folder}/meta"
            data_dir = "{folder}/data"
            replication_factor = 1
            rpc_bind_addr = "{rpc.address}"
            rpc_public_addr = "{rpc.address}"
            rpc_secret = "{secrets.token_hex(32)}"
            [s3_api]
            s3_region = "us-east-1"
            api_bind_addr = "{port.address}"
        """)
        command = [conda_program("garage"), "--config", config]

        def run(*words: str, check: bool = True) -> subprocess.CompletedProcess:
            return subprocess.run([*command, *words], capture_output=True, text=True, check=check)

        with running([*command, "server"]):
            until("Garage is ready", lambda: run("status", check=False).returncode == 0, START_S)
            run("layout", "assign", "--zone", "one", "--capacity", "1G", run("node", "id", "--quiet").stdout.split("@")[0])
            run("layout", "apply", "--version", "1")
            run("key", "import", "--yes", key, secret)
            run("bucket", "create", "meetings")
            run("bucket", "allow", "--read", "--write", "--key", key, "meetings")
            yield Store(f"http://{port.address}", key=key, secret=secret)


@contextlib.contextmanager
def rclone():
    port, secret = Port(), secrets.token_hex(16)
    with tempfile.TemporaryDirectory(prefix="starling-rclone-") as folder:
        (Path(folder) / "meetings").mkdir()
        with running([conda_program("rclone"), "serve", "s3", "--addr", port.address, "--auth-key", f"starling,{secret}", folder]):
            until("rclone is ready", lambda: port.answers("/", refusal=True), START_S)
            yield Store(f"http://{port.address}", key="starling", secret=secret)


SERVERS = {"minio": minio, "garage": garage, "rclone": rclone}
