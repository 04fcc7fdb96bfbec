"""Tests validation under version 3 of the job file.

It covers which records are held out, what evaluations read and cost, and warnings of duplicates.

validation.py GRADMILL
"""

import json
import math
import pathlib
import random
import re
import subprocess
import sys

import tiny_chat as tiny

DRAW = random.Random(1)


def text(most):
    return " ".join(DRAW.choices(tiny.WORDS, k=DRAW.randint(1, most)))


def records(count, most=6):
    return [{"prompt": f"{i} {text(2)}", "completion": text(most)} for i in range(count)]


def pairs(count):
    return [{"prompt": f"{i}", "chosen": text(6) + ".", "rejected": text(6)} for i in range(count)]


def run(*settings, more=(), code=0):
    sets = [word for setting in settings for word in ("--set", setting)]
    words = [sys.argv[1], "train", "job.json", "--json", *more, *sets]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == code, (words, done.stderr)
    return done.stdout, " ".join(done.stderr.split())


def job(rows, held=None, **fields):
    """Writes a job in which every setting of `data` and `train` has its default."""
    if held is not None:
        tiny.job(held, "held.jsonl")
    tiny.job(rows, version=3, **fields)
    data = {"path": "data.jsonl"} | ({} if held is None else {"validation": "held.jsonl"})
    tiny.write("job.json", tiny.read("job.json") | {"data": data, "train": {}})


def plan(*settings):
    out, said = run(*settings, more=["--dry-run"])
    return json.loads(out), said


def counts(*settings):
    data = plan(*settings)[0]["data"]
    return data["validation_samples"], data["evaluated_samples"]


def told(*settings):
    """Returns four numbers from a dry run: evaluations, their tasks, the steps between them, and
    the percentage that they add to the operations.
    """
    words = [sys.argv[1], "train", "job.json", "--dry-run"]
    words += [word for setting in settings for word in ("--set", setting)]
    done = subprocess.run(words, capture_output=True, text=True, check=True)
    line = r"(\d+) evaluations of .* in (\d+) tasks?, every (\d+) steps?; they add ([\d.]+) %"
    return [
        float(n) for n in re.search(line, " ".join((done.stdout + done.stderr).split())).groups()
    ]


def evaluations(*settings):
    run(*settings, more=["--out", "out", "--overwrite"])
    log = map(json.loads, pathlib.Path("out/log.jsonl").read_text().splitlines())
    return [line for line in log if "loss_validation" in line]


def test_it_reads_all_that_it_holds_out_whatever_the_shards():
    job(records(12000, 2))
    assert counts() == counts("train.shards=8") == (512, 512)
    assert counts("version=2") == (600, 32)
    assert counts("data.validation=0.1") == (1200, 512)
    assert counts("data.validation=0.1", "train.eval_batches=150") == (1200, 1200)
    assert counts("train.eval_batches=3", "train.shards=4") == (512, 24)
    many = ("data.validation=0.5", "train.eval_batches=6000", "train.batch=1")
    assert "1024 are allowed" in run(*many, more=["--dry-run"], code=5)[1]
    job(records(300))
    assert counts() == (15, 15)
    job(records(300), [{"text": f"held {i}"} for i in range(512)])
    assert counts() == counts("train.shards=4") == (512, 512)


def test_its_tasks_give_the_figures_of_one_task_with_all_samples():
    """Version 2 is the reference, since it evaluates in one task. With a single step over all
    samples, both versions also reach the same weights.
    """
    same = ("train.steps=1", "train.batch=6", "train.seq=64", "train.eval_batches=99")
    same += ('train.optimizer={"name": "sgd", "lr": 0.5}',)
    for rows, objective in ((records(47), "sft"), (pairs(47), "dpo")):
        job(rows[:6], rows[6:], objective=objective)
        wanted = evaluations(*same, "version=2", "train.shards=1")
        for more in (["train.shards=1"], ["train.shards=3"], ["data.packing=false"]):
            assert told(*same, *more)[1] >= 5
            found = evaluations(*same, *more)
            assert [list(line) for line in found] == [list(line) for line in wanted]
            for a, b in zip(found, wanted):
                assert all(math.isclose(a[k], b[k], rel_tol=2e-5, abs_tol=2e-6) for k in a), (a, b)


