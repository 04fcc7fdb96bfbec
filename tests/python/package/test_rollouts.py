"""Batch generation and GRPO."""

import asyncio
import json
import math
import os
import pathlib
import threading

import gradmill
import pytest

RECORD = "out.private/rollouts.jsonl"
ROWS = [{"prompt": [{"role": "user", "content": f"{n}?"}], "number": n} for n in range(6)]


def lines(path):
    return [json.loads(line) for line in pathlib.Path(path).read_text().splitlines()]


def length(completions, **_):
    return [len(completion[0]["content"]) for completion in completions]


@pytest.fixture
def grpo(base):
    objective = {"name": "grpo", "answers": 4, "tokens": 6}
    train = {"steps": 4, "batch": 8, "lr": 0.01}
    return {"base": base, "data": ROWS, "adapter": {"rank": 2}, "objective": objective, **train}


def test_answers_do_not_depend_on_their_batch(base):
    prompts = ["the tide", "turns", [{"role": "user", "content": "é?"}], [5, 6, 7]]
    answers = gradmill.generate(base, prompts, answers=3, tokens=5, seed=2)
    assert [(a["index"], a["answer"]) for a in answers] == [divmod(n, 3) for n in range(12)]
    assert len({tuple(a["tokens"]) for a in answers}) == 12
    assert all(len(a["tokens"]) == len(a["logprobs"]) and max(a["logprobs"]) < 0 for a in answers)
    assert answers[6]["completion"][0]["role"] == "assistant"
    assert gradmill.generate(base, prompts[:1], answers=2, tokens=5, seed=2, threads=2) == answers[:2]


def test_greedy_answers_are_those_of_one_prompt(base):
    (answer,) = gradmill.generate(base, ["the tide"], temperature=0, tokens=9)
    with gradmill.Model(base) as model:
        assert model.generate("the tide", temperature=0, tokens=9)["tokens"] == answer["tokens"]


def test_generation_resumes(base):
    settings = {"prompts": [f"tide {n}" for n in range(40)], "answers": 5, "tokens": 4}
    whole = gradmill.generate(base, **settings)
    cancel = threading.Event()
    with pytest.raises(gradmill.CancelledError, match="resume=True"):
        gradmill.generate(
            base,
            **settings,
            out="a.jsonl",
            cancel=cancel,
            on_event=lambda event: event["event"] == "answer" and cancel.set(),
        )
    assert 0 < len(lines("a.jsonl")) < 200
    with open("a.jsonl", "a") as file:
        file.write('{"index":1,"ans')
    with pytest.raises(gradmill.Error, match="exists already"):
        gradmill.generate(base, **settings, out="a.jsonl")
    with pytest.raises(gradmill.Error, match="of other prompts, options or weights"):
        gradmill.generate(base, **settings, out="a.jsonl", resume=True, seed=1)
    assert gradmill.generate(base, **settings, out="a.jsonl", resume=True) == whole
    first = pathlib.Path("a.jsonl").read_text().splitlines()[0]
    pathlib.Path("a.jsonl").write_text(first)
    assert gradmill.generate(base, **settings, out="a.jsonl", resume=True) == whole


def test_resume_keeps_what_is_not_its_own(base):
    for text in ("my notes", '{"kept": 1}', '{"index":0}'):
        pathlib.Path("notes").write_text(text)
        with pytest.raises(gradmill.Error, match="notes:1"):
            gradmill.generate(base, ["tide"], out="notes", resume=True)
        assert pathlib.Path("notes").read_text() == text
    gradmill.generate(base, ["tide"], tokens=2, temperature=0, out="greedy")
    with pytest.raises(gradmill.Error, match="other prompts, options"):
        gradmill.generate(base, ["tide"], tokens=2, temperature=0.001, out="greedy", resume=True)


def test_answers_never_replace_prompts(base):
    gradmill.generate(base, ["tide"], tokens=1, out="a.jsonl")
    with pytest.raises(gradmill.Error, match="among the files of prompts"):
        gradmill.generate(base, "*.jsonl", out="a.jsonl", overwrite=True)


