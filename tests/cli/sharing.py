"""Version 3 of the job file computes shared prefixes once, and must train just as version 2 does.

sharing.py GRADMILL
"""

import random

import tiny_chat as tiny
from tiny_chat import said
from version_2 import SGD, assert_close, job, plan, run, sets, train

DRAW = random.Random(3)


def words(least, most):
    return " ".join(DRAW.choices(tiny.WORDS, k=DRAW.randint(least, most)))


RULES = words(16, 16)
SYSTEMS = [RULES, RULES + " Be brief, and name no boat.", words(14, 14)]


def chat(system):
    turns = [said("system", system), said("user", words(1, 3)), said("assistant", words(1, 2))]
    return {"messages": turns}


LABELS = [chat(RULES) for _ in range(24)]
MIXED = [chat(SYSTEMS[i % 3]) for i in range(48)]
# In these texts the shared prefix counts in the loss, and some consist of nothing else.
TEXTS = [{"text": RULES + words(0, 2)} for _ in range(24)]
PAIRS = [
    {"prompt": words(8, 16), "chosen": words(1, 6) + ".", "rejected": words(1, 6)}
    for _ in range(24)
]
SHORT_PROMPTS = [pair | {"prompt": "?"} for pair in PAIRS]


def packed(*settings):
    return plan("version=3", *settings)[0]["packed"]


def told(*settings):
    return "".join(run("train", "job.json", "--dry-run", *sets(settings)))


def test_a_step_and_an_evaluation_are_those_without_sharing():
    """Each step has all samples, so that both versions see the same batches. The `seq` limits
    truncate some answers, or split some texts.
    """
    for rows, objective, seq in (
        (LABELS, "sft", 124),
        (MIXED, "sft", 150),
        (TEXTS, "sft", len(RULES) + 3),
        (PAIRS, "dpo", 76),
    ):
        tiny.job(rows[:11], "held.jsonl")
        held = {"validation": "held.jsonl"}
        job(rows, SGD | {"batch": 99}, objective=objective, adapter=None, data=held)
        tiny.write("job.json", tiny.read("job.json") | {"allow": ["leaked_validation"]})
        for more in ((), ("train.shards=3", "adapter={}", f"train.seq={seq}")):
            assert told("version=3", *more).count("shared prefixes") == 2, (objective, seq, more)
            assert_close(train("version=3", *more)[1], train(*more)[1], 1e-5)


def test_split_pairs_need_no_sharing():
    long = {"prompt": "?", "chosen": "a" * 450, "rejected": "b" * 460}
    job([*SHORT_PROMPTS[:2], long], SGD | {"batch": 3}, objective="dpo")
    shape = packed()
    assert shape["rows"] == 2 and "distinct_tokens" not in shape
    assert_close(train("version=3", "train.steps=4")[1], train("train.steps=4")[1], 1e-5)


def test_the_dry_run_says_what_is_shared():
    job(LABELS)
    (new, _), (old, _) = plan("version=3"), plan()
    shape = new["packed"]
    assert shape["distinct_tokens"] < shape["rows"] * shape["row_tokens"] / 2
    assert new["flops"] < 0.7 * old["flops"] and new["real_tokens"] == old["real_tokens"]
    assert f"a shard computes {shape['distinct_tokens']} distinct" in told("version=3")
    assert "shared prefixes" not in told()
    job([{"text": words(10, 20)} for _ in range(24)])
    assert "distinct_tokens" not in packed()


def test_a_job_that_shares_keeps_its_hash_in_any_memory():
    for rows, objective, wanted in (
        (MIXED, "sft", "fa1f405ea171b35949158d56c19635b9acd89e143460fda94aaf39d3bf8bfdba"),
        (PAIRS, "dpo", "66b604ab731c381b53f91cb3fa574c4cbbba29703a666972c807ae870f10801a"),
    ):
        job(rows, {"batch": 12, "epochs": 2}, objective=objective)
        found = plan("version=3")[0]
        assert "distinct_tokens" in found["packed"]
        assert train("version=3")[0]["params"] == wanted
        least = ("--set", "version=3", "--memory", str(found["least_bytes"]))
        assert wanted in run("train", "job.json", "--out", objective, *least)[0]


if __name__ == "__main__":
    tiny.model("base")
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            test()
