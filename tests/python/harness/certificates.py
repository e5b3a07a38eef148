"""Self-signed certificates for the HTTPS port of test nodes."""

import ssl
import subprocess
from pathlib import Path

DAYS = "2"


def write_certificate(folder: Path, name: str = "localhost", addresses: tuple[str, ...] = ("127.0.0.1",)) -> tuple[Path, Path]:
    """Writes `cert.pem` and `key.pem` for this name and these addresses, and replaces earlier ones; returns their paths."""
    certificate, key = folder / "cert.pem", folder / "key.pem"
    drafts = folder / "new-cert.pem", folder / "new-key.pem"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", DAYS]
    command += ["-subj", f"/CN={name}", "-addext", f"subjectAltName={','.join([f'DNS:{name}', *(f'IP:{address}' for address in addresses)])}"]
    # rustls refuses the certificate of a certificate authority as that of a server.
    command += ["-addext", "basicConstraints=critical,CA:FALSE"]
    subprocess.run([*command, "-keyout", drafts[1], "-out", drafts[0]], check=True, capture_output=True)
    drafts[1].chmod(0o600)
    drafts[0].replace(certificate)
    drafts[1].replace(key)
    return certificate, key


def trusting(certificate: Path, version: ssl.TLSVersion | None = None) -> ssl.SSLContext:
    """Client context that trusts only this certificate, with a fixed protocol version if one is given."""
    context = ssl.create_default_context(cafile=str(certificate))
    if version:
        context.minimum_version = context.maximum_version = version
    return context