def test_prompts_as_people_save_them(base):
    pathlib.Path("old.txt").write_bytes(b"one\r  \rtwo\r")
    assert [a["prompt"] for a in gradmill.generate(base, "old.txt", tokens=1)] == ["one", "two"]
    rows = [{**ROWS[0], "image": b"x"}, {**ROWS[1], "system": "own"}]
    answers = gradmill.generate(base, rows, system="given", tokens=1, version=1)
    assert [a["prompt"][0]["content"] for a in answers] == ["given", "own"]
    with pytest.raises(gradmill.Error, match="needs a conversation"):
        gradmill.generate(base, ["tide"], system="given")


def test_a_bad_prompt_is_named(base):
    with pytest.raises(gradmill.Error, match=r"prompts, row 1: the prompt has \d+ tokens"):
        gradmill.generate(base, ["short", "long " * 99])


def test_rewards_have_the_signature_of_trl(grpo):
    seen = []

    def reward(prompts, completions, completion_ids, number, **_):
        assert prompts == [ROWS[n]["prompt"] for n in number]
        assert len(completions) == len(completion_ids) == 8
        seen.extend(number)
        return [ids[0] if n % 2 else None for ids, n in zip(completion_ids, number)]

    async def constant(completions):
        return [0.5] * len(completions)

    run = gradmill.train(**grpo, reward=[reward, constant], out="out")
    assert sorted(seen[:24]) == sorted(list(range(6)) * 4)
    record = lines(RECORD)
    assert [r["reward"] for r in record] == [r["tokens"][0] * (r["index"] % 2) + 0.5 for r in record]
    for step, logged in zip(run.history, lines("out/log.jsonl")):
        own = [r for r in record if r["step"] == step["step"]]
        assert step["reward"] == logged["reward"] == sum(r["reward"] for r in own) / 8
        assert step["answer_tokens"] == sum(len(r["tokens"]) for r in own) / 8
    assert len(run.history) == 4


def test_what_else_trl_allows(grpo, caplog):
    loops, steps = set(), []

    async def reward(number, trainer_state, log_metric, **_):
        loops.add(asyncio.get_running_loop())
        steps.append((trainer_state.global_step, trainer_state.max_steps))
        log_metric("seen", 1)
        return [None if n == 3 else 1 for n in number]

    job = {**grpo, "data": {"train": ROWS, "test": ROWS}, "reward": reward, "version": 1}
    assert gradmill.dry_run(**job)["steps"] == 4
    run = gradmill.train(**job, out="out")
    assert (len(loops), steps) == (1, [(n, 4) for n in range(4)])
    assert "prompt 3 got no reward" in caplog.text
    assert "for 4 steps, so GRPO learns nothing" in caplog.text
    record = pathlib.Path(RECORD).read_text()
    assert '"reward":null' in record
    pathlib.Path("edited").write_text(record.rstrip())
    again = gradmill.train(run.job_file, set={"objective.record": "edited"}, out="again")
    assert again.params == run.params


def test_an_overwritten_run_leaves_no_rewards_behind(grpo):
    gradmill.train(**grpo, reward=length, out="out")
    with pytest.raises(gradmill.InputError, match="step 1"):
        gradmill.train(**grpo, reward=lambda: 1 / 0, out="out", overwrite=True)
    gradmill.train(**grpo, reward=lambda number: number, out="out", resume=True)
    assert all(line["reward"] == line["index"] for line in lines(RECORD))


def test_a_record_with_a_gap_is_reported(grpo, caplog):
    with pytest.raises(gradmill.InputError, match="step 3"):
        gradmill.train(
            **grpo,
            reward=lambda number, trainer_state: number * (trainer_state.global_step < 2),
            out="out",
        )
    os.truncate(RECORD, 500)
    gradmill.train(**grpo, reward=length, out="out", resume=True)
    assert caplog.text.count("lacks answers of earlier steps") == 1


def test_sampling_and_training_take_turns_in_little_memory(grpo):
    job = {**grpo, "shards": 8, "reward": length}
    whole = gradmill.train(**job, out="whole")
    least = gradmill.dry_run(**job)["least_bytes"]
    assert gradmill.train(**job, memory=least, out="tight").params == whole.params


