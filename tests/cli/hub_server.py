"""A mock of huggingface.co on the loopback: hub_server.py FOLDER [CERT KEY]

FOLDER/ORG/NAME is the branch main of a model, and FOLDER/ORG/NAME@TAG one of its tags. A file that
is kept in git gets a relative 307 to /api/resolve-cache/, which gives the hash but not the size. A
large file gets a 302 to a CDN on a second port, whose ETag is not the file's hash. hub_client.sh
checks all of this against huggingface_hub.

The server prints its port, and "half" when it has sent half a file and stalls. FOLDER/log lists the
requests. The name of an ORG selects a way to misbehave.
"""

import collections
import email.utils
import hashlib
import http.server
import json
import math
import pathlib
import ssl
import sys
import threading
import time
import urllib.parse

MAIN = "5ee1" * 10
POLICY = {"RateLimit-Policy": '"fixed window";"resolvers";q=3000;w=300'}
folder = pathlib.Path(sys.argv[1])
lock = threading.Lock()
counts: collections.Counter[str] = collections.Counter()
reopens: dict[str, float] = {}


def note(line: str) -> None:
    with lock, (folder / "log").open("a") as log:
        log.write(line + "\n")


def count(what: str) -> int:
    """Counts a request, and returns how often it was made before."""
    with lock:
        counts[what] += 1
        return counts[what] - 1


def git_hash(data: bytes) -> str:
    return hashlib.sha1(b"blob %d\0" % len(data) + data).hexdigest()


def is_large(path: pathlib.Path) -> bool:
    return path.suffix in (".safetensors", ".bin")


def revision_find(repo: str, revision: str) -> tuple[str, pathlib.Path] | None:
    """Returns a revision's commit and the folder with its files, or None if it does not exist."""
    if revision in ("main", "refs/pr/1", MAIN) or repo.startswith("stale/"):
        return MAIN, folder / repo
    for path in folder.glob(f"{repo}@*"):
        commit = hashlib.sha1(path.name.encode()).hexdigest()
        if revision in (commit, path.name.split("@")[1]):
            return commit, path
    return None


def overload(org: str, request: str) -> tuple[int, dict[str, str]] | None:
    """Returns the status and headers of a temporary refusal, or None to serve the request."""
    if org == "down":
        return 503, {"Retry-After": "0"}
    if org == "spent":
        return 429, {"RateLimit": '"resolvers";r=0;t=3600', **POLICY}
    if org == "busy" and (before := count(request)) < 2:
        return (429, 503)[before], {"Retry-After": "0"}
    if org == "hiccup" and count(org) == 0:
        return 502, {}
    # These refuse until a fixed time, however often they are asked.
    if org in ("limited", "later", "dated"):
        until = reopens.setdefault(org, math.ceil(time.time()) + 2)
        left = math.ceil(until - time.time())
        headers = {
            "limited": {"RateLimit": f'"resolvers";r=0;t={left - 1}', **POLICY},
            "later": {"Retry-After": str(left)},
            # Parsers ignore the weekday. "Wed" begins with W like a weak ETag, which must not
            # confuse the client.
            "dated": {"Retry-After": "Wed" + email.utils.formatdate(until, usegmt=True)[3:]},
        }
        return (429, headers[org]) if left > 0 else None
    return None


