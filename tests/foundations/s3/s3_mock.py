"""An S3 server on the loopback, with faults on request.

It has one bucket, "gradmill", with Object Lock retention. Signatures are computed by botocore, and
test_faults.py also runs boto3 against it. Every key ID is valid with secret_of(ID); those that
start with ASIA are temporary and need token_of(ID).

As a program it prints its URL and serves until it is killed. Without a signature,
POST /_expire?ID expires a key, and POST /_presigned counts the presigned requests it has served.
"""

import base64
import calendar
import hashlib
import re
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, unquote, urlsplit
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

BUCKET, REGION, PAGE = "gradmill", "eu-central-1", 1000
DECLARATION = b'<?xml version="1.0" encoding="UTF-8"?>\n'
PART_BYTES_MIN = 5 << 20


def secret_of(key_id):
    return f"secret/+={key_id}"


def token_of(key_id):
    return f"token/+={key_id}" * 40 if key_id.startswith("ASIA") else ""


def profile(key_id, name="default"):
    return (
        f"[{name}]\naws_access_key_id = {key_id}\naws_secret_access_key = {secret_of(key_id)}\n"
        f"aws_session_token = {token_of(key_id)}\n"
    )


def tags(**values):
    return "".join(f"<{name}>{escape(str(value))}</{name}>" for name, value in values.items())


def document(root, content):
    space = "" if root == "Error" else ' xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'
    return DECLARATION + f"<{root}{space}>{content}</{root}>".encode()


