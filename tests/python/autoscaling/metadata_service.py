"""EC2's instance metadata service, version 2, on loopback: metadata_service.py PORT FOLDER

Each file in the folder is an item. While the file `status` exists, each request for an item fails with the status in it.
"""

import secrets
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

TOKENS: set[str] = set()
TOKEN_S_MAX = 21600


class Metadata(BaseHTTPRequestHandler):
    def do_PUT(self) -> None:
        seconds = self.headers.get("X-aws-ec2-metadata-token-ttl-seconds", "")
        if self.path != "/latest/api/token" or not seconds.isdigit() or not 1 <= int(seconds) <= TOKEN_S_MAX:
            return self.answer(400, "Bad Request")
        TOKENS.add(token := secrets.token_urlsafe())
        self.answer(200, token)

    def do_GET(self) -> None:
        item = self.server.folder / self.path.removeprefix("/latest/meta-data/").lstrip("/")
        if (failure := self.server.folder / "status").exists():
            self.answer(int(failure.read_text() or 500), "Terminated")
        elif self.headers.get("X-aws-ec2-metadata-token") not in TOKENS:
            self.answer(401, "Unauthorized")
        else:
            self.answer(*((200, item.read_text()) if item.is_file() else (404, "<html><h1>404 - Not Found</h1></html>\n")))

    def answer(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())


if __name__ == "__main__":
    server = HTTPServer(("127.0.0.1", int(sys.argv[1])), Metadata)
    server.folder = Path(sys.argv[2])
    print("listening", flush=True)
    server.serve_forever()
