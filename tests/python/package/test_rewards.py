"""Tests GRPO with several reward functions, their columns, and rewards on held-out prompts."""

import contextlib
import json
import pathlib
import re
import statistics
import threading
from xml.dom import minidom

import gradmill
import pytest

RECORD = "out.private/rollouts.jsonl"
ROWS = [{"question": f"{n}+1?", "answer": f"{n}+1=<<{n}+1>>\n#### {n + 1}"} for n in range(22)]


def lines(path):
    return [json.loads(line) for line in pathlib.Path(path).read_text().split("\n") if line]


def timeless(path, *others):
    left_out = ("tokens_per_s", *others)
    return [{k: v for k, v in line.items() if k not in left_out} for line in lines(path)]


def weights(folder):
    return pathlib.Path(folder, "adapter_model.safetensors").read_bytes()


def first(completion_ids):
    return [ids[0] / 512 for ids in completion_ids]


def peak(answer, trainer_state):
    """A reward that peaks at step 2, and is worse at step 6 than at the start."""
    return [-abs(trainer_state.global_step - 2)] * len(answer)


@pytest.fixture
def grpo(base):
    job = {"version": 2, "base": base, "adapter": {"rank": 2}, "steps": 9, "batch": 4, "lr": 0.01}
    job |= {"data": ROWS, "columns": {"instruction": "question"}, "system": "/add"}
    return job | {"objective": {"name": "grpo", "answers": 2, "tokens": 4}, "reward": [first, peak]}


@pytest.fixture
def held(grpo):
    return grpo | {"validation": 0.25, "eval_every": 2, "reward_weights": [0.5, 3]}


def test_held_out_rewards_choose_the_best_step_and_stop_the_run(held, caplog, cli):
    run = gradmill.train(**held, early_stopping=2, save_every=2, out="out")
    assert (run.step, run.result["best_step"], run.result["stopped_early"]) == (6, 2, True)
    assert weights("out/best") == weights("out/checkpoint-2") != weights("out")
    record = lines(RECORD)
    sums = [r["rewards"]["first"] / 2 + 3 * r["rewards"]["peak"] for r in record]
    assert [r["reward"] for r in record] == pytest.approx(sums)
    answers = [r for r in record if "validation" in r and r["step"] == 2]
    assert len(answers) == 5
    assert not {r["index"] for r in answers} & {r["index"] for r in record if "validation" not in r}
    reading = {"columns": held["columns"], "system": "/add", "temperature": 1, "seed": 1}
    again = gradmill.generate("out/best", [ROWS[r["index"]] for r in answers], tokens=4, **reading)
    assert [a["tokens"] for a in again] == [r["tokens"] for r in answers]
    mean = statistics.mean(r["reward"] for r in answers)
    assert run.result["best_reward_validation"] == pytest.approx(mean)
    for log in (run.history, lines("out/log.jsonl")):
        assert [m["rewards_validation/peak"] for m in log if "loss" not in m] == [-2, 0, -2, -4]
        assert [m["rewards/peak"] for m in log if "loss" in m] == [-2, -1, 0, -1, -2, -3]
    assert ">peak<" in minidom.parse("out/loss.svg").toxml()
    card = pathlib.Path("out/README.md").read_text()
    assert "`peak`: -4.0000" in card and '"system": "/add"' in card
    assert all(re.search("validation reward fell.*step 2 beat", t) for t in (card, caplog.text))
    replay = cli("train", "out/job.json", "--set", "objective.record=rollouts.jsonl", "--out", "b")
    assert (replay["params"], replay["best_step"]) == (run.params, 2)
    assert lines("b.private/rollouts.jsonl") == record


def test_a_run_can_stop_at_any_batch(held):
    held |= {"steps": 3}
    whole = gradmill.train(**held, out="whole")
    calls = []

    def flaky(completion_ids):
        calls.append(1)
        return first(completion_ids) if len(calls) % 2 == 0 else []

    flaky.__name__ = "first"
    held |= {"reward": [flaky, peak], "out": "out", "resume": True}
    for _ in range(9):
        with pytest.raises(gradmill.InputError, match="returned 0 rewards"):
            gradmill.train(**held)
    assert gradmill.train(**held).params == whole.params
    assert weights("out/best") == weights("whole/best")
    assert lines(RECORD) == lines("whole.private/rollouts.jsonl")
    assert timeless("out/log.jsonl") == timeless("whole/log.jsonl")


def test_a_test_split_is_evaluated_or_named(grpo, caplog):
    grpo |= {"data": {"train": ROWS[3:], "test": ROWS[:3]}, "steps": 24}
    plain = gradmill.train(**grpo | {"version": 1}, out="plain")
    assert "held-out split is not used" in caplog.text and "training reward fell" in caplog.text
    assert gradmill.train(**grpo, out="out").params == plain.params
    assert {r["index"] for r in lines(RECORD) if "validation" in r} == {0, 1, 2}