def test_it_needs_no_more_memory_than_a_step():
    job(records(100, 20), [{"prompt": f"{i}?", "completion": "x" * 120} for i in range(512)])
    without = plan("data.validation=0")[0]["least_bytes"]
    assert plan()[0]["least_bytes"] <= 1.02 * without
    assert plan("version=2", "train.eval_batches=64")[0]["least_bytes"] > 5 * without


def test_the_longest_sample_is_trained_on():
    job([{"prompt": "?", "completion": "x" * 400}, *records(3)])
    for seed in range(6):
        found = plan("data.validation=0.5", "train.seq=512", f"train.seed={seed}")[0]
        assert found["packed"]["row_tokens"] > 400


def test_evaluations_cost_a_twentieth_within_their_limits():
    job(records(2000), records(2100)[2000:])
    count, _, every, percent = told()
    assert count > 5 and 4 <= percent <= 6
    with_them, without = plan()[0], plan("data.validation=0")[0]
    assert math.isclose(100 * (with_them["flops"] / without["flops"] - 1), percent, abs_tol=0.06)
    assert count == 1 + math.ceil(with_them["steps"] / every)
    assert told("train.eval_every=7")[2] == 7
    assert told("train.epochs=400")[0] <= 101
    for steps in (4, 9, 10, 37):
        assert 5 <= told(f"train.steps={steps}")[0] <= 6
    assert told("train.steps=40", "train.early_stopping=2")[0] == 11
    rounds = 'train.diloco={"replicas": 2, "inner_steps": 7}'
    assert told("train.steps=63", rounds)[::2] == [6, 14]


def test_early_stopping_that_cannot_act_is_named():
    """With a learning rate of 0 the loss never falls, so the job stops as early as possible."""
    job(records(100))
    still = ("train.steps=8", "train.eval_every=2", "train.optimizer.lr=0")
    for patience, last in ((2, 6), (3, 8)):
        settings = (*still, f"train.early_stopping={patience}")
        assert evaluations(*settings)[-1]["step"] == last
        assert ("cannot end this job early" in plan(*settings)[1]) == (last == 8)


LEAKS = "allow=leaked_validation"


def test_equal_records_stay_on_one_side_and_every_version_warns_of_others():
    job(records(40) * 10)
    found, said = plan()
    assert "360 of 400 samples repeat" in said and "also trained on" not in said
    assert (found["data"]["validation_samples"], found["data"]["leaked_samples"]) == (20, 0)
    assert plan("data.packing=false")[0]["data"]["leaked_samples"] == 0
    tail = 'data.validation={"shuffle": false}'
    for more in (["version=1"], ["version=1", "data.packing=true"], ["version=2"], [tail, LEAKS]):
        assert "20 validation samples are also trained on" in plan(*more)[1]
    for rows, objective in ((records(60), "sft"), (pairs(60), "dpo")):
        job(rows[:50], rows[47:], objective=objective)
        for version in (1, 2, 3):
            assert "3 samples are left out of the validation set" in plan(f"version={version}")[1]
            assert "3 validation samples are also" in plan(f"version={version}", LEAKS)[1]
    job(records(60))
    assert not re.search("repeat|trained on", plan()[1] + plan("version=1")[1])
    job(records(1) * 50)
    assert "too few differ" in plan()[1] and counts() == (0, 0)


def test_texts_are_compared_before_they_are_joined():
    texts = [{"text": f"{i} {text(9)}"} for i in range(200)]
    for more in (["version=1"], ["version=2", "data.packing=false"], ["data.join=all"]):
        job(texts[:150], texts[143:])
        found, said = plan("train.seq=32", LEAKS, *more)
        assert "7 validation documents are also trained on" in said
        assert found["data"]["leaked_samples"] == 7
        job(texts + texts[:30])
        assert "30 of 230 documents repeat" in plan("train.seq=32", *more)[1]
    assert "documents repeat" not in plan("version=1", "train.seq=32", "data.validation=0")[1]
    job(texts[:150], texts[150:])
    assert "trained on" not in plan("version=1", "train.seq=32")[1]


def test_equal_prompts_of_grpo_do_too():
    job([{"prompt": f"{i % 20}?"} for i in range(100)], objective="grpo")
    assert (
        "10 validation prompts are also trained on" in plan("data.validation=0.1", "version=2")[1]
    )
    assert "stay on one side" in plan("data.validation=0.1")[1]


if __name__ == "__main__":
    tiny.model("base")
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            test()
