"""What a notebook needs after a first run, and messages in Python's terms."""

import json
import logging
import pathlib
import threading

import gradmill
import pandas as pd
import pytest


def test_a_cell_runs_again_and_its_result_merges(job, base):
    first = gradmill.train(**job, out="out")
    with pytest.raises(gradmill.Error, match=r'another out=.*overwrite=True.*adapter=\{"from"'):
        gradmill.train(**job, out="out")
    assert gradmill.train(**job, lr=0.1, out="out", overwrite=True).params != first.params
    run = gradmill.train(**job, out="out", overwrite=True)
    assert run.params == first.params
    gradmill.train(**job, out="at-once", merge=True)
    for _ in range(2):
        assert gradmill.merge(run.out / "best", out="merged", overwrite=True)["update_kept"] is None
    merged, at_once = (pathlib.Path(out, "model.safetensors") for out in ("merged", "at-once"))
    assert merged.read_bytes() == at_once.read_bytes()
    assert 0 < gradmill.merge(run, out="half", base=base, half=True)["update_kept"] <= 1
    assert gradmill.train(**{**job, "adapter": {"from": run}}, out="more").params != run.params


def test_resume_keeps_the_job_and_its_options_and_refuses_a_path(job, caplog):
    gradmill.train(**job, out="out")
    gradmill.train(**job, lr=0.1, out="out", overwrite=True)
    cancel = threading.Event()
    options = {"merge": True, "keep_checkpoints": 0, "overwrite": True}
    with pytest.raises(gradmill.CancelledError, match="resume=True continues"):
        gradmill.train(**job, **options, out="out", cancel=cancel, callback=lambda _: cancel.set())
    with pytest.raises(gradmill.InputError, match="not a path"):
        gradmill.train(out="out", resume="out/checkpoint-1")
    with pytest.raises(gradmill.Error, match=r"train\.batch was 2 and is 4"):
        gradmill.train(out="out", resume=True, batch=4)
    run = gradmill.train(out="out", resume=True)
    assert (run.result["weights"], run.result["best_path"]) == ("model.safetensors", None)
    assert gradmill.train(**job, out="new", resume=True).params == run.params
    assert "starts from step 0" in caplog.text


@pytest.mark.parametrize(
    ("argument", "hint"),
    [
        ("warmup_steps", 'schedule={"warmup": ...}'),
        ("save_steps", '"save_every"'),
        ("eval_steps", '"eval_every"'),
        ("gradient_accumulation_steps", '"shards"'),
        ("weight_decay", 'optimizer={"weight_decay": ...}'),
        ("max_seq_length", '"seq"'),
        ("load_in_4bit", '"quantize"'),
        ("beta", 'objective={"name": "dpo", "beta": ...}'),
        ("lora_alpha", 'adapter={"alpha": ...}'),
        ("model", '"base"'),
        ("train_dataset", '"data"'),
        ("peft_config", '"adapter"?'),
        ("output_dir", "out= names"),
        ("save_total_limit", "keep_checkpoints="),
        ("report_to", "leave it out"),
    ],
)
def test_the_arguments_of_trl_get_hints(job, argument, hint):
    with pytest.raises(gradmill.InputError) as caught:
        gradmill.dry_run(**job, **{argument: 1})
    assert hint in caught.value.message


def test_advice_names_keywords(job, caplog):
    pairs = [{"prompt": "Fog?", "chosen": "Aye.", "rejected": "No."}] * 4
    with pytest.raises(gradmill.InputError, match='needs objective="dpo"$'):
        gradmill.dry_run(**{**job, "data": pairs})
    with caplog.at_level(logging.WARNING):
        assert gradmill.dry_run(**{**job, "data": pairs}, objective="dpo")["seq"] == job["seq"]
    assert 'set columns={"instruction": "prompt"}.' in caplog.text
    with pytest.raises(gradmill.InputError, match='found "data.csv", "--out"'):
        gradmill.dry_run(**{**job, "data": [{"data.csv": 1, "--out": 2}]})


def test_a_table_means_the_same_by_path_as_a_frame_and_in_parquet(job, chats, caplog):
    turns = [{"prompt": c["messages"][:1], "completion": c["messages"][1:]} for c in chats]
    pathlib.Path("set").mkdir()
    pathlib.Path("set/README.md").write_text("# Chats")
    pd.DataFrame(turns).to_parquet("set/train.parquet")
    pd.DataFrame(turns).map(json.dumps).to_csv("turns.csv", index=False)
    sources = ("turns.csv", pd.read_csv("turns.csv"), "set/*")
    plans = [gradmill.dry_run(**{**job, "data": data})["data"] for data in (turns, *sources)]
    assert plans[1:] == plans[:-1]
    assert "README.md is left out" in caplog.text
    pathlib.Path("turns.csv").rename("set/turns.csv")
    with pytest.raises(gradmill.InputError, match="both Parquet files and"):
        gradmill.dry_run(**{**job, "data": "set/*"})


def test_an_override_may_be_none(job):
    run = gradmill.train(**job, set={"model.config": {"initializer_range": None}}, out="out")
    noted = json.loads((run.out / "base_config_overrides.json").read_text())
    assert noted == {"initializer_range": None}
