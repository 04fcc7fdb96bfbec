"""Checks that all commands read a table the same way, and that each value either keeps its text or
is refused.
"""

import json
import os
import pathlib
import signal
import subprocess
import sys
import time
from decimal import Decimal

import gradmill
import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.feather
import pyarrow.parquet as pq
import pytest

STORED = pathlib.Path(__file__).parents[2] / "stored"
COLUMNS = {"instruction": "q", "output": "a"}


def texts(report):
    return [span["text"] for span in report["data"]["samples"][0]["spans"]]


def readings(base, table, columns=COLUMNS):
    """Yields functions that read the first sample: through `init`, and through `train` from a file
    and from memory.
    """
    pq.write_table(table, "t.parquet")
    pyarrow.feather.write_feather(table, "t.arrow")
    settings = {"columns": columns, "validation": 0}
    yield lambda: texts(gradmill.init(base, "t.parquet", **settings)["dry_run"])
    for data in ("t.parquet", "t.arrow", table):
        yield lambda data=data: texts(gradmill.dry_run(base=base, data=data, version=3, **settings))


def described(table, **features):
    metadata = json.dumps({"info": {"features": features}})
    return table.replace_schema_metadata({"huggingface": metadata})


@pytest.mark.parametrize(
    ("value", "kind", "text"),
    [
        ("é!".encode(), pa.binary(), "é!"),
        (Decimal(42), pa.decimal128(5, 0), "42"),
        (Decimal("12.50"), pa.decimal128(5, 2), "12.50"),
        (Decimal("0.00000001"), pa.decimal128(9, 8), "0.00000001"),
        (Decimal(12345678901234567891), pa.decimal128(20, 0), "12345678901234567891"),
        (3.8, pa.float32(), "3.8"),
        (np.float16(0.1), pa.float16(), "0.1"),
        (3.799999952316284, pa.float64(), "3.799999952316284"),
    ],
)
def test_a_value_keeps_its_text(base, value, kind, text):
    table = pa.table({"q": ["?"], "a": pa.array([value], kind), "scan": [b"\xff"]})
    for read in readings(base, table):
        assert read()[1] == f"{text}<|im_end|>"
    frame = table.to_pandas()
    assert texts(
        gradmill.dry_run(base=base, data=frame, columns=COLUMNS, version=3, validation=0)
    ) == [
        "user:?<|im_end|>assistant:",
        f"{text}<|im_end|>",
    ]


def test_nested_values_keep_their_text(base):
    kind = pa.struct({"x": pa.list_(pa.float32()), "b": pa.binary()})
    table = pa.table({"q": ["?"], "a": pa.array([{"x": [0.1], "b": b"m"}], kind)})
    for read in readings(base, table, COLUMNS | {"output": "{{ a.x[0] }}{{ a.b }}"}):
        assert read()[1] == "0.1m<|im_end|>"


@pytest.mark.parametrize("output", ["a", "{{ a }}"])
def test_a_value_without_text_is_refused_where_it_is_read(base, output):
    table = pa.table({"q": ["?", "?"], "a": [b"fine", b"\x89PNG\xff"]})
    for read in readings(base, table, COLUMNS | {"output": output}):
        with pytest.raises(gradmill.InputError, match=r'(:2|row 1): .*"a" is read.* not UTF-8'):
            read()


def test_the_features_of_datasets_count_everywhere(base):
    turns = [json.dumps({"role": role, "content": "x"}) for role in ("user", "assistant")]
    table = pa.table({"q": ["?"], "label": [1], "turns": [turns]})
    classes, mixed = {"names": ["no", "yes"]}, {"_type": "List", "feature": {"_type": "Json"}}
    table = described(table, label=classes, turns=mixed)
    for columns, text in (
        ({"instruction": "q", "output": "label_text"}, "yes"),
        ({"messages": "turns"}, "x"),
    ):
        for read in readings(base, table, columns):
            assert read()[1] == f"{text}<|im_end|>"
        pathlib.Path("job.json").unlink()


