"""The rest of the internet for test machines: DNS, a certificate authority and an S3 server."""

import base64
import json
import ssl
import subprocess
import sys
import urllib.request
from pathlib import Path

from harness.certificates import write_certificate
from harness.cluster import until
from harness.programs import go_program

from installation.machine import Machine

ACME_PORT, ROOTS_PORT, DNS_CONTROL_PORT, S3_PORT = 14000, 15000, 8055, 9000
CERTIFICATE_S = 90 * 24 * 3600
ROOTS_FILE = "/etc/ssl/certs/ca-certificates.crt"
CHROMIUM_POLICY = "/etc/chromium/policies/managed/test.json"


class Internet:
    """Servers on one machine. The certificate authority verifies domains at the addresses that DNS has."""

    def __init__(self, machine: Machine, folder: Path) -> None:
        self.address = machine.address
        self.acme_url = f"https://{self.address}:{ACME_PORT}/dir"
        pebble = go_program("pebble")
        dns = go_program("pebble-challtestsrv")
        self.certificate, key = write_certificate(folder, addresses=(self.address,))
        settings = {
            "listenAddress": f"0.0.0.0:{ACME_PORT}",
            "managementListenAddress": f"0.0.0.0:{ROOTS_PORT}",
            "certificate": str(self.certificate),
            "privateKey": str(key),
            "tlsPort": 443,
            "httpPort": 80,
            "profiles": {"default": {"description": "default", "validityPeriod": CERTIFICATE_S}},
        }
        (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
        unused = [part for name in ("http01", "https01", "tlsalpn01", "doh") for part in (f"-{name}", "")]
        commands = [
            [dns, "-dnsserver", ":53", "-management", f":{DNS_CONTROL_PORT}", "-defaultIPv4", "", "-defaultIPv6", "", *unused],
            [pebble, "-config", folder / "pebble.json", "-dnsserver", f"{self.address}:53"],
            # Otherwise moto takes the s3 of s3.example.org for the name of a bucket.
            ["env", "S3_IGNORE_SUBDOMAIN_BUCKETNAME=true", Path(sys.executable).parent / "moto_server", "-H", "0.0.0.0", "-p", str(S3_PORT)],
        ]
        self.logs = [folder / f"server{number}.log" for number in range(len(commands))]
        for command, log in zip(commands, self.logs, strict=True):
            with log.open("wb") as output:
                subprocess.Popen([*machine.prefix(), "env", "PEBBLE_VA_NOSLEEP=1", *command], stdout=output, stderr=output)
        until("the certificate authority listens", lambda: "Listening on" in self.logs[1].read_text())
        until("the S3 server listens", lambda: "Running on" in self.logs[2].read_text(), 30)

    def set_dns(self, name: str, *addresses: str) -> None:
        """Replaces the A records of a name."""
        for action in ({"host": f"{name}."}, {"host": f"{name}.", "addresses": addresses}):
            path = "add-a" if "addresses" in action else "clear-a"
            url = f"http://{self.address}:{DNS_CONTROL_PORT}/{path}"
            urllib.request.urlopen(urllib.request.Request(url, json.dumps(action).encode()), timeout=10).close()

    def create_bucket(self, name: str) -> None:
        url = f"http://{self.address}:{S3_PORT}/{name}"
        urllib.request.urlopen(urllib.request.Request(url, method="PUT"), timeout=10).close()

    def trust(self, machine: Machine) -> None:
        """Lets a machine's programs and its browser trust the certificate authority, as they trust Let's Encrypt."""
        context = ssl.create_default_context(cafile=str(self.certificate))
        with urllib.request.urlopen(f"https://{self.address}:{ROOTS_PORT}/roots/0", timeout=10, context=context) as response:
            root = response.read().decode()
        machine.append(ROOTS_FILE, f"\n{self.certificate.read_text()}\n{root}")
        policy = {"CACertificates": [base64.b64encode(ssl.PEM_cert_to_DER_cert(root)).decode()]}
        machine.write(CHROMIUM_POLICY, json.dumps(policy))