class Server(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: object) -> None:
        """Silences the default logging, since the requests that matter go to FOLDER/log."""

    def answer(self, code: int, headers: dict[str, str], body: bytes = b"") -> None:
        self.send_response(code)
        # A HEAD response has no Content-Length if the body might be compressed.
        plain = self.headers.get("Accept-Encoding") == "identity" and "/unsized/" not in self.path
        if self.command == "GET" or plain:
            self.send_header("Content-Length", str(len(body)))
        for name, value in {"RateLimit": '"resolvers";r=2999;t=257', **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    def redirect(self, code: int, location: str, headers: dict[str, str]) -> None:
        self.answer(code, {"Location": location, **headers}, f"Redirecting to {location}".encode())

    def do_HEAD(self) -> None:
        self.do_GET()

    def do_GET(self) -> None:
        where = "hub" if self.server is hub else "store"
        span = self.headers.get("Range", "-")
        token = self.headers.get("Authorization", "-").replace(" ", "_")
        note(f"{where} {self.command} {self.path} {span} {token}")
        parts = [urllib.parse.unquote(x) for x in self.path[1:].split("?")[0].split("/")]
        match parts:
            case ["away", name, "resolve", _, _] if count(f"away/{name}") < 2:
                self.close_connection = True
            case ["paused", name, "resolve", _, _] if count(f"paused/{name}") == 0:
                self.answer(429, {"RateLimit": '"resolvers";r=0;t=4', **POLICY})
            case [org, _, _] if where == "store":
                if not self.turned_away(org):
                    self.store(folder.joinpath(*parts), span)
            case ["api", "resolve-cache", "models", org, name, revision, file]:
                self.route("cached", org, name, revision, file, token)
            case ["api", "models", org, name]:
                self.route("revision", org, name, "main", "", token)
            case ["api", "models", org, name, ("revision" | "tree") as kind, revision]:
                self.route(kind, org, name, revision, "", token)
            case ["renamed", _, "resolve", _, _]:
                self.redirect(307, self.path.replace("renamed", "good", 1), {})
            case [org, name, "resolve", revision, file]:
                self.route("resolve", org, name, revision, file, token)
            case _:
                self.answer(404, {})

    def turned_away(self, org: str) -> bool:
        refusal = overload(
            org, f"{self.command} {self.path}" if "/resolve/" not in self.path else org
        )
        if refusal is not None:
            note(f"refused {refusal[0]} {org}")
            self.answer(*refusal, b"Try again later")
        return refusal is not None

    def route(self, kind: str, org: str, name: str, revision: str, file: str, token: str) -> None:
        repo = f"{org}/{name}"
        found = revision_find(repo, revision)
        if self.turned_away(org):
            return
        if org == "login":
            self.answer(200, {"Content-Type": "text/html", "ETag": '"x"'}, b"<html>Log in</html>")
        elif token == "Bearer_expired":
            self.answer(401, {"X-Error-Message": "Invalid credentials in Authorization header"})
        elif org == "gated" and token != "Bearer_secret":
            self.answer(403 if token != "-" else 401, {"X-Error-Code": "GatedRepo"}, b"{}")
        # Without a token the answer is 401, which hides whether a private model exists.
        elif not (folder / repo).exists():
            self.answer(404 if token != "-" else 401, {"X-Error-Code": "RepoNotFound"})
        elif found is None:
            self.answer(404, {"X-Error-Code": "RevisionNotFound"})
        elif kind in ("revision", "tree"):
            self.listing(kind, repo, *found)
        elif not (found[1] / file).exists():
            self.answer(404, {"X-Error-Code": "EntryNotFound", "X-Repo-Commit": found[0]})
        else:
            self.file(kind, repo, found[0], found[1] / file)

    def listing(self, kind: str, repo: str, commit: str, files: pathlib.Path) -> None:
        tree = []
        for path in sorted(files.iterdir()):
            data = path.read_bytes()
            lfs = {"oid": hashlib.sha256(data).hexdigest(), "size": len(data), "pointerSize": 134}
            entry = {"type": "file", "path": path.name, "size": len(data), "oid": git_hash(data)}
            tree.append({**entry, "lfs": lfs} if is_large(path) else entry)
        info = {"id": repo, "sha": commit, "siblings": [{"rfilename": x["path"]} for x in tree]}
        body = json.dumps(tree if kind == "tree" else info).encode()
        self.answer(200, {"Content-Type": "application/json"}, body)

    def file(self, kind: str, repo: str, commit: str, path: pathlib.Path) -> None:
        data = path.read_bytes()
        etag = f'"{hashlib.sha256(data).hexdigest() if is_large(path) else git_hash(data)}"'
        linked = {"X-Repo-Commit": commit, "X-Linked-ETag": etag}
        if kind == "cached" or repo.startswith("mirror/"):
            self.answer(200, {"ETag": etag, "X-Repo-Commit": commit}, data)
        elif is_large(path):
            location = f"http://127.0.0.1:{store.server_port}/{path.relative_to(folder)}"
            size = {} if repo.startswith("terse/") else {"X-Linked-Size": str(len(data))}
            self.redirect(302, f"{location}?Expires=1&Signature=a%2Bb", {**linked, **size})
        else:
            query = urllib.parse.urlencode({self.path: "", "etag": etag})
            location = f"/api/resolve-cache/models/{repo}/{commit}/{path.name}?{query}"
            self.redirect(307, location, {} if repo.startswith("terse/") else linked)

    def store(self, path: pathlib.Path, span: str) -> None:
        data = path.read_bytes()
        org = path.parts[-3]
        if org == "liar":
            data = bytes(len(data))
        start = int(span[len("bytes=") : -1]) if span != "-" and org != "whole" else 0
        self.send_response(206 if start > 0 else 200)
        self.send_header("Content-Length", str(len(data) - start))
        self.send_header("ETag", f'"{"cd" * 32}"')
        if start > 0:
            self.send_header("Content-Range", f"bytes {start}-{len(data) - 1}/{len(data)}")
        self.end_headers()
        if self.command == "HEAD":
            return
        half = start + (len(data) - start) // 2
        if org in ("slow", "whole") and count(org) == 0:
            self.wfile.write(data[start:half])
            print("half", flush=True)
            self.rfile.read(1)  # Stall until the client disconnects.
            self.close_connection = True
        elif org == "drops" and count(org) == 0:
            self.close_connection = True
        elif org == "breaks" and half > start + 1000:
            self.wfile.write(data[start:half])
            self.close_connection = True
        else:
            self.wfile.write(data[start:])


class Port(http.server.ThreadingHTTPServer):
    def handle_error(self, request: object, client_address: object) -> None:
        """Only logs the error, since clients in these tests may disconnect in mid-response."""
        note(f"error {sys.exc_info()[1]!r}")


hub = Port(("127.0.0.1", 0), Server)
if len(sys.argv) > 2:
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*sys.argv[2:])
    hub.socket = tls.wrap_socket(hub.socket, server_side=True)
store = Port(("127.0.0.1", 0), Server)
threading.Thread(target=store.serve_forever, daemon=True).start()
print(hub.server_port, flush=True)
hub.serve_forever()
