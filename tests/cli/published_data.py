"""Tests `init` on datasets that the library `datasets` has saved, or loads from a mock Hub.

published_data.py GRADMILL
"""

import hashlib
import http.server
import io
import json
import os
import pathlib
import re
import subprocess
import sys
import threading
import urllib.parse
from unittest import mock

import tiny_chat as tiny

COMMIT = "5ee1" * 10
CARD = """---
configs:
- config_name: main
  data_files:
  - {split: train, path: main/train-*}
  - {split: test, path: main/test-*}
- config_name: other
  data_files:
  - {split: train, path: other/*}
- config_name: stages
  data_files:
  - {split: train_sft, path: stages/train_sft-*}
  - {split: train_gen, path: stages/train_gen-*}
---
"""
FILES = {"README.md": CARD.encode()}
ASKED = []
COLUMNS = {"instruction": "question", "output": "answer"}


def entry(path):
    if path not in FILES:
        return {"type": "directory", "path": path, "oid": COMMIT, "size": 0}
    oid = hashlib.sha1(FILES[path]).hexdigest()
    return {"type": "file", "path": path, "oid": oid, "size": len(FILES[path])}


class Hub(http.server.BaseHTTPRequestHandler):
    """A mock Hugging Face Hub that serves the single dataset org/sums."""

    def log_message(self, *_):
        pass

    def answer(self, code, body=b"", **headers):
        body = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(code)
        for name, value in {
            "Content_Length": len(body),
            "X_Repo_Commit": COMMIT,
            **headers,
        }.items():
            self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        ASKED.append(url.path)
        paths = sorted({*FILES, *(name.split("/")[0] for name in FILES)})
        match urllib.parse.unquote(url.path).strip("/").split("/"):
            case ["api", "datasets", "org", "sums", "tree", _, *folder]:
                below = [p for p in paths if p.split("/")[: len(folder)] == folder != p.split("/")]
                direct = [p for p in below if p.count("/") == len(folder)]
                self.answer(
                    200, [*map(entry, below if "recursive=true" in url.query.lower() else direct)]
                )
            case ["api", "datasets", "org", "sums", "paths-info", _]:
                asked = self.rfile.read(int(self.headers["Content-Length"])).decode()
                self.answer(
                    200, [entry(p) for p in urllib.parse.parse_qs(asked)["paths"] if p in paths]
                )
            case ["api", "datasets", "org", "sums", *_]:
                siblings = [{"rfilename": name} for name in FILES]
                self.answer(200, {"id": "org/sums", "sha": COMMIT, "siblings": siblings})
            case ["datasets", "org", "sums", "resolve", _, *path] if "/".join(path) in FILES:
                name = "/".join(path)
                self.answer(200, FILES[name], ETag=f'"{entry(name)["oid"]}"')
            case ["datasets", "org", "sums", *_]:
                self.answer(404, X_Error_Code="EntryNotFound")
            case _:
                self.answer(404, X_Error_Code="RepoNotFound")

    do_HEAD = do_POST = do_GET


def init(data, *more, code=0):
    pathlib.Path("job.json").unlink(missing_ok=True)
    words = [sys.argv[1], "init", "base", data, "--json", *more]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stderr
    return json.loads(done.stdout) if code == 0 else " ".join(done.stderr.split())


def documents(data, *more):
    return init(data, *more)["dry_run"]["data"]["documents"]


def trained(data, **more):
    return gradmill.dry_run(version=3, base="base", data=data, progress=False, **more)["data"]


def evaluated(data):
    words = [sys.argv[1], "eval", "base", data, "--json"]
    return json.loads(subprocess.run(words, stdout=subprocess.PIPE, check=True).stdout)["records"]


def sums(count):
    return datasets.Dataset.from_list(
        [{"question": f"{n}?", "answer": f"{n}."} for n in range(count)]
    )


def test_a_dataset_of_the_hub():
    for name, count in (("main/train-0", 30), ("main/test-0", 7), ("other/train-0", 3)):
        sums(count).to_parquet(file := io.BytesIO())
        FILES[f"{name}.parquet"] = file.getvalue()
    result = init("hf://datasets/org/sums/main")
    assert result["dry_run"]["data"]["documents"] == 30 and result["job"]["name"] == "sums-main"
    origin = tiny.read(
        pathlib.Path(result["job"]["data"]["path"]).with_name("gradmill_source.json")
    )
    assert origin == {"source": "hf://datasets/org/sums/main", "revision": COMMIT}
    assert evaluated("hf://datasets/org/sums/main") == 7
    refusal = init("hf://datasets/org/sums", code=3)
    assert "'other'" in refusal and "hf://datasets/org/sums/CONFIG" in refusal
    assert "no such dataset" in init("hf://datasets/org/nothing", code=4)


