"""Tests the S3 client against s3_mock.py: test_faults.py BUCKET_CLIENT [TEST...].

Each test has its own server and folder. The tests run in parallel, because most of their time goes
to the waits between retries.
"""

import os
import random
import subprocess
import sys
import tempfile
import threading
import traceback
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import botocore.config
import botocore.exceptions
import s3_mock
from s3_mock import BUCKET, REGION, Response, document, error, profile, secret_of, tags, token_of

CLIENT = sys.argv[1]
TRIES = 6  # How often the client attempts a request that keeps failing.
LARGE = random.Random(1).randbytes(s3_mock.PART_BYTES_MIN + 1000)
SLOW_DOWN = error(503, "SlowDown", "Please reduce your request rate.")
LOST = Response(None)
PAGE_OF_HTML = Response(body=b"<html><body>Please sign in.</body></html>")


def variables(key_id):
    return {
        "AWS_ACCESS_KEY_ID": key_id,
        "AWS_SECRET_ACCESS_KEY": secret_of(key_id),
        "AWS_SESSION_TOKEN": token_of(key_id),
    }


def fetch(url):
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url).read()
    except urllib.error.HTTPError as refusal:
        return refusal.read()


class Scene:
    def __init__(self, folder):
        self.folder, self.store, self.clients = Path(folder), s3_mock.start(), []
        self.over = threading.Event()
        self.keys = self.folder / ".aws" / "credentials"
        self.keys.parent.mkdir()
        self.keys.write_text(profile("AKIA1"))

    def close(self):
        self.over.set()
        for client in self.clients:
            client.stdin.close()
        codes = [client.wait() for client in self.clients]
        self.store.shutdown()
        assert not any(codes), codes

    def open(self, expect="OK", origin=None, **settings):
        kept = {n: v for n, v in os.environ.items() if n.endswith(("SAN_OPTIONS", "LIBRARY_PATH"))}
        ours = {"HOME": self.folder, "AWS_REGION": REGION, "AWS_ENDPOINT_URL": self.store.url}
        command = [CLIENT, f"s3://{BUCKET}/blobs", self.folder, origin or self.store.url]
        pipe, env = subprocess.PIPE, kept | ours | settings
        self.clients.append(subprocess.Popen(command, stdin=pipe, stdout=pipe, text=True, env=env))
        return self.reply(expect)

    def reply(self, expect):
        """Reads the client's reply. Returns its output lines after a success, or else its error
        message.
        """
        lines = []
        while not (line := self.clients[-1].stdout.readline()).startswith("= "):
            assert line, "the client has ended"
            lines.append(line.strip())
        _, status, message = line.rstrip("\n").split(" ", 2)
        assert status == expect, f"expected {expect}: {line}"
        return lines if status == "OK" else message

    def run(self, command, expect="OK"):
        if not self.clients:
            self.open()
        print(command, file=self.clients[-1].stdin, flush=True)
        return self.reply(expect)

    def put(self, name, data, expect="OK"):
        (self.folder / name).write_bytes(data)
        result = self.run(f"put {name}", expect)
        assert expect != "OK" or self.store.objects[f"blobs/{name}"] == data
        return result

    def fill(self, count):
        self.store.objects.update({f"blobs/f{i:04}": b"x" * (i % 7) for i in range(count)})
        return [f"f{i:04} {i % 7}" for i in range(count)]

    def count(self, operation):
        return self.store.calls.count(operation)

    def boto(self, key_id="ASIA1", secret=None):
        config = botocore.config.Config(signature_version="s3v4", proxies={})
        session = boto3.Session(key_id, secret or secret_of(key_id), token_of(key_id), REGION)
        return session.client("s3", endpoint_url=self.store.url, config=config)


def edited(old, new):
    def fault(_, normal):
        response = normal()
        assert old in response.body
        response.body = response.body.replace(old, new, 1)
        return response

    return fault


def shortened(size):
    """Returns a fault that truncates the XML body, but leaves the HTTP framing intact."""
    return lambda _, normal: Response(body=normal().body[:size])


def done_but(response):
    return lambda _, normal: normal() and response


# ---- the mock itself ----