def test_every_step_gets_all_columns_as_they_were_given(grpo):
    values = [2**70, [-(2**63) - 1, {"a": 2**63}], 2**63 - 1, 0.1 + 0.2, 1e300, f'"{2**70}"', None]
    rows = [{"question": str(n), "solution": value} for n, value in enumerate(values)]
    del rows[-1]["solution"]
    seen = {}

    def note(question, solution, completion_ids):
        seen.update(zip(map(int, question), solution))
        return first(completion_ids)

    skipped = {"question": "x " * 99}
    gradmill.train(**grpo | {"data": [skipped, *rows], "reward": note, "batch": 2}, out="out")
    assert seen == dict(enumerate(values))
    assert {r["index"] for r in lines(RECORD)} == set(range(1, 8))


def test_truncated_answers_can_be_left_out(grpo, caplog):
    run = gradmill.train(**grpo | {"steps": 2}, mask_truncated=True, out="out")
    assert [(m["truncated"], m["grad_norm"]) for m in run.history] == [(1, 0)] * 2
    assert "every answer was cut off" in caplog.text


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"reward": lambda solution: solution}, "'solution'; it can take answer, "),
        ({"reward_weights": [1]}, "1 weight for 2 reward functions"),
        ({"reward_weights": 1}, "expected a list"),
        ({"columns": None}, '{"instruction": "question"}'),
        ({"beta": 0.04}, "no KL term"),
        ({"loss_type": "dr_grpo"}, "GRPO has TRL's default loss"),
        ({"max_prompt_length": 256}, "skips the few prompts"),
        ({"mask_truncated_completions": True}, 'did you mean "mask_truncated"'),
    ],
)
def test_the_dry_run_finds_mistakes(grpo, change, message):
    with pytest.raises(gradmill.Error, match=message):
        gradmill.dry_run(**grpo | change)


@contextlib.contextmanager
def shifts(market):
    """Runs a worker that exits and restarts whenever the buyer wants weights, so that it uploads
    them at once instead of after 30 s.
    """
    leave, over = threading.Event(), threading.Event()

    def work():
        while not over.is_set():
            with gradmill.Worker(market.line, key=market.house, dir="worker") as worker:
                worker.run(cancel=leave)
            leave.clear()

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield lambda event: "upload these weights" in event.get("text", "") and leave.set()
    finally:
        over.set()
        leave.set()
        thread.join()


@pytest.mark.parametrize("length", [{"steps": 2}, {"early_stopping": 1}])
def test_a_broker_gives_the_same_best_step(market, broker, held, length, caplog):
    held |= length
    run = gradmill.train(**held, out="local")
    with shifts(market) as on_event:
        bought = broker.train(**held, budget=1, out="fed", on_event=on_event)
    assert (bought.params, bought.result["best_step"]) == (run.params, 2)
    assert weights("fed/best") == weights("local/best")
    assert lines("fed.private/rollouts.jsonl") == lines("local.private/rollouts.jsonl")
    assert timeless("fed/log.jsonl") == timeless("local/log.jsonl", "grad_norm", "reward_std")
    assert f"Steps: {run.step} of {held['steps']}" in pathlib.Path("fed/README.md").read_text()
    assert "has changed" not in caplog.text and "goes back" not in caplog.text
    assert (bought.step, bought.result["stopped_early"]) == (run.step, run.result["stopped_early"])
    assert weights(bought.result["best_path"]) == weights("local/best")
    assert [m["step"] for m in bought.history] == [m["step"] for m in run.history]
    inputs = {"base": held["base"], "data": ROWS, "rewards": "fed.private/rollouts.jsonl"}
    assert gradmill.verify("fed/best", inputs=inputs, replay="all")["unchecked"] == ["rewards"]
    job = broker.submit(**held, budget=1, out="fed")
    assert job.wait()["state"] == "done"
    again = job.fetch("other")
    assert "if the reward function has changed, start anew with another out=" in caplog.text
    assert again.params == run.params and lines("other/log.jsonl") == lines("fed/log.jsonl")
    assert "--input rewards=" in pathlib.Path("other/README.md").read_text()
    note = pathlib.Path("fed/submission.txt")
    note.write_text(note.read_text().replace(job.id, job.id[::-1]))
    assert job.fetch("foreign").result["best_step"] is None


def failing_at(step):
    def failing(answer, trainer_state):
        return [] if trainer_state.global_step == step else peak(answer, trainer_state)

    failing.__name__ = "peak"
    return {"reward": [first, failing]}


def test_the_best_step_outlasts_a_lost_record(market, broker, held):
    held |= {"early_stopping": 2}
    with shifts(market) as on_event:
        for train, more, advice in (
            (gradmill.train, {"out": "local", "resume": True}, "lost: train with resume=True c"),
            (broker.train, {"out": "fed", "budget": 1, "on_event": on_event}, "lost: the same c"),
        ):
            with pytest.raises(gradmill.InputError, match=advice):
                train(**held | failing_at(3), **more)
            best = weights(more["out"] + "/best")
            # In the second pass, the job at the broker is already at its last batch.
            for _ in range(2):
                pathlib.Path(more["out"] + ".private/rollouts.jsonl").unlink()
                run = train(**held, **more)
                assert (run.step, run.result["best_step"]) == (6, 2)
                assert weights(run.result["best_path"]) == best
                assert sum(r["step"] == 6 and "validation" in r for r in record_of(run)) == 5
                if "resume" in more:
                    break