def test_another_objective_removes_the_record(grpo, job):
    gradmill.train(**grpo, reward=length, out="out")
    gradmill.train(**job, out="out", overwrite=True)
    assert not os.path.exists(RECORD)


def test_the_record_repeats_the_run_and_proves_its_tokens(grpo, cli):
    run = gradmill.train(**grpo, reward=length, shards=8, out="out")
    record = ("--set", "objective.record=rollouts.jsonl")
    assert cli("train", run.job_file, *record, "--out", "again")["params"] == run.params
    assert lines("again.private/rollouts.jsonl") == lines(RECORD)
    forged = lines(RECORD)
    forged[20]["tokens"][-1] ^= 1
    pathlib.Path("forged.jsonl").write_text("".join(json.dumps(line) + "\n" for line in forged))
    with pytest.raises(gradmill.Error, match=r'forged.jsonl:21: "tokens" is not what'):
        gradmill.train(run.job_file, set={"objective.record": "forged.jsonl"}, out="forged")


def test_the_first_answers_are_those_of_generate(grpo, base):
    gradmill.train(**{**grpo, "data": ROWS[:1], "steps": 1}, reward=length, seed=5, out="out")
    answers = gradmill.generate(base, ROWS[:1], answers=8, tokens=6, seed=5, temperature=1)
    assert [a["tokens"] for a in answers] == [r["tokens"] for r in lines(RECORD)]


def raises(number, rewards):
    return [reward / (n - 3) for n, reward in zip(number, rewards)]


def no_number(number, rewards):
    return [math.nan if n == 3 else reward for n, reward in zip(number, rewards)]


def too_few(number, rewards):
    return rewards[3 in number :]


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        (raises, r"prompt 3 .* raised ZeroDivisionError"),
        (no_number, r"prompt 3 .* returned nan"),
        (too_few, r"prompts (3, \d|\d, 3) .* returned 7 rewards for 8 answers"),
    ],
)
def test_a_failing_reward_loses_nothing(grpo, fault, message):
    whole = gradmill.train(**grpo, reward=length, out="whole")
    steps = []

    def faulty(completions, number, **_):
        rewards = length(completions)
        return fault(number, rewards) if 3 in number else rewards

    faulty.__name__ = "length"
    with pytest.raises(gradmill.InputError, match=message):
        gradmill.train(**grpo, reward=faulty, out="out", callback=steps.append)
    rest = gradmill.train(**grpo, reward=length, out="out", resume=True)
    assert (len(steps) + len(rest.history), rest.params) == (4, whole.params)
    assert steps
    assert lines(RECORD) == lines("whole.private/rollouts.jsonl")


def test_after_a_crash_recorded_rewards_are_not_asked_for_again(grpo):
    whole = gradmill.train(**grpo, reward=length, out="whole")
    record = pathlib.Path("whole.private/rollouts.jsonl").read_text()
    for folder in ("out", "out.private"):
        pathlib.Path(folder).mkdir()
        pathlib.Path(folder, ".gradmill-id").write_text("0" * 32)
    pathlib.Path(RECORD).write_text(record[: len(record) * 7 // 8])
    calls = []

    def counted(completions, **_):
        calls.append(1)
        return length(completions)

    counted.__name__ = "length"
    assert gradmill.train(**grpo, reward=counted, out="out", resume=True).params == whole.params
    assert (len(calls), pathlib.Path(RECORD).read_text()) == (1, record)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"precision": "int8"}, "not under int8"),
        ({"profile": "fast/1"}, "not under fast/1"),
        ({"replicas": 2, "inner_steps": 2}, "newest weights"),
        ({"early_stopping": 1}, "needs validation data"),
        ({"batch": 6}, "multiple of"),
        ({"reward": None}, "GRPO needs rewards"),
        ({"objective": "sft"}, 'needs objective="grpo"'),
        ({"num_generations": 4}, '"grpo", "answers"'),
        ({"reward": lambda numbers: numbers}, "'numbers'; it can take number, prompts"),
    ],
)
def test_refusals_have_their_reason(grpo, change, message):
    with pytest.raises(gradmill.Error, match=message):
        gradmill.train(**{**grpo, "reward": length, **change}, out="out")