def test_boto3_and_the_client_read_each_others_objects(s):
    boto, listed = s.boto(), s.fill(1001)
    pages = boto.get_paginator("list_objects_v2").paginate(Bucket=BUCKET, Prefix="blobs/")
    assert [f"{o['Key'][6:]} {o['Size']}" for page in pages for o in page["Contents"]] == listed
    where = {"Bucket": BUCKET, "Key": "blobs/theirs"}
    upload = where | {"UploadId": boto.create_multipart_upload(**where)["UploadId"]}
    assert (
        boto.list_multipart_uploads(Bucket=BUCKET)["Uploads"][0]["UploadId"] == upload["UploadId"]
    )
    parts = [{"PartNumber": 1, "ETag": boto.upload_part(**upload, PartNumber=1, Body=b"a")["ETag"]}]
    boto.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    s.run("get theirs")
    assert (s.folder / "theirs").read_bytes() == b"a"
    s.put("ours", LARGE)
    where = {"Bucket": BUCKET, "Key": "blobs/ours"}
    assert boto.get_object(**where)["Body"].read() == LARGE
    assert fetch(boto.generate_presigned_url("get_object", where)) == LARGE
    try:
        s.boto(secret="wrong").list_objects_v2(Bucket=BUCKET)
        raise AssertionError("a wrong signature was accepted")
    except botocore.exceptions.ClientError as refusal:
        assert refusal.response["Error"]["Code"] == "SignatureDoesNotMatch"


# ---- listing ----


def test_a_listing_follows_tokens_and_skips_the_objects_of_others(s):
    listed = s.fill(2001)
    s.store.objects.update({"blobs/a/b": b"", "blobs/<Size>&": b"", "blobs/" + "k" * 1018: b""})
    s.store.inject("list", edited(b"1+/=&amp;", b"1&#43;&#x2F;=&#38;"))
    assert s.run("list") == listed
    assert s.count("list") == 3


def listing_survives(s, *faults):
    """Injects the faults on a listing's first and last page. No object may be missed or listed
    twice.
    """
    listed = s.fill(1002)
    s.store.inject("list", *faults, None, *faults)
    assert s.run("list") == listed
    assert s.count("list") == 2 * len(faults) + 2


def test_a_listing_is_retried_after_errors(s):
    listing_survives(s, SLOW_DOWN, LOST, error(200, "InternalError"), Response(body=b"<L", cut=1))


def test_a_listing_is_retried_when_it_is_no_listing(s):
    listing_survives(s, Response(), PAGE_OF_HTML, shortened(-len("</ListBucketResult>")))


def test_a_listing_is_retried_when_it_is_damaged(s):
    listing_survives(
        s,
        edited(b"</Contents>", b""),
        edited(b"<Size>0</Size>", b"<Size>-1</Size>"),
        edited(b"<IsTruncated>", b"<IsTruncated>perhaps "),
        lambda _, normal: Response(body=normal().body + b"\0<"),
    )


def test_a_store_that_stays_overloaded_is_named(s):
    s.store.inject("list", *[SLOW_DOWN] * TRIES)
    assert "503 SlowDown: Please reduce" in s.run("list", "IO")


def test_a_page_of_html_is_not_an_empty_bucket(s):
    s.store.inject("list", *[PAGE_OF_HTML] * TRIES)
    assert "not a complete <ListBucketResult>" in s.run("list", "IO")