def etag_of(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


class Response(Exception):
    """An HTTP response. `body` is bytes, or an iterator of chunks. With `cut`, the connection
    closes after that many bytes of the body, and without a status it closes at once.
    """

    def __init__(self, status=200, body=b"", headers=None, cut=None):
        self.status, self.body, self.headers, self.cut = status, body, headers or {}, cut


def error(status, code, message="It did not work."):
    return Response(status, document("Error", tags(Code=code, Message=message)))


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def serve(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.url = urlsplit(self.path)
        # This also decodes "+" as a space.
        self.query = dict(parse_qsl(self.url.query, keep_blank_values=True))
        try:
            response = self.server.control(self) or self.server.answer(self)
        except Response as refusal:
            response = refusal
        self.send(response)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def send(self, response):
        self.close_connection = response.status is None or response.cut is not None
        if response.status is None:
            return
        whole = isinstance(response.body, bytes)
        self.send_response(response.status)
        for name, value in response.headers.items():
            self.send_header(name, value)
        if whole:
            self.send_header("Content-Length", len(response.body))
        else:
            self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        if not whole:
            for chunk in response.body:
                self.wfile.write(b"%x\r\n%s\r\n" % (len(chunk), chunk))
            self.wfile.write(b"0\r\n\r\n")
        elif self.command != "HEAD":
            self.wfile.write(response.body[: response.cut])


class Store(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.objects, self.metadata, self.uploads = {}, {}, {}
        self.expired, self.presigned = set(), 0
        self.bucket_path = "/" + BUCKET  # The bucket's path in path-style requests.
        self.virtual_host = None  # If this is set, path-style requests are refused.
        self.faults = {}  # For each operation, the faults that replace its next calls.
        self.calls = []  # The operations received so far with a valid signature.

    def handle_error(self, request, client_address):
        # Ignore clients that hang up. A bug in the mock still fails the test, as a lost response.
        pass

    def inject(self, operation, *faults):
        """Queues faults for the operation's next calls. A fault is a Response, None for a normal
        call, or a function that gets the request and a callable that handles it normally.
        """
        self.faults.setdefault(operation, []).extend(faults)

    def control(self, request):
        if request.url.path == "/_expire":
            self.expired.add(request.url.query)
        elif request.url.path != "/_presigned":
            return None
        return Response(body=b"%d" % self.presigned)

    def answer(self, request):
        self.authenticate(request)
        key = self.key_of(request)
        operation = self.operation_of(request.command, key, request.query)
        self.calls.append(operation)
        try:
            fault = self.faults.get(operation, []).pop(0)
        except IndexError:
            fault = None

        def normal():
            return getattr(self, operation)(request, key)

        return fault(request, normal) if callable(fault) else fault or normal()

    def key_of(self, request):
        start = "/" if request.headers["Host"] == self.virtual_host else self.bucket_path + "/"
        if self.virtual_host and start != "/":
            raise error(301, "PermanentRedirect", "Use the specified endpoint.")
        if not (request.url.path + "/").startswith(start):
            raise error(404, "NoSuchBucket")
        return unquote(request.url.path[len(start) :])

    @staticmethod
    def operation_of(method, key, query):
        if not key:
            return "list_uploads" if "uploads" in query else "list"
        if "uploadId" in query:
            return {"PUT": "part", "POST": "complete", "DELETE": "abort"}[method]
        return "create" if "uploads" in query else method.lower()

    # ---- signatures and checksums ----

    def authenticate(self, request):
        headers, query = request.headers, dict(request.query)
        signature = query.pop("X-Amz-Signature", None)
        if presigned := signature is not None:
            scope, signed = query["X-Amz-Credential"], query["X-Amz-SignedHeaders"]
            stamp, token = query["X-Amz-Date"], query.get("X-Amz-Security-Token", "")
        else:
            pattern = r"AWS4-HMAC-SHA256 Credential=(.+), ?SignedHeaders=(.+), ?Signature=(.+)"
            match = re.fullmatch(pattern, headers.get("Authorization", ""))
            if not match or "x-amz-content-sha256" not in headers:
                raise error(403, "AccessDenied")
            scope, signed, signature = match.groups()
            stamp, token = headers["x-amz-date"], headers.get("x-amz-security-token", "")
        key_id, names = scope.split("/")[0], signed.split(";")
        needed = {n.lower() for n in headers if re.match("host|content-md5|x-amz-", n.lower())}
        if needed - set(names):
            raise error(403, "AccessDenied", "Some headers were not signed.")
        signer_class = S3SigV4QueryAuth if presigned else S3SigV4Auth
        signer = signer_class(Credentials(key_id, secret_of(key_id)), "s3", REGION)
        url = f"http://{headers['Host']}{request.url.path}"
        copy = AWSRequest(request.command, url, {n: headers[n] for n in names}, params=query)
        copy.context["timestamp"] = stamp
        text = signer.string_to_sign(copy, signer.canonical_request(copy))
        if signature != signer.signature(text, copy) or scope != signer.scope(copy):
            raise error(403, "SignatureDoesNotMatch")
        if token != token_of(key_id):
            raise error(400, "InvalidToken")
        if key_id in self.expired:
            raise error(400, "ExpiredToken", "The provided token has expired.")
        age = time.time() - calendar.timegm(time.strptime(stamp, "%Y%m%dT%H%M%SZ"))
        if not -900 < age < int(query.get("X-Amz-Expires", 900)):
            raise error(403, "RequestTimeTooSkewed")
        claimed = headers.get("x-amz-content-sha256", "UNSIGNED-PAYLOAD")
        if claimed not in ("UNSIGNED-PAYLOAD", hashlib.sha256(request.body).hexdigest()):
            raise error(400, "XAmzContentSHA256Mismatch")
        self.presigned += presigned

    @staticmethod
    def checked_body(request):
        claimed = request.headers.get("Content-MD5")
        if claimed is None:
            raise error(400, "InvalidRequest", "Object Lock needs Content-MD5 or a checksum.")
        if base64.b64decode(claimed) != hashlib.md5(request.body).digest():
            raise error(400, "BadDigest")
        return request.body

    # ---- objects ----

    def list(self, request, _):
        # Like AWS's, these continuation tokens have characters that need escaping in a query and in
        # XML.
        token = request.query.get("continuation-token", "1+/=&")
        if not token.startswith("1+/=&") or request.query.get("list-type") != "2":
            raise error(400, "InvalidArgument", "The continuation token is incorrect.")
        prefix, after = request.query.get("prefix", ""), token[5:]
        keys = sorted(key for key in self.objects if key.startswith(prefix) and key > after)
        page, more = keys[:PAGE], len(keys) > PAGE
        text = tags(Name=BUCKET, Prefix=prefix, KeyCount=len(page), IsTruncated=str(more).lower())
        if more:
            text += tags(NextContinuationToken="1+/=&" + page[-1])
        for key in page:
            text += f"<Contents>{tags(Key=key, Size=len(self.objects[key]))}</Contents>"
        return Response(body=document("ListBucketResult", text))

    def put(self, request, key):
        self.objects[key], self.metadata[key] = self.checked_body(request), {}
        return Response(headers={"ETag": etag_of(request.body)})

    def get(self, request, key):
        if key not in self.objects:
            raise error(404, "NoSuchKey")
        data, headers = self.objects[key], dict(self.metadata.get(key, {}))
        if "Range" not in request.headers:
            return Response(200, data, headers)
        first, last = map(int, request.headers["Range"].removeprefix("bytes=").split("-"))
        headers["Content-Range"] = f"bytes {first}-{last}/{len(data)}"
        return Response(206, data[first : last + 1], headers)

    head = get

    def delete(self, _, key):
        self.objects.pop(key, None)
        return Response(204)

    # ---- multipart uploads ----

    def create(self, request, key):
        upload_id = f"{uuid.uuid4()}+/=&" * 10
        metadata = {n: v for n, v in request.headers.items() if n.lower().startswith("x-amz-meta-")}
        self.uploads[upload_id] = {"key": key, "metadata": metadata, "parts": {}}
        text = tags(Bucket=BUCKET, Key=key, UploadId=upload_id)
        return Response(body=document("InitiateMultipartUploadResult", text))

    def upload_of(self, request, key):
        upload = self.uploads.get(request.query["uploadId"])
        if upload is None or upload["key"] != key:
            raise error(404, "NoSuchUpload")
        return upload

    def part(self, request, key):
        parts = self.upload_of(request, key)["parts"]
        parts[request.query["partNumber"]] = self.checked_body(request)
        return Response(headers={"ETag": etag_of(request.body)})

    def complete(self, request, key):
        upload, parts = self.upload_of(request, key), []
        for entry in ElementTree.fromstring(request.body):
            parts.append(upload["parts"].get(entry.findtext("{*}PartNumber")))
            if parts[-1] is None or etag_of(parts[-1])[1:-1] != entry.findtext("{*}ETag").strip(
                '"'
            ):
                raise error(400, "InvalidPart")
        if any(len(part) < PART_BYTES_MIN for part in parts[:-1]):
            raise error(400, "EntityTooSmall")
        self.objects[key], self.metadata[key] = b"".join(parts), upload["metadata"]
        del self.uploads[request.query["uploadId"]]
        text = tags(Bucket=BUCKET, Key=key, ETag=f'"0-{len(parts)}"')
        return Response(body=document("CompleteMultipartUploadResult", text))

    def abort(self, request, key):
        self.upload_of(request, key)
        del self.uploads[request.query["uploadId"]]
        return Response(204)

    def list_uploads(self, request, _):
        prefix = request.query.get("prefix", "")
        found = sorted(
            (u["key"], i) for i, u in self.uploads.items() if u["key"].startswith(prefix)
        )
        text = tags(Bucket=BUCKET, IsTruncated=str(len(found) > PAGE).lower())
        for key, upload_id in found[:PAGE]:
            text += f"<Upload>{tags(Key=key, UploadId=upload_id)}</Upload>"
        return Response(body=document("ListMultipartUploadsResult", text))


def start():
    store = Store()
    threading.Thread(target=store.serve_forever, args=(0.05,), daemon=True).start()
    return store


if __name__ == "__main__":
    main_store = Store()
    print(main_store.url, flush=True)
    main_store.serve_forever()