def test_a_reward_still_computes_with_a_decimal(base):
    def reward(prompts, price, size, **_):
        seen.append((prompts[0], price[0], size[0]))
        return [0.0, 1.0][: len(prompts)]

    seen, frame = [], pd.DataFrame({"price": [Decimal("2.50")], "size": [Decimal("1.0")]})
    objective = {"name": "grpo", "answers": 2, "tokens": 2}
    settings = {
        "objective": objective,
        "steps": 1,
        "batch": 2,
        "columns": {"prompt": "{{ size }}?"},
    }
    gradmill.train(base=base, data=frame, reward=reward, out="run", **settings)
    gradmill.evaluate(
        "run",
        {"a": [], "b": frame},
        split="b",
        reward=reward,
        tokens=2,
        columns=settings["columns"],
    )
    assert len(seen) > 1 and set(seen) == {("1.0?", 2.5, "1.0")}


def test_a_reward_gets_the_same_from_a_converted_table(base):
    def reward(prompts, price, size, **_):
        seen.add((prompts[0], price[0], size[0]))
        return [0.0, 1.0][: len(prompts)]

    seen = set()
    pq.write_table(pa.table({"price": [Decimal("2.50")], "size": [Decimal("1.00")]}), "t.parquet")
    job = {"objective": {"name": "grpo", "answers": 2, "tokens": 2}, "steps": 1, "batch": 2}
    job |= {"base": base, "columns": {"prompt": "{{ size }}?"}, "reward": reward}
    gradmill.train(data=converted("t.parquet"), out="run", **job)
    for data in ("t.parquet", pq.read_table("t.parquet")):
        gradmill.evaluate("run", data, reward=reward, tokens=2)
    assert seen == {("1.00?", 2.5, "1.00")}


def test_a_run_that_was_stopped_with_the_first_format_resumes(base):
    def stop(metrics):
        if metrics["step"] == 2:
            raise ZeroDivisionError

    def priced(price):
        return pa.table({"q": ["?", "!"], "a": [price, price]})

    job = {"base": base, "steps": 4, "batch": 1, "seq": 32, "columns": COLUMNS, "validation": 0}
    # Version 1 of the table conversion turned the decimal 2.50 into this float.
    rounded = priced(2.5).to_pylist()
    with pytest.raises(ZeroDivisionError):
        gradmill.train(data=rounded, out="run", callback=stop, **job)
    with pytest.raises(gradmill.Error, match="have changed"):
        gradmill.train(data=priced(Decimal("3.50")), out="run", resume=True, **job)
    pq.write_table(priced(Decimal("2.50")), "t.parquet")
    resumed = gradmill.train(data="t.parquet", out="run", resume=True, **job)
    assert resumed.history[0]["step"] > 2
    assert resumed.params == gradmill.train(data=rounded, out="whole", **job).params
    assert [path.name for path in pathlib.Path().glob("run*/data*")] == ["data.jsonl"]
    assert gradmill.train(data="t.parquet", out="new", **job).params != resumed.params


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_signal_stops_a_conversion_and_leaves_nothing(base, number):
    """The test uses the real converter, on a table that never ends."""
    pathlib.Path("bin").mkdir()
    converter = pathlib.Path("bin/gradmill-convert")
    converter.write_text(
        f"#!{sys.executable}\nimport time\nfrom gradmill import _convert, _tables\n"
        "_tables.file_rows = lambda *_: iter(lambda: time.sleep(0.1) or {'q': '?'}, None)\n"
        "_convert.main()\n"
    )
    converter.chmod(0o755)
    pq.write_table(pa.table({"q": ["?"]}), "t.parquet")
    words = [os.environ["GM_PROGRAM"], "init", base, "t.parquet"]
    environment = os.environ | {"PATH": os.path.abspath("bin")}
    with subprocess.Popen(words, env=environment, start_new_session=True) as init:
        try:
            while init.poll() is None and not list(pathlib.Path().glob(".gradmill-scratch-*/whole/t.jsonl")):
                time.sleep(0.01)
            (os.killpg if number == signal.SIGINT else os.kill)(init.pid, number)
            assert init.wait(60) == 9
        finally:
            if init.poll() is None:
                os.killpg(init.pid, signal.SIGKILL)
    assert sorted(os.listdir()) == ["bin", "t.parquet"]