def test_a_split_or_a_file_of_the_hub():
    for name, count in (("stages/train_sft-0", 11), ("stages/train_gen-0", 5)):
        sums(count).to_parquet(file := io.BytesIO())
        FILES[f"{name}.parquet"] = file.getvalue()
    FILES["raw.csv"] = b"question,answer\n" + b"1?,007\n" * 4
    stages = ("--config", "stages")
    assert documents("hf://datasets/org/sums", *stages, "--split", "train_sft") == 11
    assert not [path for path in ASKED if "train_gen-0.parquet" in path and "/resolve/" in path]
    assert "train_gen, train_sft" in init("hf://datasets/org/sums/stages", code=2)
    assert documents("hf://datasets/org/sums/train_gen", *stages) == 5
    assert "has no split" in init("hf://datasets/org/sums/main", "--split", "dev", code=2)
    assert documents("hf://datasets/org/sums/main/test-0.parquet") == 7
    assert documents("hf://datasets/org/sums/stages/train_*") == 16
    assert documents("hf://datasets/org/sums/raw.csv") == 4
    assert "has no file" in init("hf://datasets/org/sums/main/no.parquet", code=4)
    for data, more, count in (
        ("", {"config": "stages", "split": "train_gen"}, 5),
        ("/main", {}, 30),
        ("/main/test-0.parquet", {}, 7),
        ("/raw.csv", {}, 4),
    ):
        assert (
            trained(f"hf://datasets/org/sums{data}", columns=COLUMNS, **more)["documents"] == count
        )


def test_a_converted_dataset_needs_no_hub():
    with mock.patch.dict(os.environ, HF_HUB_OFFLINE="1"):
        assert documents("hf://datasets/org/sums/main") == 30
        assert "does not answer" in init("hf://datasets/org/sums/other", code=5)


def test_a_saved_dataset():
    rows = [{"text": word, "label": n % 2} for n, word in enumerate(tiny.WORDS)]
    classes = datasets.ClassLabel(names=["even", "odd"])
    labelled = datasets.Dataset.from_list(rows).cast_column("label", classes)
    splits = {"train": labelled.select(range(7)), "test": labelled.select(range(7, 10))}
    datasets.DatasetDict(splits).save_to_disk("saved")
    # map() leaves a cache file in the folder, which `init` must ignore.
    datasets.load_from_disk("saved").map(lambda row: {"more": 1})
    setting = init("saved")["choices"]["columns"].split("'")[1]
    data = init("saved", "--set", setting)["dry_run"]["data"]
    assert data["documents"] == 7 and evaluated("saved") == 3
    assert any(span["text"].startswith(("even", "odd")) for span in data["samples"][0]["spans"])
    columns = json.loads(setting.partition("=")[2])
    for given in ("saved", "saved/train", splits["train"], splits["train"].to_iterable_dataset()):
        assert trained(given, columns=columns)["samples"] == data["samples"]
    mixed = datasets.Features({"messages": datasets.List(datasets.Json())})
    datasets.Dataset.from_list(tiny.CHATS, features=mixed).save_to_disk("chats")
    assert init("chats")["dry_run"]["data"]["documents"] == len(tiny.CHATS)
    chats = datasets.load_from_disk("chats")
    assert trained(chats) == trained("chats") == trained(tiny.CHATS)


def test_a_validator_takes_the_schema_and_our_jobs():
    sources = pathlib.Path(__file__).parents[2]
    schema = tiny.read(sources / "docs/reference/job.schema.json")
    jsonschema.Draft7Validator.check_schema(schema)
    validator = jsonschema.Draft7Validator(schema)
    examples = [
        job for path in sources.glob("examples/**/*.json") if "data" in (job := tiny.read(path))
    ]
    assert len(examples) >= 3
    for job in (*examples, tiny.read("job.json")):
        validator.validate(job)
        assert not validator.is_valid(job | {"train": {"epoch": 1}})
    table = (sources / "src/training/data/text/text_record_fields.c").read_text()
    fields = re.findall(r'\{"(\w+)", [A-Z]+, ', table)
    job = {"name": "a", "model": {"base": "base"}, "data": {"path": "a.jsonl"}}
    assert len(fields) > 20
    validator.validate(
        job | {"data": job["data"] | {"columns": {f: f for f in fields} | {"a": None}}}
    )
    tiny.write("a.jsonl", "".join(json.dumps(chat) + "\n" for chat in tiny.CHATS))
    for change in (
        {},
        {"data": {}},
        {"data": {"kind": "arrays", "x": "x.npy"}},
        {"data": {"path": "a.jsonl", "x": "x.npy"}},
        {"data": {"path": "a.jsonl", "columns": {"question": "instruction"}}},
        {"train": {"steps": 1, "epochs": 1}},
        {"adapter": {"from": "first", "rank": 4}},
        {"model": {"base": "base", "weights": "w.safetensors"}},
    ):
        tiny.write("tried.json", job | change)
        words = [sys.argv[1], "train", "tried.json", "--dry-run"]
        taken = subprocess.run(words, capture_output=True, check=False).returncode == 0
        assert taken == validator.is_valid(job | change) == (not change), change


if __name__ == "__main__":
    hub = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hub)
    threading.Thread(target=hub.serve_forever, daemon=True).start()
    tiny.write(
        "bin/gradmill-convert",
        f"#!{sys.executable} -B\nfrom gradmill._convert import main\nmain()\n",
    )
    pathlib.Path("bin/gradmill-convert").chmod(0o755)
    for name in [name for name in os.environ if name.startswith(("HF_", "HUGGINGFACE_"))]:
        del os.environ[name]
    os.environ.update(
        PATH=os.path.abspath("bin") + os.pathsep + os.environ["PATH"],
        HF_ENDPOINT=f"http://127.0.0.1:{hub.server_port}",
        HF_HOME=os.path.abspath("cache"),
        HF_UPDATE_DOWNLOAD_COUNTS="0",
        HF_HUB_DISABLE_TELEMETRY="1",
        no_proxy="127.0.0.1",
    )
    import datasets
    import gradmill
    import jsonschema

    tiny.model("base")
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            test()
