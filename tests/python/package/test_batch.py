"""Training and sweeps under a scheduler's time limit."""

import json
import pathlib
import signal

import gradmill
import pytest


def first(completion_ids):
    return [ids[0] / 512 for ids in completion_ids]


@pytest.fixture
def grpo(base):
    rows = [{"prompt": f"{n}+1?"} for n in range(16)]
    job = {"version": 2, "base": base, "adapter": {"rank": 2}, "data": rows, "validation": 0.25}
    job |= {"steps": 4, "batch": 4, "lr": 0.01, "eval_every": 2}
    return job | {"objective": {"name": "grpo", "answers": 2, "tokens": 4}, "reward": first}


def requeued(function, **keywords):
    """Calls `function` until it is no longer preempted by a time limit that allows one step per
    call. Returns its result and the number of calls.
    """
    for calls in range(1, 30):
        try:
            return function(**keywords, for_="1ms"), calls
        except gradmill.Error as failure:
            if failure.status != "PREEMPTED":
                raise
    pytest.fail("it is requeued for ever")


def test_a_requeued_grpo_run_equals_an_unbroken_one(grpo):
    whole = gradmill.train(**grpo, out="whole")
    run, calls = requeued(gradmill.train, **grpo, out="broken")
    again, one = requeued(gradmill.train, **grpo, out="broken")
    assert (calls, one, again.history) == (5, 1, [])
    for name in ("params", "step", "best_step", "reward_validation", "best_reward_validation"):
        assert whole.result[name] == run.result[name] == again.result[name]
    for name in (".private/rollouts.jsonl", "/best/adapter_model.safetensors"):
        expected = pathlib.Path(f"whole{name}").read_bytes()
        assert pathlib.Path(f"broken{name}").read_bytes() == expected


def test_a_merged_result_that_was_left_unfinished_is_written_again(job):
    whole = gradmill.train(**job, merge=True, out="whole")
    for _ in range(job["steps"]):
        with pytest.raises(gradmill.Error, match="the time is up"):
            gradmill.train(**job, merge=True, out="out", for_="1ms")
    for name in ("model.safetensors", "adapter_model.safetensors"):
        pathlib.Path("out", name).write_bytes(b"cut")
    with pytest.raises(gradmill.Error, match="beside a stopped run"):
        gradmill.train(**job, merge=True, out="out", for_="1h")
    # Only earlier releases wrote a result in place, and their records have no "allow".
    record = json.loads(pathlib.Path("out/state/run.json").read_text())
    del record["job"]["allow"]
    pathlib.Path("out/state/run.json").write_text(json.dumps(record))
    run = gradmill.train(**job, merge=True, out="out", for_="1h")
    assert (run.out / "model.safetensors").read_bytes() == (
        whole.out / "model.safetensors"
    ).read_bytes()
    assert gradmill.train(**job, merge=True, out="out", for_="1h").params == whole.params


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGUSR1])
@pytest.mark.parametrize("limit", [{"grace": "1m"}, {"for_": "1h"}])
def test_a_schedulers_signal_preempts_the_call(job, number, limit):
    def interrupt(metrics):
        if metrics["step"] == 2:
            signal.raise_signal(number)
            signal.raise_signal(number)

    with pytest.raises(gradmill.Error) as caught:
        gradmill.train(**job, **limit, out="out", callback=interrupt)
    assert (caught.value.status, caught.value.result["step"]) == ("PREEMPTED", 2)
    assert signal.getsignal(number) == signal.SIG_DFL
    run = gradmill.train(**job, **limit, out="out")
    assert run.history[0]["step"] == 3
    assert run.params == gradmill.train(**job, out="whole").params


def test_a_sweep_ranks_its_jobs_by_their_rewards(grpo):
    result, calls = requeued(gradmill.sweep, **grpo, sweep={"lr": [0.01, 0.1]}, out="runs")
    assert calls == 10
    alone = {f"lr-{lr}": gradmill.train(**grpo | {"lr": lr}, out=str(lr)) for lr in (0.01, 0.1)}
    assert {n: r.params for n, r in result.runs.items()} == {n: r.params for n, r in alone.items()}
    rewards = [run.result["reward_validation"] for run in alone.values()]
    assert result.best.result["reward_validation"] == max(rewards)