def converted(*words):
    program = [sys.executable, "-c", "from gradmill._convert import main; main()"]
    return subprocess.check_output([*program, *words, "."], text=True).strip()


def test_a_conversion_makes_its_folder():
    pq.write_table(pa.table({"text": ["a"]}), "a.parquet")
    program = [STORED.parent / "python/bin/gradmill-convert", "a.parquet", "new/folder"]
    assert subprocess.check_output(program, text=True).startswith("new/folder/")


@pytest.mark.parametrize("prompts", ["tables/test.parquet", "tables", "lines"])
def test_generate_reads_prompts_wherever_eval_finds_records(base, prompts):
    """The answers' JSON must also keep control characters from a terminal."""
    asked = {"train": "a?", "test": "é\x9b\x7f\u202e?"}
    for folder in ("tables", "lines"):
        os.mkdir(folder)
    for split, prompt in asked.items():
        pq.write_table(pa.table({"prompt": [prompt]}), f"tables/{split}.parquet")
        pathlib.Path(f"lines/{split}.jsonl").write_text(json.dumps({"prompt": prompt}))
    words = [os.environ["GM_PROGRAM"], "generate", base, "--prompts", prompts, "--tokens", "1"]
    environment = os.environ | {"PATH": f"{STORED.parent}/python/bin:{os.environ['PATH']}"}
    printed = subprocess.check_output(words, env=environment).decode()
    assert json.loads(printed)["prompt"] == asked["test"]
    assert printed.strip().isprintable() and "é" in printed
    subprocess.run([*words, "--out", "answers.jsonl"], env=environment, check=True)
    assert pathlib.Path("answers.jsonl").read_bytes().decode() == printed


def test_only_its_owner_can_read_a_converted_table(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    pq.write_table(pa.table({"text": ["a", "b"]}), "a.parquet")
    folder = pathlib.Path(converted("a.parquet")).parent
    assert folder.stat().st_mode & 0o777 == 0o700
    folder.chmod(0o755)  # An earlier release has made it so.
    converted("a.parquet")
    assert folder.stat().st_mode & 0o777 == 0o700


def test_results_of_the_first_format_replay_from_their_tables(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    subprocess.run(["tar", "--no-same-owner", "-xJf", STORED / "parquet1.txz"], check=True)
    old = converted("--format", "1", "a.parquet")
    for result, data in (
        ("trained", "a.parquet"),
        ("trained", pd.read_parquet("a.parquet")),
        ("trained", pq.read_table("a.parquet")),
        ("alike", "b.parquet"),
        ("alike", iter(pq.read_table("b.parquet").to_pylist())),
        ("converted", "a.parquet"),
        ("converted", old),
    ):
        assert gradmill.verify(result, base="base", data=data, replay="all")["level"] == "all"
    with pytest.raises(gradmill.Error, match="another digest"):
        gradmill.verify("trained", base="base", data="b.parquet")

    # Results made with version 2 of the conversion depend on these exact bytes, so they must not
    # change.
    assert (
        pathlib.Path(converted("a.parquet")).read_bytes()
        == (STORED / "parquet2.jsonl").read_bytes()
    )
    job = {"columns": {"instruction": "price", "output": "note"}, "validation": 0}
    new = gradmill.init("base", "a.parquet", **job)
    assert new["job"]["data"]["path"] != old and "<not text>" not in json.dumps(new["dry_run"])
    with pytest.raises(gradmill.InputError, match="earlier releases wrote.*missing_values"):
        gradmill.init("base", old, out="old.json", **job)
    gradmill.init("base", old, out="old.json", allow=["missing_values"], **job)
    gradmill.train(base="base", data="a.parquet", steps=1, batch=2, out="new", **job)
    assert gradmill.verify("new", base="base", data="a.parquet", replay="all")["level"] == "all"
