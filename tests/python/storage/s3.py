"""Mock S3 server on loopback. Each bucket but `meetings` differs from Amazon's S3 as one real service does."""

import contextlib
import io
import logging
import threading
from collections.abc import Callable
from datetime import UTC, datetime

import boto3
from botocore.config import Config
from moto.core import DEFAULT_ACCOUNT_ID
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, MotoRequestHandler, create_backend_app
from moto.s3.models import s3_backends
from werkzeug import Request, Response
from werkzeug.serving import make_server


def error(status: int, code: str) -> Response:
    return Response(f"<?xml version='1.0' encoding='UTF-8'?><Error><Code>{code}</Code></Error>", status, mimetype="application/xml")


def is_conditional_put(request: Request) -> bool:
    return request.method == "PUT" and ("If-Match" in request.headers or "If-None-Match" in request.headers)


def backend():
    return s3_backends[DEFAULT_ACCOUNT_ID]["aws"]


def careless(request: Request) -> None:
    """Ignores conditions, as Garage does."""
    for condition in ("HTTP_IF_MATCH", "HTTP_IF_NONE_MATCH"):
        request.environ.pop(condition, None)


def backblaze(request: Request) -> Response | None:
    """Refuses conditional puts."""
    return error(501, "NotImplemented") if is_conditional_put(request) else None


def google(request: Request) -> Response | None:
    """Has no bulk delete, needs the length of empty bodies too, and answers the deletion of a missing object with 404.
    Conditional puts get the answer of other missing functions; `careless` is the other possibility."""
    if "delete" in request.args or is_conditional_put(request):
        return error(400, "NotImplemented")
    if request.method in ("POST", "PUT") and request.content_length is None:
        return error(411, "MissingContentLength")
    if request.method == "DELETE" and not request.args and not backend().get_object("google", request.path.removeprefix("/google/")):
        return error(404, "NoSuchKey")
    return None


def ceph(request: Request) -> Response | None:
    """Matches no ETag in quotes, though it sends them so."""
    return error(412, "PreconditionFailed") if request.method == "PUT" and '"' in request.headers.get("If-Match", "") else None


def cloudflare(request: Request) -> Response | None:
    """Completes an upload only if all parts but the last have one size."""
    if request.method == "POST" and "uploadId" in request.args:
        parts = backend().get_bucket("cloudflare").multiparts[request.args["uploadId"]].parts
        if len({parts[number].size for number in sorted(parts)[:-1]}) > 1:
            return error(400, "InvalidPart")
    return None


def rclone(application):
    """Sends ranges with the status 200."""
    return lambda environ, start: application(environ, lambda status, *rest: start("200 OK" if status.startswith("206") else status, *rest))


BUCKETS = {
    "meetings": lambda _: None,
    "ranges": lambda _: None,
    **{service.__name__: service for service in (careless, backblaze, google, ceph, cloudflare)},
}


class Services:
    """Adds the differences of the services to moto. Records all requests, and refuses those for which `refuses` is true."""

    def __init__(self, application) -> None:
        self.application = application
        self.requests: list[str] = []
        self.refuses: Callable[[Request], bool] = lambda _: False
        # moto checks a condition and writes in two steps.
        self.lock = threading.Lock()

    def __call__(self, environ, start_response):
        request = Request(environ)
        environ["wsgi.input"] = io.BytesIO(request.get_data())
        self.requests.append(f"LIST {request.args.get('prefix')}" if "list-type" in request.args else f"{request.method} {request.path}")
        if self.refuses(request):
            return error(403, "AccessDenied")(environ, start_response)
        with self.lock:
            bucket = request.path.split("/")[1]
            application = rclone(self.application) if bucket == "ranges" else self.application
            return (BUCKETS.get(bucket, BUCKETS["meetings"])(request) or application)(environ, start_response)


class Store:
    """The buckets of a server, for nodes (`environment`) and for tests. `bucket` is the one that the methods use."""

    def __init__(self, url: str, bucket: str = "meetings", key: str = "test", secret: str = "test") -> None:
        self.bucket = bucket
        self.environment = {"AWS_ENDPOINT_URL": url, "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret, "AWS_REGION": "us-east-1"}
        config = Config(request_checksum_calculation="when_required", response_checksum_validation="when_required")
        self.client = boto3.client(
            "s3", endpoint_url=url, aws_access_key_id=key, aws_secret_access_key=secret, region_name="us-east-1", config=config
        )

    def objects(self, prefix: str) -> dict[str, int]:
        """Sizes of objects by key."""
        pages = self.client.get_paginator("list_objects_v2").paginate(Bucket=self.bucket, Prefix=prefix)
        return {found["Key"]: found["Size"] for page in pages for found in page.get("Contents", [])}

    def read(self, key: str) -> bytes:
        return self.client.get_object(Bucket=self.bucket, Key=key)["Body"].read()

    def unfinished_uploads(self) -> list[str]:
        try:
            return [upload["Key"] for upload in self.client.list_multipart_uploads(Bucket=self.bucket).get("Uploads", [])]
        except self.client.exceptions.NoSuchUpload:  # rclone's answer before its first upload
            return []


class Mock(Store):
    """A store whose requests a test can see and refuse (`server`), and whose objects can be old."""

    def __init__(self, url: str, bucket: str, server: Services) -> None:
        super().__init__(url, bucket)
        self.server = server
        for name in BUCKETS:
            self.client.create_bucket(Bucket=name)

    def put(self, key: str, body: bytes, written_s: float) -> None:
        with self.server.lock:
            backend().put_object(self.bucket, key, body).last_modified = datetime.fromtimestamp(written_s, UTC).replace(tzinfo=None)

    def has(self, key: str) -> bool:
        with self.server.lock:
            return backend().get_object(self.bucket, key) is not None


@contextlib.contextmanager
def s3_server(bucket: str = "meetings"):
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    services = Services(DomainDispatcherApplication(create_backend_app))
    server = make_server("127.0.0.1", 0, services, threaded=True, request_handler=MotoRequestHandler)
    thread = threading.Thread(target=server.serve_forever, daemon=True)
    thread.start()
    try:
        yield Mock(f"http://127.0.0.1:{server.server_port}", bucket, services)
    finally:
        server.shutdown()
        thread.join()
        # moto's objects belong to the process, not to the server.
        backend().reset()
