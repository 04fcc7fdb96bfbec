"""Tests gradmill.evaluate. The values of its metrics are tested in tests/cli/eval.py."""

import json
import pathlib
import threading

import gradmill
import pyarrow as pa
import pyarrow.parquet as pq
import pytest


@pytest.fixture
def run(job):
    return gradmill.train(out="tuned", lr=0.02, **job)


def test_rows_and_splits_give_what_the_command_gives(run, chats, cli):
    pathlib.Path("test.jsonl").write_text("".join(json.dumps(row) + "\n" for row in chats))
    expected = cli("eval", "tuned", "test.jsonl", "--match")["metrics"]
    events = []
    assert gradmill.evaluate(run, chats, match=True, on_event=events.append)["metrics"] == expected
    splits = {"train": chats[:1], "validation": chats[:2], "test": chats}
    assert gradmill.evaluate(run, splits, match=True)["metrics"] == expected
    ends = [event["model"] for event in events if event.get("done") == 20]
    assert ends == ["result", "base"]


def test_parquet_is_converted(run, chats):
    pathlib.Path("data").mkdir()
    for split, rows in ("train", chats), ("test", chats[:5]):
        pq.write_table(pa.Table.from_pylist(rows), f"data/{split}.parquet")
    assert gradmill.evaluate(run, "data")["metrics"] == gradmill.evaluate(run, chats[:5])["metrics"]


def test_a_split_that_is_not_converted_is_named(run, chats, caplog):
    pathlib.Path("data").mkdir()
    pq.write_table(pa.Table.from_pylist(chats), "data/train.parquet")
    for name in "test.jsonl", "dataset_info.json":
        pathlib.Path("data", name).write_text(json.dumps(chats[0]))
    gradmill.evaluate(run, "data")
    assert "left out, because the data is in Parquet or Arrow: data/test.jsonl" in caplog.messages


def test_reward_functions_judge_the_answers_of_both_models(run, base):
    rows = [{"prompt": [{"role": "user", "content": f"{n}"}], "n": n} for n in range(6)]
    rows[5]["rare"] = 1.5

    def length(completions, **_):
        return [len(completion[0]["content"]) for completion in completions]

    def rarity(prompts, n, rare):
        assert [int(prompt[0]["content"]) for prompt in prompts] == n
        return rare

    result = gradmill.evaluate(run, rows, reward=[length, rarity], tokens=5, out="lines.jsonl")
    assert result["metric"] == "reward" and result["metrics"]["rewards_rarity"]["records"] == 1
    for name, model in ("result", run), ("base", base):
        answers = gradmill.generate(model, rows, temperature=0, tokens=5)
        total = sum(length([answer["completion"] for answer in answers]))
        assert result["metrics"]["rewards_length"][name] == pytest.approx(total / 6)
        assert result["metrics"]["reward"][name] == pytest.approx((total + 1.5) / 6)


def test_a_reward_function_gets_the_answer_under_its_own_name(run):
    rows = [{"question": f"{n}?", "answer": f"{n}"} for n in range(4)]
    result = gradmill.evaluate(run, rows, reward=lambda answer: map(int, answer), tokens=2)
    assert result["metrics"]["reward"]["result"] == 1.5 and "loss" in result["metrics"]
    assert result["verdict"] == "unclear"


def test_rewards_have_the_weights_of_the_job_by_their_names(base, caplog):
    def one(prompts):
        return [1] * len(prompts)

    def ten(prompts):
        return [10] * len(prompts)

    def reward_of(*functions, **settings):
        result = gradmill.evaluate(run, rows[1:], reward=functions, tokens=1, **settings)
        assert result["trained_on"] == 3
        return result["metrics"]["reward"]["result"]

    rows = [{"prompt": f"{n}?"} for n in range(6)]
    job = {"version": 3, "base": base, "data": rows[:4], "validation": 0, "adapter": {"rank": 2}}
    job |= {"objective": {"name": "grpo", "answers": 2, "tokens": 2}, "steps": 1, "batch": 4}
    run = gradmill.train(**job, reward=[ten, one], reward_weights=[-1, 2], out="weighted")
    assert reward_of(ten, one) == reward_of(one, ten) == run.history[0]["reward"] == -8
    assert reward_of(one, ten, reward_weights=[3, 0.5]) == 8
    assert "weight 1" not in caplog.text
    assert reward_of(lambda prompts: one(prompts), ten) == -9 and "weight 1" in caplog.text
    with pytest.raises(gradmill.InputError, match="each of the 2 reward functions"):
        reward_of(one, ten, reward_weights=[1])


def test_a_model_whose_rewards_are_all_none_gives_no_verdict(run):
    rewards = iter([2, None])
    rows = [{"prompt": f"{n}?"} for n in range(4)]
    result = gradmill.evaluate(run, rows, reward=lambda **_: [next(rewards)] * 4, tokens=1)
    reward = result["metrics"]["reward"]
    assert (result["verdict"], reward["result"], reward["base"]) == (None, 2, None)
    assert "for 4 of the result's answers and for 0 of the baseline's" in result["summary"]


def test_failures_name_the_row_and_leave_no_file(run, chats):
    with pytest.raises(gradmill.Error, match="result's answers to prompt 0 .*ZeroDivisionError"):
        gradmill.evaluate(run, chats, reward=lambda **_: 1 / 0, tokens=1, out="lines.jsonl")
    with pytest.raises(gradmill.Error, match="data, row 1"):
        gradmill.evaluate(run, [chats[0], {"messages": 1}], out="lines.jsonl")
    cancel = threading.Event()
    with pytest.raises(gradmill.CancelledError):
        gradmill.evaluate(
            run, chats, out="lines.jsonl", cancel=cancel, on_event=lambda _: cancel.set()
        )
    assert sorted(path.name for path in pathlib.Path().iterdir()) == ["tuned", "tuned.private"]
