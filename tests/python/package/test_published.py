"""Tests that `init` accepts datasets in their published form, from Python and through
`gradmill-convert`.
"""

import json
import os
import pathlib
import subprocess
import sys

import gradmill
import pyarrow as pa
import pyarrow.feather
import pyarrow.parquet as pq
import pytest


def table(count, first=0):
    rows = [{"question": f"{n}?", "answer": f"{n}."} for n in range(first, first + count)]
    return pa.Table.from_pylist(rows)


def counts(result):
    return [result["dry_run"]["data"][f"{split}_samples"] for split in ("training", "validation")]


@pytest.fixture
def published():
    pathlib.Path("set/data").mkdir(parents=True)
    pathlib.Path("set/README.md").write_text("# Sums")
    pq.write_table(table(12), "set/data/train-00000-of-00002.parquet")
    pq.write_table(table(8, 12), "set/data/train-00001-of-00002.parquet")
    pq.write_table(table(5, 20), "set/data/validation-00000-of-00001.parquet")
    pq.write_table(table(7, 25), "set/data/test-00000-of-00001.parquet")


def test_splits_are_converted_once_for_each_revision(base, published):
    result = gradmill.init(base, "set", out="a.json")
    assert counts(result) == [20, 5] and result["job"]["name"] == "set"
    (source,) = pathlib.Path().glob("set.*/gradmill_source.json")
    origin, written = json.loads(source.read_text()), source.stat().st_mtime_ns
    assert origin["source"] == os.path.abspath("set") and len(origin["revision"]) == 64
    assert gradmill.init(base, "set", out="b.json")["job"] == result["job"]
    assert source.stat().st_mtime_ns == written
    pq.write_table(table(9, 100), "set/data/train-00001-of-00002.parquet")
    assert counts(gradmill.init(base, "set", out="c.json")) == [21, 5]
    assert counts(gradmill.init(base, "set/*/*.parquet", out="d.json")) == [21, 5]
    assert gradmill.train("a.json", steps=1, out="run").params


def test_one_file_is_the_users_choice(base):
    pyarrow.feather.write_feather(table(6), "test.feather")
    with pa.ipc.new_stream("stream.arrow", table(6).schema) as stream:
        stream.write_table(table(6))
    for name in ("test.feather", "stream.arrow"):
        assert counts(gradmill.init(base, name, out=f"{name}.json", validation=0)) == [6, 0]


def test_an_image_is_refused_until_it_is_left_out(base):
    pq.write_table(table(2).append_column("image", [[b"\xff", b"\xfe"]]), "a.parquet")
    columns = {"instruction": "question", "output": "answer"}
    with pytest.raises(gradmill.InputError, match="only text"):
        gradmill.init(base, "a.parquet", columns=columns)
    assert gradmill.init(base, "a.parquet", columns=columns | {"image": None})


def test_the_command_line_runs_the_converter_or_says_how_to_get_it(base, published):
    def init(data):
        words = [os.environ["GM_PROGRAM"], "init", base, data, "--json", "--out", "jobs/job.json"]
        environment = os.environ | {"PATH": os.path.abspath("bin")}
        return subprocess.run(words, env=environment, capture_output=True, text=True, check=False)

    pathlib.Path("jobs").mkdir()
    for data in ("set", "hf://datasets/org/name"):
        refused = init(data)
        assert refused.returncode == 3
        assert "pip install 'gradmill[data]'" in " ".join(refused.stderr.split())
    script = pathlib.Path("bin/gradmill-convert")
    script.parent.mkdir()
    script.write_text(f"#!{sys.executable}\nfrom gradmill._convert import main\nmain()\n")
    script.chmod(0o755)
    pathlib.Path("damaged.parquet").write_text("<html>")
    refused = init("damaged.parquet")
    assert refused.returncode == 3 and "damaged.parquet: " in refused.stderr
    assert not list(pathlib.Path("jobs").iterdir())
    result = json.loads(init("set").stdout)
    assert counts(result) == [20, 5] and result["job"]["data"]["validation"].startswith("set.")


def test_a_job_file_with_a_list_of_files_can_be_changed_elsewhere(base, chats):
    pathlib.Path("jobs").mkdir()
    for name, rows in (("a", chats[:3]), ("b", chats[3:7])):
        pathlib.Path(f"jobs/{name}.jsonl").write_text("".join(json.dumps(r) + "\n" for r in rows))
    job = {"name": "two", "model": {"base": str(base)}, "data": {"path": ["a.jsonl", "b*"]}}
    pathlib.Path("jobs/job.json").write_text(json.dumps(job))
    assert gradmill.dry_run("jobs/job.json", seq=32)["data"]["documents"] == 7
    assert gradmill.train("jobs/job.json", seq=32, steps=1, out="run", overwrite=True).params


@pytest.mark.parametrize("version", [1, 2])
def test_a_reward_gets_a_column_under_either_spelling(base, version):
    def reward(Answer, answer, **_):
        seen.append((Answer, answer))
        return [0.0, 1.0]

    seen = []
    pathlib.Path("a.csv").write_text("Prompt,Answer\n1?,one\n")
    objective = {"name": "grpo", "answers": 2, "tokens": 2}
    settings = {"objective": objective, "version": version, "steps": 1, "batch": 2}
    gradmill.train(base=base, data="a.csv", reward=reward, out="run", **settings)
    assert seen == [(["one"] * 2, ["one"] * 2)]