def test_a_partial_listing_needs_a_new_token(s):
    more = tags(IsTruncated="true")
    without = Response(body=document("ListBucketResult", more))
    same = Response(body=document("ListBucketResult", more + tags(NextContinuationToken="1")))
    s.store.inject("list", same, *[same, without] * (TRIES // 2))
    assert "continuation token" in s.run("list", "IO")


def test_a_message_of_the_store_stays_text(s):
    s.store.inject("list", error(403, "AccessDenied", "a\x1b[2J\nb"))
    assert s.run("list", "REFUSED").endswith("403 AccessDenied: a?[2J?b")
    assert s.count("list") == 1


# ---- single objects ----


def test_uploads_carry_a_checksum(s):
    for size in (0, 1, 55, 56, 64, 100_000, len(LARGE)):
        s.put(f"f{size}", LARGE[:size])
    assert (s.count("put"), s.count("part")) == (6, 2)


def test_bytes_damaged_in_transit_are_sent_again(s):
    def damage(request, normal):
        request.body = bytes([request.body[0] ^ 1]) + request.body[1:]
        return normal()

    s.store.inject("put", damage)
    s.store.inject("part", damage)
    s.put("small", b"data")
    s.put("large", LARGE)
    assert (s.count("put"), s.count("part")) == (2, 3)


def test_an_upload_is_not_stored_just_because_somebody_says_200(s):
    s.store.inject("put", PAGE_OF_HTML)
    s.put("a", b"data")


def test_only_the_files_that_failed_are_sent_again(s):
    names = [f"f{i}" for i in range(16)]
    for name in names:
        (s.folder / name).write_text(name)
    s.store.inject("put", None, SLOW_DOWN, None, SLOW_DOWN)
    s.run("put " + " ".join(names))
    assert s.store.objects == {f"blobs/{name}": name.encode() for name in names}
    assert s.count("put") == 18


def test_a_download_is_whole_or_absent(s):
    s.store.objects["blobs/a"] = b"data"
    s.store.inject("get", Response(body=b"data", cut=2), Response(204), Response(206, b"da"))
    s.run("get a")
    assert (s.folder / "a").read_bytes() == b"data"
    s.run("get gone")
    assert not (s.folder / "gone").exists()


def test_a_missing_bucket_is_not_a_missing_object(s):
    s.store.inject("get", Response(404, b"<html>Not found</html>"), error(404, "NoSuchBucket"))
    s.store.inject("delete", error(404, "NoSuchBucket"), error(404, "NoSuchKey"), Response(404))
    assert "404" in s.run("get a", "NOT_FOUND")
    assert "NoSuchBucket" in s.run("get a", "NOT_FOUND")
    assert "NoSuchBucket" in s.run("drop a", "NOT_FOUND")
    s.run("drop a b")


# ---- multipart uploads ----


def sent_once(s):
    s.put("large", LARGE)
    later = s.store.calls[s.store.calls.index("complete") :]
    assert set(later) <= {"complete", "head"}, s.store.calls


def test_a_slow_completion_is_waited_for(s):
    def chunks(normal):
        yield s3_mock.DECLARATION
        # The total delay exceeds the stall timeout, and the rate is below 1 byte/s.
        for _ in range(3):
            s.over.wait(4)
            yield b" "
        yield normal().body.removeprefix(s3_mock.DECLARATION)

    s.store.inject("complete", lambda _, normal: Response(body=chunks(normal)))
    s.open(GM_STALL_S="1")
    sent_once(s)
    assert (s.count("complete"), s.count("head")) == (1, 0)


def test_a_completion_that_stays_silent_is_retried(s):
    s.store.inject("complete", lambda *_: s.over.wait() and LOST)
    s.open(GM_STALL_S="1")
    sent_once(s)


def test_a_completion_whose_response_was_lost_is_recognised(s):
    s.store.inject("complete", done_but(LOST))
    # Fail the HEAD checks too, so that the retried completion gets NoSuchUpload.
    s.store.inject("head", SLOW_DOWN, SLOW_DOWN)
    sent_once(s)
    assert s.count("complete") >= 3


def test_a_200_is_no_completion_without_its_result(s):
    blanks = Response(body=s3_mock.DECLARATION + b"   ")
    s.store.inject("complete", error(200, "InternalError"), blanks, PAGE_OF_HTML, SLOW_DOWN)
    sent_once(s)


def test_an_older_object_is_not_taken_for_the_completed_upload(s):
    def forget(_, normal):
        s.store.uploads.clear()
        return normal()

    s.put("large", LARGE[::-1])
    s.store.inject("complete", forget)
    s.put("large", LARGE)
    assert s.count("create") == 3


def test_the_start_and_the_parts_of_an_upload_are_checked(s):
    nameless = Response(body=document("InitiateMultipartUploadResult", "<UploadId/>"))
    s.store.inject("create", SLOW_DOWN, PAGE_OF_HTML, nameless)
    s.store.inject("part", Response(), SLOW_DOWN)
    s.put("large", LARGE)
    assert (s.count("create"), s.count("part")) == (4, 4)


def test_abandoned_uploads_are_removed_despite_faults(s):
    keys = [f"blobs/a{i}" for i in range(1002)] + ["blobs/desk-2/a", "other"]
    s.store.uploads = {f"{i}+&": {"key": key} for i, key in enumerate(keys)}
    s.store.inject("list_uploads", SLOW_DOWN, PAGE_OF_HTML, shortened(300))
    s.store.inject("abort", None, SLOW_DOWN)
    s.run("tidy")
    assert [upload["key"] for upload in s.store.uploads.values()] == keys[-2:]


def test_an_upload_that_could_not_be_aborted_is_removed_later(s):
    s.store.inject("complete", error(403, "AccessDenied"))
    s.store.inject("abort", error(403, "AccessDenied"))
    s.put("large", LARGE, "REFUSED")
    assert len(s.store.uploads) == 1
    s.put("large", LARGE)
    assert not s.store.uploads


# ---- credentials ----


def test_renewed_credentials_are_used_without_a_restart(s):
    path = s.folder / "keys"
    path.write_text(profile("AKIA1") + profile("ASIA1", "broker"))
    s.open(AWS_SHARED_CREDENTIALS_FILE=path, AWS_PROFILE="broker")
    s.put("a", b"data")
    assert fetch(s.run("address a")[0]) == b"data"
    s.store.expired.add("ASIA1")
    assert f"have expired; renew profile [broker] in {path}" in s.run("list", "IO")
    assert b"ExpiredToken" in fetch(s.run("address a")[0])
    path.write_text(profile("ASIA2", "broker"))
    assert s.run("list") == ["a 4"]
    assert fetch(s.run("address a")[0]) == b"data"


def test_an_upload_outlives_its_credentials(s):
    def renew(*_):
        s.store.expired.add("ASIA1")
        s.keys.write_text(profile("ASIA2"))
        return error(403, "InvalidAccessKeyId")

    s.keys.write_text(profile("ASIA1"))
    s.store.inject("complete", renew)
    sent_once(s)


def test_a_credentials_file_that_goes_missing_is_named(s):
    s.open()
    s.keys.unlink()
    assert str(s.keys) in s.run("list", "IO")
    s.keys.write_text(profile("AKIA2"))
    s.run("list")


def test_the_environment_comes_first_and_cannot_be_renewed(s):
    s.open(**variables("ASIA1"))
    s.put("a", b"data")
    s.store.expired.add("ASIA1")
    message = s.run("list", "IO")
    assert "400 ExpiredToken" in message and "AWS_SESSION_TOKEN cannot be renewed" in message


def test_missing_or_wrong_credentials_are_named(s):
    assert "AWS_SECRET_ACCESS_KEY is not set" in s.open("USAGE", AWS_ACCESS_KEY_ID="AKIA1")
    assert f"{s.keys}: there is no profile [other]" in s.open("USAGE", AWS_PROFILE="other")
    assert "or a shared credentials file" in s.open("USAGE", HOME=s.folder / "nobody")
    s.open(**variables("AKIA1") | {"AWS_SECRET_ACCESS_KEY": "wrong"})
    assert "SignatureDoesNotMatch" in s.run("list", "REFUSED")


# ---- addresses ----


def test_an_endpoint_may_have_a_path(s):
    s.store.bucket_path = f"/storage/v1/{BUCKET}"
    s.open(AWS_ENDPOINT_URL=s.store.url + "/storage/v1/")
    s.put("a", b"data")
    assert s.run("list") == ["a 4"]


def test_virtual_hosted_addresses(s):
    """The mock is also the HTTP proxy, so the made-up host name is never resolved."""
    s.store.virtual_host = f"{BUCKET}.s3.invalid"
    settings = {"AWS_ENDPOINT_URL": "http://S3.invalid:80", "http_proxy": s.store.url}
    s.open(**settings)
    assert "GRADMILL_S3_ADDRESSING" in s.run("list", "IO")
    assert "path or virtual" in s.open("USAGE", GRADMILL_S3_ADDRESSING="host", **settings)
    s.open(origin="http://s3.invalid", GRADMILL_S3_ADDRESSING="virtual", **settings)
    s.put("a", b"data")
    assert s.run("list") == ["a 4"]
    [url] = s.run("address a")
    assert url.startswith(f"http://{BUCKET}.s3.invalid/blobs/a?")
    request = urllib.request.Request(url)
    request.set_proxy(s.store.url.removeprefix("http://"), "http")
    assert fetch(request) == b"data"


def run_test(name):
    with tempfile.TemporaryDirectory() as folder:
        scene = Scene(folder)
        try:
            globals()[name](scene)
        finally:
            scene.close()


if __name__ == "__main__":
    for variable in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[variable]  # boto3 would otherwise pick up the user's AWS settings.
    tests = sys.argv[2:] or [name for name in globals() if name.startswith("test_")]
    with ThreadPoolExecutor(len(tests)) as pool:
        outcomes = {name: pool.submit(run_test, name) for name in tests}
    failed = [name for name in tests if outcomes[name].exception()]
    for name in failed:
        print(f"FAILED: {name}", *traceback.format_exception(outcomes[name].exception()), sep="\n")
    print(f"{len(tests) - len(failed)} of {len(tests)} passed")
    sys.exit(bool(failed))