def record_of(run):
    return lines(run.out.with_suffix(".private") / "rollouts.jsonl")


def test_a_fed_run_forgets_an_abandoned_best_step_and_warns_once(market, broker, held, caplog):
    def falling(answer, trainer_state):
        step = trainer_state.global_step
        if step == 1:
            pathlib.Path("fed/best").mkdir()
            note = '{"gradmill_job":"00","step":8,"reward_validation":9}'
            pathlib.Path("fed/best/checkpoint.json").write_text(note)
        if step == 3:
            assert not pathlib.Path("fed/best").exists()
        return [None if step == 2 else -step] * len(answer)

    held |= {"reward": falling, "reward_weights": None, "steps": 4, "early_stopping": 1}
    with pytest.raises(gradmill.Error):  # A refused job must not claim the output folder.
        broker.train(**held, budget=10**6, out="fed")
    with shifts(market) as on_event:
        assert broker.train(**held, budget=1, out="fed", on_event=on_event).step == 4
    assert caplog.text.count("better before") == 1


def test_the_history_drops_steps_that_were_rolled_back():
    watch = gradmill._progress.Progress(False, None, None)
    for step in (1, 2, 3, 2):
        watch._hear({"event": "step", "step": step, "steps": 9, "truncated": 0})
        watch._hear({"event": "evaluation", "step": step, "truncated_validation": 0})
    assert [m["step"] for m in watch.history] == [1, 1, 2, 2]


def test_a_record_keeps_its_weights_and_their_order(held):
    with pytest.raises(gradmill.InputError):
        gradmill.train(**held | failing_at(1), out="out")
    with pytest.raises(gradmill.InputError, match="keep the order"):
        gradmill.train(**held | {"reward": [peak, first]}, out="out", resume=True)
    held["objective"]["record"] = str(pathlib.Path(RECORD).absolute())
    with pytest.raises(gradmill.InputError, match="jsonl:1: .*made with other weights"):
        gradmill.train(**held | {"reward_weights": [9, 0]}, out="replay")


def test_evaluations_without_rewards_do_not_stop_a_run(held):
    failures = [5]

    def gappy(answer, trainer_state):
        if trainer_state.global_step in failures:
            return failures.clear()
        return [None if trainer_state.global_step == 4 else 1] * len(answer)

    held |= {"reward": gappy, "reward_weights": None, "early_stopping": 1, "out": "out"}
    with pytest.raises(gradmill.InputError):
        gradmill.train(**held)
    assert gradmill.train(**held, resume=True).step == 6


def test_gaps_in_the_validation_data_are_named(grpo, caplog):
    grpo |= {"validation": [{"question": "1"}, {"question": "x " * 99}], "steps": 1}
    gradmill.dry_run(**grpo)
    gradmill.train(**grpo, out="out")
    assert caplog.text.count('no column "answer", so peak gets None') == 2
    assert "(1 of them held out)" in caplog.text


@pytest.mark.parametrize("name", ["grpo", "generate"])
def test_the_quote_says_what_a_long_prompt_costs(broker, base, caplog, name):
    job = {"base": base, "objective": {"name": name, "tokens": 4}, "batch": 8, "steps": 500}
    job["version"] = 1
    usual = float(broker.quote(**job, data=[[1] * 12] * 80)["cost"])
    assert "times as" not in caplog.text
    data = [[1] * 12] * 79 + [[1] * 60]
    factor = float(broker.quote(**job, data=data)["cost"]) / usual
    told = re.search(r"about (\S+) times as high because of 1 prompt", caplog.text)
    assert float(told[1]) == pytest.approx(factor, rel=0.1)
    if name == "grpo":
        assert "seq=15 with version=3" in caplog.text
        assert float(broker.quote(**job | {"version": 2}, data=data, seq=15)["cost"]) == usual
        assert float(broker.quote(**job | {"version": 3}, data=data, seq=15)["cost"]) <= usual


def test_too_many_steps_are_refused_with_settings_that_fit(broker, held):
    held |= {"steps": None, "epochs": 4000}
    with pytest.raises(gradmill.Error, match="at most 16384 steps") as refusal:
        broker.quote(**held)
    advice = {name: int(n) for name, n in re.findall(r"(\w+)=(\d+)", str(refusal.value))}
    assert broker.quote(**held | {"batch": advice.pop("batch")})["cost"]
    assert broker.quote(**held | {"epochs": None} | advice)["cost"]


def test_a_quote_warns_as_a_dry_run_does(broker, job, caplog):
    job["data"] = [row | {"source": "log"} for row in job["data"]]
    gradmill.dry_run(**job)
    warnings = set(caplog.messages)
    caplog.clear()
    broker.quote(**job)
    assert warnings and warnings <= set(caplog.messages)
