"""The AWS CLI and cfn-lint, and moto in place of AWS."""

import json
import os
import socket
import subprocess
from pathlib import Path

from harness.node import free_port
from harness.process import Process
from harness.programs import installed

# moto loads its data of EC2 at the first request, which takes many seconds of CPU.
ANSWER_S = 300


def tool(name: str) -> Path:
    """They have an environment of their own, because the CLI fixes the version of botocore."""
    return installed(f"aws/bin/{name}", f"{name} from requirements-aws.txt")


def variables(port: int) -> dict[str, str]:
    """A loopback endpoint, dummy credentials, no files of the user, and no look-up in the instance metadata."""
    return {
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}",
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
        "AWS_EC2_METADATA_DISABLED": "true",
        "AWS_MAX_ATTEMPTS": "1",
    }


class Moto(Process):
    """An empty account. With `prefix` it listens in a network namespace."""

    def __init__(self, folder: Path, prefix: tuple[str, ...] = ()) -> None:
        port = free_port(socket.SOCK_STREAM)
        self.prefix, self.variables = prefix, variables(port)
        self.environment = {"PATH": f"{tool('aws').parent}:{os.environ['PATH']}", **self.variables}
        super().__init__([*prefix, tool("moto_server"), "-H", "127.0.0.1", "-p", str(port)], folder / "moto.log", env=self.environment)
        self.await_ready("moto listens", lambda: "Running on" in self.tail(), ANSWER_S)

    def __call__(self, *words: str | int):
        """Result of `aws WORDS…`."""
        command = [*self.prefix, tool("aws"), *map(str, words), "--output=json"]
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=ANSWER_S, check=False)
        assert done.returncode == 0, f"{done.stderr}\n{self.tail()}"
        return json.loads(done.stdout or "null")
