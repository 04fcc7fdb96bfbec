import pathlib

import gradmill
import pytest
from test_market import working


def test_a_sweep_ranks_its_jobs_and_outlasts_one_that_diverges(market, broker, job, caplog):
    job |= {"version": 2, "validation": 0.2, "steps": 14, "optimizer": {"weight_decay": 10}}
    sweep = {"lr": [1e-2, 100], "train.batch": (2, 4)}
    quote = broker.quote(**job, sweep=sweep)
    assert len(quote["jobs"]) == 4 and 0 < float(quote["cost"]) < 5
    with working(market):
        result = broker.sweep(**job, sweep=sweep, out="runs", budget=5)
    assert "2 of 4 jobs did not end well" in caplog.text
    # Both batch sizes evaluate all held-out samples, so they can be compared.
    assert [each["rank"] for each in result.jobs] == [1, 2, None, None]
    assert result.best is next(iter(result.runs.values())) and result.page.is_file()
    alone = gradmill.train(**{**job, "batch": 4}, lr=1e-2, out="alone")
    assert result.runs["lr-0.01_batch-4"].params == alone.params
    before = len(broker.jobs())
    assert str(broker.sweep(**job, sweep=sweep, out="runs", budget=5)) == str(result)
    assert len(broker.jobs()) == before


def test_grpo_is_ranked_by_reward_and_goes_on_after_its_reward_has_failed(market, broker, base):
    rows = [{"prompt": f"{n}?"} for n in range(6)]
    objective = {"name": "grpo", "answers": 4, "tokens": 6}
    job = {"base": base, "data": rows, "adapter": {"rank": 2}, "objective": objective}
    job |= {"version": 2, "validation": rows[:2], "steps": 2, "batch": 8}
    job |= {"allow": ["leaked_validation"]}
    job |= {"sweep": {"lr": [1e-5, 0.3]}, "out": "runs", "budget": 5}

    def letters(completions, **_):
        return [float(sum(map(ord, text)) % 17) for text in completions]

    def broken(**_):
        raise KeyError("no such column")

    before = len(broker.jobs())
    with working(market):
        with pytest.raises(gradmill.InputError, match="no such column"):
            broker.sweep(**job, reward=broken)
        assert len(broker.jobs()) == before + 1
        result = broker.sweep(**job, reward=letters)
    first, second = (each["reward_validation"] for each in result.jobs)
    assert first > second and len(broker.jobs()) == before + 2
    assert '"measure":"reward"' in result.page.read_text()


def test_paths_are_relative_to_the_current_directory(broker, job):
    for name in ("a", "b"):
        pathlib.Path(f"{name}.jsonl").write_text('{"text": "the tide turns"}\n' * 40)
    quote = broker.quote(**{**job, "data": "a.jsonl"}, sweep={"data": ["a.jsonl", "b.jsonl"]})
    assert [each["name"] for each in quote["jobs"]] == ["path-a.jsonl", "path-b.jsonl"]


@pytest.mark.parametrize("sweep", [{}, {"lr": 0.1}, {"lr": "0.1"}, {"lr": []}, ["lr"]])
def test_a_sweep_is_a_dict_of_lists(broker, job, sweep):
    with pytest.raises(gradmill.InputError, match="sweep"):
        broker.sweep(**job, sweep=sweep, out="runs")


def test_submit_points_to_sweep(broker, job):
    with pytest.raises(gradmill.InputError, match=r"Broker\.sweep"):
        broker.submit(**job, sweep={"lr": [0.1]})
