"""Tests what a notebook user does after a first run, and that messages use Python's terms."""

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
    with pytest.raises(gradmill.Error, match=r'is complete.*adapter=\{"from"'):
        gradmill.train(out="out", resume=True)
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


def test_resume_keeps_the_job_and_its_options_and_refuses_a_path(job, chats, caplog):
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
    with pytest.raises(gradmill.Error, match="the rows of data= have changed"):
        gradmill.train(**{**job, "data": chats[::-1]}, out="out", resume=True)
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
        ("args", "a setting of its own"),
        ("formatting_func", "beforehand"),
        ("config", 'set={"model.config": ...}'),
        ("bf16", '"precision"'),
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
    with pytest.raises(gradmill.InputError, match='"--out and --resume"'):
        gradmill.dry_run(**{**job, "data": [{"--out and --resume": 2}]})
    with pytest.raises(gradmill.Error, match="/my --resume --out.jsonl: "):
        gradmill.dry_run(**{**job, "data": "my --resume --out.jsonl"})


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


@pytest.mark.parametrize(
    "setting",
    [{"model.config": {"initializer_range": None}}, {"model.config.initializer_range": None}],
)
def test_an_override_may_be_none(job, setting):
    run = gradmill.train(**job, set=setting, out="out")
    noted = json.loads((run.out / "base_config_overrides.json").read_text())
    assert noted == {"initializer_range": None}


def test_overwrite_replaces_the_job_and_the_rows_that_it_wrote(job, chats, caplog):
    def files():
        paths = [*run.out.glob("job*"), *pathlib.Path("out.private").glob("*data*")]
        return {path.name: path.read_text() for path in paths}

    gradmill.train(**job, out="out")
    run = gradmill.train(**{**job, "data": chats[:10]}, out="out", overwrite=True)
    before = files()
    assert sorted(before) == ["data.jsonl", "job.json"] and before["data.jsonl"].count("\n") == 10
    assert gradmill.train("out/job.json", out="again").params == run.params
    with pytest.raises(gradmill.InputError):
        gradmill.train(**{**job, "data": [{"neither": 1}]}, out="out", overwrite=True)
    assert files() == before
    again = gradmill.train(**{**job, "data": "out.private/data.jsonl"}, out="out", overwrite=True)
    assert again.params == run.params and sorted(files()) == sorted(before)
    assert "also has" not in caplog.text
    (run.out / "job.json").write_text("mine")
    gradmill.train(**job, out="out", overwrite=True)
    assert files()["job.json"] == "mine" and not (run.out / "state").exists()
    assert f"job is job-2.json; {run.out} also has job.json, which" in caplog.text


def test_marks_in_partitions_and_indexes_are_read(job, chats):
    frame = pd.DataFrame(chats).assign(label=[i % 2 == 0 for i in range(len(chats))])
    frame.to_parquet("parts", partition_cols=["label"])
    for data in ("parts/**/*.parquet", frame.set_index("label")):
        with pytest.raises(gradmill.InputError, match="marks a record"):
            gradmill.dry_run(**{**job, "data": data})
    months = pd.period_range("2020", periods=len(chats), freq="M", name="month")
    assert gradmill.dry_run(**{**job, "data": pd.DataFrame(chats, index=months)})["data"]
    assert gradmill.dry_run(**{**job, "data": "parts/label=true/*.parquet"})["data"]


def test_a_column_that_is_no_json_is_left_out_as_advised(job, chats):
    rows = [chat | {"blob": b"x"} for chat in chats]
    with pytest.raises(gradmill.InputError, match=r'columns=\{"blob": None\}'):
        gradmill.dry_run(**{**job, "data": rows})
    assert gradmill.dry_run(**{**job, "data": rows}, columns={"blob": None})["data"]


def test_advice_can_be_followed(job):
    pairs = [{"prompt": "Fog?", "chosen": "Aye.", "rejected": "No."}] * 4
    assert gradmill.dry_run(**{**job, "data": pairs}, objective="dpo", set={"objective.beta": 0.2})
    with pytest.raises(gradmill.InputError, match='give a dict such as {"rank"'):
        gradmill.dry_run(**{**job, "adapter": object()})
    with pytest.raises(gradmill.InputError, match='{"prompt": None}'):
        gradmill.dry_run(**{**job, "data": [{"text": "Aye.", "prompt": "Fog?"}]})


def test_generation_drops_no_keyword(base):
    with gradmill.Model(base) as model:
        for name, hint in ("do_sample", "temperature=0"), ("nonsense", "no such switch"):
            with pytest.raises(gradmill.InputError, match=hint):
                model.chat("Fog?", **{name: False})
        with pytest.raises(gradmill.InputError, match='"repetition_penalty"'):
            model.chat("Fog?", repetition_penalty=2)
        assert model.chat("Fog?", tokens=1, truncate=False)["prompt_tokens"]


def test_a_refused_config_is_explained_with_keywords(job):
    for config, advice in [
        (
            {"rope_scaling": {"type": "x"}},
            'set={"model.config": {"rope_scaling": {"type": VALUE}}}',
        ),
        ({"quantization_config": {"quant_method": "gptq"}}, "with quantize="),
    ]:
        with pytest.raises(gradmill.InputError) as caught:
            gradmill.dry_run(**job, set={"model.config": config})
        assert advice in caught.value.message


def test_the_precision_int8_keeps_the_profile_of_a_job_in_int8(job):
    assert gradmill.dry_run(**job, precision="int8")["profile"] == "int8/1"
    gradmill.train(**job, set={"profile": "int8/2"}, out="out")
    assert gradmill.dry_run("out/job.json", precision="int8")["profile"] == "int8/2"
