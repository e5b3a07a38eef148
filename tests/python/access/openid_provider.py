"""A small OpenID Connect provider on loopback, whose user has logged in already.

It imitates the faults and habits of providers that cannot run here. tests/browser/stories/integrations/openid.spec.mjs uses a certified one.
"""

import base64
import hashlib
import json
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, parse_qsl, unquote_plus, urlencode, urlsplit

import jwt
from cryptography.hazmat.primitives.asymmetric import rsa

CLIENT, SECRET = "starling", "a+secret/of the:client"
ACCESS_TOKEN = "access-token-of-ada"


class OpenIdProvider:
    """Issues an ID token for each code that is exchanged with its PKCE verifier. Tests change the attributes."""

    def __init__(self) -> None:
        self.client, self.secret = CLIENT, SECRET
        self.method = "client_secret_basic"  # the only one that is registered for the client
        self.decodes_basic = True
        self.refuses_second_id = False  # as Okta does beside Basic credentials
        self.methods_used: list[str] = []
        self.metadata: dict = {}  # further entries
        self.user_info: dict | str | None = None  # JSON or a JWT; None refuses the access token
        self.other_keys: list[dict] = []
        self.key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
        self.signing_key = self.key
        self.claims = {"sub": "u-1", "name": "Ada Lovelace", "email": "ada@example.org", "email_verified": True, "groups": ["staff"]}
        self.codes: dict[str, dict] = {}
        provider = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                provider.answer_get(self, urlsplit(self.path))

            def do_POST(self) -> None:
                body = self.rfile.read(int(self.headers["Content-Length"])).decode()
                provider.send(self, *provider.exchange(dict(parse_qsl(body)), self.headers.get("Authorization", "")))

            def log_message(self, *_) -> None:
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def settings(self, **more: str) -> tuple[str, ...]:
        """Flags of a node that uses the provider."""
        everybody = {} if "groups" in more else {"domains": '["*"]'}
        settings = {"issuer": self.url, "client_id": self.client, "client_secret": self.secret, **everybody, **more}
        return tuple(part for name, value in settings.items() for part in ("--set", f"meetings.openid.{name}={value}"))

    @staticmethod
    def send(handler: BaseHTTPRequestHandler, status: int, body: dict | str) -> None:
        text = (body if isinstance(body, str) else json.dumps(body)).encode()
        handler.send_response(status)
        handler.send_header("Content-Type", "application/jwt" if isinstance(body, str) else "application/json")
        handler.send_header("Content-Length", str(len(text)))
        handler.end_headers()
        handler.wfile.write(text)

    def answer_get(self, handler: BaseHTTPRequestHandler, url) -> None:
        if url.path == "/.well-known/openid-configuration":
            endpoints = {"authorization_endpoint": "authorize", "token_endpoint": "token", "jwks_uri": "keys", "userinfo_endpoint": "user"}
            self.send(handler, 200, {"issuer": self.url, **{name: f"{self.url}/{path}" for name, path in endpoints.items()}, **self.metadata})
        elif url.path == "/keys":
            key = json.loads(jwt.algorithms.RSAAlgorithm.to_jwk(self.key.public_key()))
            self.send(handler, 200, {"keys": [*self.other_keys, {**key, "kid": "one", "use": "sig", "alg": "RS256"}]})
        elif url.path == "/user":
            if self.user_info and handler.headers["Authorization"] == f"Bearer {ACCESS_TOKEN}":
                self.send(handler, 200, self.user_info)
            else:
                self.send(handler, 401, {"error": "invalid_token", "error_description": f"not accepted: {handler.headers['Authorization']}"})
        elif url.path == "/authorize":
            request = {name: values[0] for name, values in parse_qs(url.query).items()}
            assert (request["response_type"], request["client_id"], request["code_challenge_method"]) == ("code", self.client, "S256"), request
            code = uuid.uuid4().hex
            self.codes[code] = request
            handler.send_response(302)
            handler.send_header("Location", f"{request['redirect_uri']}?{urlencode({'code': code, 'state': request['state']})}")
            handler.send_header("Content-Length", "0")
            handler.end_headers()

    def sign(self, claims: dict) -> str:
        return jwt.encode({"iss": self.url, "aud": self.client, **claims}, self.signing_key, algorithm="RS256", headers={"kid": "one"})

    def exchange(self, form: dict, authorization: str) -> tuple[int, dict]:
        """The tokens for a code, once. Errors quote the credentials, as careless providers do."""
        credentials = [form.get("client_id"), form.get("client_secret")]
        method = "client_secret_basic" if authorization else "client_secret_post" if "client_secret" in form else "none"
        self.methods_used.append(method)
        if authorization:
            if self.refuses_second_id and any(credentials):
                return 401, {"error": "invalid_request", "error_description": "several client credentials"}
            credentials = base64.b64decode(authorization.removeprefix("Basic ")).decode().split(":", 1)
            credentials = [unquote_plus(part) if self.decodes_basic else part for part in credentials]
        if method != self.method or credentials != [self.client, self.secret or None]:
            return 401, {"error": "invalid_client", "error_description": f"unknown: {credentials} {authorization}"}
        request = self.codes.pop(form.get("code"), None)
        challenge = base64.urlsafe_b64encode(hashlib.sha256(form.get("code_verifier", "").encode()).digest()).rstrip(b"=").decode()
        if not request or challenge != request["code_challenge"] or form["redirect_uri"] != request["redirect_uri"]:
            return 400, {"error": "invalid_grant"}
        token = self.sign({"exp": int(time.time()) + 60, "nonce": request["nonce"], **self.claims})
        return 200, {"access_token": ACCESS_TOKEN, "token_type": "Bearer", "id_token": token}

    def close(self) -> None:
        self.server.shutdown()
        self.server.server_close()
