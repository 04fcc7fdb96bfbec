"""Tests verifying a result's provenance through the Python API."""

import os
import pathlib
import shutil
import threading

import gradmill
import pytest


def test_a_cancelled_replay_continues_and_a_changed_file_raises(base, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    data = tmp_path / "texts.jsonl"
    data.write_text("".join(f'{{"prompt": "tide", "completion": " {n}"}}\n' for n in range(9)))
    run = gradmill.train(base=base, data=data, adapter={"rank": 2}, steps=6, batch=2, out="out")
    assert gradmill.verify(run.out)["level"] == "files"
    assert gradmill.verify(run.out, base=base, inputs={"data": [data]})["level"] == "inputs"

    cancel, steps = threading.Event(), []

    def hear(event):
        if event["event"] == "step":
            steps.append(event["step"])
            cancel.set()

    whole = {"base": base, "data": data, "replay": "all", "on_event": hear}
    try:
        outcome = gradmill.verify(run.out, **whole, cancel=cancel)
    except gradmill.CancelledError:
        outcome = gradmill.verify(run.out, **whole)
    assert outcome["level"] == "all" and outcome["established"].startswith("Reproduced")
    assert steps == [1, 2, 3, 4, 5, 6]

    pathlib.Path("out/tokenizer.json").write_text("{}")
    with pytest.raises(gradmill.Error, match=r"tokenizer\.json: does not have the digest"):
        gradmill.verify(run.out)


def test_a_pulled_result_takes_rows_with_the_columns_of_its_record(base, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    rows = [{"ask": "tide", "say": f" {n}", "picture": b"\xff"} for n in range(9)]
    columns = {"prompt": "ask", "completion": "say", "picture": None}
    gradmill.train(base=base, data=rows, columns=columns, adapter={}, steps=2, batch=2, out="out")
    cache = pathlib.Path(os.environ["HF_HOME"], "hub", "models--org--tuned")
    snapshot = shutil.copytree("out", cache / "snapshots" / ("1" * 40))
    outcome = gradmill.verify(f"org/tuned@{snapshot.name}", base=base, data=rows, replay="all")
    assert (outcome["level"], outcome["folder"]) == ("all", str(snapshot))
    assert "job.json" not in outcome["unchecked_files"]
