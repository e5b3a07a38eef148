"""Buckets of Azure and Google on loopback: Microsoft's emulator Azurite, and a stand-in for Google's XML API."""

import base64
import contextlib
import json
import secrets
import tempfile
import threading

import jwt
from azure.storage.blob import BlobServiceClient
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from harness.cluster import until
from harness.programs import installed
from storage.s3_servers import START_S, Port, running
from werkzeug.serving import make_server
from werkzeug.wrappers import Request, Response


@contextlib.contextmanager
def azurite(account: str, container: str):
    """Yields the endpoint, the account's key and a client of the container."""
    program = installed("azurite/node_modules/.bin/azurite-blob", "Azurite")
    port, key = Port(), base64.b64encode(secrets.token_bytes(64)).decode()
    with tempfile.TemporaryDirectory(prefix="starling-azurite-") as folder:
        command = [program, "--blobHost", "127.0.0.1", "--blobPort", port.address.split(":")[1], "--location", folder]
        with running([*command, "--disableTelemetry", "--skipApiVersionCheck"], AZURITE_ACCOUNTS=f"{account}:{key}"):
            until("Azurite is ready", lambda: port.answers("/", refusal=True), START_S)
            endpoint = f"http://{port.address}/{account}"
            yield endpoint, key, BlobServiceClient(endpoint, {"account_name": account, "account_key": key}).create_container(container)


@contextlib.contextmanager
def google():
    """Yields the key of a service account, and the objects by path. Accepts a PUT with a token that the account has signed itself."""
    private_key, objects = rsa.generate_private_key(65537, 2048), {}

    @Request.application
    def serve(request: Request) -> Response:
        token = request.headers["Authorization"].removeprefix("Bearer ")
        assert jwt.decode(token, private_key.public_key(), ["RS256"])["iss"] == "uploads@example.org" and request.method == "PUT"
        objects[request.path] = (request.content_type, request.get_data())
        return Response(headers={"ETag": '"1"'})

    server = make_server("127.0.0.1", 0, serve, threaded=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    pem = private_key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()).decode()
    account = {"type": "service_account", "private_key_id": "1", "private_key": pem, "client_email": "uploads@example.org"}
    try:
        yield json.dumps({**account, "gcs_base_url": f"http://127.0.0.1:{server.server_port}"}), objects
    finally:
        server.shutdown()
