"""A job without a version gets the latest, and a run that has begun keeps its own."""

import json
import pathlib
import shutil
import subprocess

import gradmill
import pytest

STORED = pathlib.Path(__file__).parents[2] / "stored"
ROWS = [{"prompt": f"{n}?"} for n in range(8)]


def read(path):
    return json.loads(pathlib.Path(path).read_text())


def length(completion_ids):
    return [float(sum(ids) % 7) for ids in completion_ids]


def stop_at_step_2(metrics):
    if metrics["step"] == 2:
        raise KeyboardInterrupt


@pytest.fixture
def grpo(base):
    objective = {"name": "grpo", "answers": 2, "tokens": 3}
    data = {"train": ROWS[2:], "test": ROWS[:2]}
    train = {"steps": 4, "batch": 4, "lr": 0.01}
    return {"base": base, "data": data, "objective": objective, "reward": length, **train}


def test_long_answers_are_kept_whole(base):
    shutil.copytree(base, "long")
    config = read("long/config.json") | {"max_position_embeddings": 4096}
    pathlib.Path("long/config.json").write_text(json.dumps(config))
    rows = [{"prompt": f"{n}?", "completion": "9 8 " * 300} for n in range(20)]
    for version, cut in ((1, 20), (None, 0)):
        plan = gradmill.dry_run(base="./long", data=rows, version=version)
        assert f'"end_mark_cut": {cut}' in json.dumps(plan)


def test_a_new_run_states_the_librarys_version_and_resumes_with_it(grpo):
    latest = gradmill.dry_run(**grpo)["version"]
    with pytest.raises(KeyboardInterrupt):
        gradmill.train(**grpo, out="out", callback=stop_at_step_2)
    run = gradmill.train(**grpo, out="out", resume=True)
    assert run.job_file.name == "job.json" and read(run.job_file)["version"] == latest
    assert run.params == gradmill.train(**grpo, version=latest, out="named").params
    written = run.out.with_suffix(".private") / "rollouts.jsonl"
    lines = [json.loads(line) for line in written.read_text().splitlines()]
    assert {line["job_version"] for line in lines} == {latest}
    assert any("validation" in line for line in lines)


def test_a_record_gives_its_version_to_the_job_that_repeats_it(grpo):
    grpo["data"] = ROWS
    for version in (1, 2, 3):
        run = gradmill.train(**grpo, version=version, out=f"first-{version}")
        record = {"objective.record": run.out.with_suffix(".private") / "rollouts.jsonl"}
        again = gradmill.train(**grpo | {"reward": None}, set=record, out=f"again-{version}")
        assert again.params == run.params
        assert f'"version": {version}' in (again.out / "README.md").read_text()


def test_the_same_call_resumes_a_run_that_states_no_version(grpo):
    with pytest.raises(KeyboardInterrupt):
        gradmill.train(**grpo, version=1, out="out", callback=stop_at_step_2)
    job, record = read("out/job.json"), read("out/state/run.json")
    del job["version"], record["job"]["version"]
    pathlib.Path("out/job.json").write_text(json.dumps(job, indent=2) + "\n")
    pathlib.Path("out/state/run.json").write_text(json.dumps(record))
    run = gradmill.train(**grpo, out="out", resume=True)
    assert run.params == gradmill.train(**grpo, version=1, out="whole").params
    assert run.job_file.name == "job.json"


def test_a_stored_run_and_sweep_go_on_as_version_1():
    subprocess.run(["tar", "--no-same-owner", "-xJf", STORED / "unversioned1.txz"], check=True)
    expected = pathlib.Path("finished/adapter_model.safetensors").read_bytes()
    gradmill.train("job.json", out="stopped", resume=True)
    gradmill.sweep("job.json", sweep={"seed": [2, 1]}, out="sweep")
    for folder in ("stopped", "sweep/seed-1"):
        assert pathlib.Path(folder, "adapter_model.safetensors").read_bytes() == expected
