"""Pebble, the test server of Let's Encrypt, with its own DNS server, on loopback."""

import base64
import json
import os
import signal
import socket
import ssl
import subprocess
import urllib.request
from pathlib import Path

from harness.certificates import write_certificate
from harness.cluster import until
from harness.node import free_port
from harness.programs import go_program

from networking.acme_proxy import AcmeProxy

# 64 bytes in base64url without padding, with both letters in which it differs from base64.
EAB_KEY_ID, EAB_KEY = "customer-1", base64.urlsafe_b64encode(bytes(range(192, 256))).decode().rstrip("=")


class AcmeServer:
    """Issues certificates that are valid for some seconds, and verifies every domain at one address."""

    def __init__(self, folder: Path, address: str, valid_s: int, requires_eab: bool = False, has_proxy: bool = False) -> None:
        pebble = go_program("pebble")
        dns = go_program("pebble-challtestsrv")
        self.tls_port, self.http_port = free_port(socket.SOCK_STREAM), free_port(socket.SOCK_STREAM)
        port, dns_port, management, self.management_port = (free_port(socket.SOCK_STREAM) for _ in range(4))
        self.certificate, key = write_certificate(folder)
        self.proxy = AcmeProxy(port, self.certificate, key) if has_proxy else None
        self.url = f"https://localhost:{self.proxy.server_port if self.proxy else port}/dir"
        settings = {
            "listenAddress": f"127.0.0.1:{port}",
            "managementListenAddress": f"127.0.0.1:{self.management_port}",
            "externalAccountBindingRequired": requires_eab,
            "externalAccountMACKeys": {EAB_KEY_ID: EAB_KEY},
            "certificate": str(self.certificate),
            "privateKey": str(key),
            "tlsPort": self.tls_port,
            "httpPort": self.http_port,
            "retryAfter": {"authz": 1, "order": 1},
            "profiles": {"default": {"description": "default", "validityPeriod": valid_s}},
        }
        (folder / "pebble.json").write_text(json.dumps({"pebble": settings}))
        self.log = folder / "pebble.log"
        unused = [part for name in ("http01", "https01", "tlsalpn01", "doh") for part in (f"-{name}", "")]
        answers = ["-defaultIPv4", address, "-defaultIPv6", ""]
        ports = ["-dnsserver", f"127.0.0.1:{dns_port}", "-management", f"127.0.0.1:{management}"]
        commands = [[dns, *ports, *answers, *unused], [pebble, "-config", folder / "pebble.json", "-dnsserver", f"127.0.0.1:{dns_port}"]]
        environment = {**os.environ, "PEBBLE_VA_NOSLEEP": "1"}
        with self.log.open("wb") as log:
            self.processes = [subprocess.Popen(command, stdout=log, stderr=log, env=environment) for command in commands]
        until("pebble listens", lambda: "Listening on" in self.log.read_text())

    def pause(self) -> None:
        """Requests wait until `resume`."""
        self.processes[1].send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.processes[1].send_signal(signal.SIGCONT)

    def orders(self) -> int:
        """Number of issued certificates."""
        return self.log.read_text().count("Issued certificate serial")

    def set_renewal_info(self, certificate: str, response: str) -> None:
        """Sets the body of ARI's responses about a certificate in PEM format."""
        body = json.dumps({"Certificate": certificate, "ARIResponse": response}).encode()
        url = f"https://localhost:{self.management_port}/set-renewal-info/"
        urllib.request.urlopen(url, body, context=ssl.create_default_context(cafile=self.certificate)).close()

    def revoke(self, certificate: str) -> None:
        """Moves the renewal window into the past, as certificate authorities do before they revoke a certificate."""
        self.set_renewal_info(certificate, json.dumps({"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-01T01:00:00Z"}}))

    def stop(self) -> None:
        if self.proxy:
            self.proxy.shutdown()
            self.proxy.server_close()
        self.resume()
        for process in self.processes:
            process.kill()
            process.wait()
