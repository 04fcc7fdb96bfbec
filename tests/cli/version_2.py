"""Compares version 2 of the job file with version 1, and tests the files that `init` writes.

version_2.py GRADMILL
"""

import json
import math
import pathlib
import random
import re
import subprocess
import sys

import tiny_chat as tiny
from tiny_chat import said

DRAW = random.Random(1)


def words(most):
    return " ".join(DRAW.choices(tiny.WORDS, k=DRAW.randint(1, most)))


def chat():
    turns = ("user", "assistant") * DRAW.choice([1, 1, 1, 2])
    return {"messages": [said(role, words(5)) for role in turns]}


CHATS = [chat() for _ in range(240)]
PAIRS = [{"prompt": words(4), "chosen": words(6) + ".", "rejected": words(6)} for _ in range(28)]
SGD = {"optimizer": {"name": "sgd", "lr": 0.05}, "steps": 3, "eval_every": 1, "eval_batches": 99}


def run(*words, code=0):
    done = subprocess.run([sys.argv[1], *words], capture_output=True, text=True, check=False)
    assert done.returncode == code, (words, done.stderr)
    return done.stdout, " ".join(done.stderr.split())


def sets(settings):
    return [word for setting in settings for word in ("--set", setting)]


def job(rows, train=None, **fields):
    tiny.job(rows, version=2, **fields)
    tiny.write("job.json", tiny.read("job.json") | {"train": train or {}})


def plan(*settings):
    out, err = run("train", "job.json", "--dry-run", "--json", *sets(settings))
    return json.loads(out), err


def train(*settings):
    """Trains the job, and returns its result and every logged loss, reward and gradient norm."""
    out, _ = run("train", "job.json", "--out", "out", "--overwrite", "--json", *sets(settings))
    log = map(json.loads, pathlib.Path("out/log.jsonl").read_text().splitlines())
    figures = [v for line in log for k, v in line.items() if re.search("loss|reward|norm", k)]
    return json.loads(out.splitlines()[-1]), figures


def assert_close(found, wanted, tolerance=2e-5):
    assert len(found) == len(wanted) >= 6
    for a, b in zip(found, wanted):
        assert math.isclose(a, b, rel_tol=tolerance, abs_tol=1e-6), (found, wanted)


def assert_promise_holds():
    """Checks the speedup that version 1's warning promises for a newer version, and returns it."""
    old, warned = plan("version=1")
    ((factor, version),) = re.findall(r'about ([\d.]+) times as much .*?"version": (\d+)', warned)
    real = old["flops"] / plan(f"version={version}")[0]["flops"]
    assert math.isclose(float(factor), real, rel_tol=0.1), (factor, real)
    return real


def test_a_step_is_that_of_the_same_samples_padded():
    for rows, objective in ((CHATS[:28], "sft"), (PAIRS, "dpo")):
        for adapter, seq in (({}, 160), (None, 48)):  # The shorter `seq` truncates some samples.
            settings = SGD | {"batch": 21, "seq": seq}
            job(rows, settings, objective=objective, adapter=adapter, data={"validation": 0.25})
            _, wanted = train("version=1", 'data.validation={"share": 0.25}')
            for shards in (1, 4, 32):  # With 32 shards, some tasks are empty.
                assert_close(train(f"train.shards={shards}")[1], wanted)
            shape = plan()[0]["packed"]
            assert shape["head_positions"] < shape["rows"] * shape["row_tokens"]


def test_every_precision_agrees_too():
    job(CHATS[:4], SGD | {"batch": 4, "seq": 160})
    for setting in ("precision=bf16", "precision=int8", "profile=int8/2", "profile=fast/1", "model.quantize=q8"):
        assert_close(train(setting)[1], train(setting, "version=1")[1], 0.01)


def test_an_epoch_has_every_sample_once():
    """All answers have one length, so the mean of the steps' losses is that of the dataset."""
    rows = [{"prompt": f"{i:02}", "completion": words(1)[:3]} for i in range(40)]
    job(rows, {"epochs": 2, "optimizer": {"lr": 0}})
    losses, whole = train()[1][::2], train("train.batch=40")[1][0]
    assert len(set(losses)) == 10
    for epoch in (losses[:5], losses[5:]):
        assert math.isclose(sum(epoch) / 5, whole, rel_tol=1e-6)


def test_it_learns_as_well_for_less():
    settings = {"seq": 160, "eval_every": 99, "optimizer": {"lr": 0.01}}
    job(CHATS, settings, adapter=None, data={"validation": {"share": 0.1}})
    (new, quiet), (old, _) = plan(), plan("version=1")
    assert new["steps"] == old["steps"] and new["real_tokens"] >= 0.95 * new["tokens"]
    assert new["data"]["validation_samples"] == old["data"]["validation_samples"] == 24
    assert_promise_holds()
    assert not quiet
    (new, _), (old, _) = train(), train("version=1")
    assert new["loss_validation"] <= 1.03 * old["loss_validation"] < old["loss_first"] / 4
    # A job file must always give the same weights, so this hash pins the packing algorithm.
    assert new["params"] == "e7a6dea8e5229fa6fba2ee62c74a3423ed58b40e824947c8c42eeafd1d5fcf48"
    job([{"prompt": "?", "completion": "x" * 50}] * 16, {"seq": 64})
    assert "version" not in plan("version=1")[1]


def test_the_promised_gain_counts_shared_prefixes():
    rules = "Answer as the keeper of a lighthouse would, in few words. "
    chats = [{"messages": [said("system", rules), *row["messages"]]} for row in CHATS]
    pairs = [row | {"prompt": rules + row["prompt"]} for row in PAIRS]
    for rows, objective, cutting in ((chats, "sft", 112), (pairs, "dpo", 96)):
        for seq in (256, cutting):
            job(rows, {"seq": seq}, objective=objective, data={"validation": 0})
            packing_alone = plan("version=1")[0]["flops"] / plan()[0]["flops"]
            assert assert_promise_holds() > 1.25 * packing_alone
    job(chats, {"seq": 256}, data={"validation": 0, "packing": True})
    assert_promise_holds()


def test_packed_pairs_keep_their_hash():
    job(PAIRS, {"batch": 8, "shards": 2, "seq": 160}, objective="dpo")
    result, _ = train()
    assert result["params"] == "4d8becf187ea130e7d62b077f22b232888af2ed15fcdf7eae26184f321f45aaa"


def test_whole_samples_come_before_the_batch():
    tiny.model("long", max_position_embeddings=8192)
    rows = [{"prompt": "?", "completion": "x" * n} for n in [*range(50, 250), 2200, 5000]]
    job(rows, model={"base": "long"})
    found, warned = plan()
    assert found["data"]["truncated"] == 1 and found["real_tokens"] >= 0.95 * found["tokens"]
    batch, seq = re.search(r'hold ([\d.]+) samples .* of 8; "seq": (\d+)', warned).groups()
    assert float(batch) == round(found["packed"]["batch"], 1) > 10
    assert "cuts or drops 2 of 202 samples" in warned
    found, warned = plan(f"train.seq={seq}")
    assert found["steps"] == 3 * 26 and "larger steps" not in warned
    job([{"prompt": "x" * 1500, "completion": "y"}] * 8, model={"base": "long"})
    assert plan()[0]["data"]["training_samples"] == 8
    # A text this long is split whatever the settings.
    job([{"text": "x" * 10000}], model={"base": "long"})
    assert plan()[0]["data"]["training_samples"] == 10
    job([{"prompt": "?", "completion": "x" * 700}] * 8, model={"base": "long"})
    assert plan("data.packing=false")[0]["data"]["truncated"] == 0


def test_a_longer_job_of_the_same_shape_begins_alike():
    job(CHATS[:40], {"optimizer": {"lr": 0}})
    assert_close(train("train.epochs=1")[1], train("train.epochs=2")[1][:10])


def test_what_cannot_be_packed_says_so_and_runs():
    job(CHATS, {"steps": 1, "seq": 64})
    for setting in ("data.join=all", "data.packing=false"):
        assert "are not packed" in plan(setting)[1] and train(setting)[0]["step"] == 1
    assert "are not packed" not in plan("data.kind=bytes")[1] and train("data.kind=bytes")[0]["step"] == 1
    assert "has no padding" in plan("data.kind=bytes", "data.packing=true")[1]
    assert "version" in run("train", "job.json", "--dry-run", "--set", "version=5", code=3)[1]


def test_the_remedy_for_too_little_memory_is_true():
    job(CHATS, {"batch": 32})
    tight = ("train", "job.json", "--dry-run", "--memory", f"{plan()[0]['least_bytes'] * 2 // 3}")
    refusal = run(*tight, code=5)[1]
    for field in ("shards", "seq"):
        value = re.search(rf'with "{field}": (\d+)', refusal)[1]
        run(*tight, "--set", f"train.{field}={value}")


def test_the_least_memory_gives_the_same_bits():
    for rows, objective in ((CHATS, "sft"), (PAIRS, "dpo")):
        job(rows, {"batch": 28, "steps": 2}, objective=objective)
        found = plan()[0]
        # With this many positions, the logits are computed in bands of rows.
        assert found["packed"]["head_positions"] > 512
        least = ("--memory", str(found["least_bytes"]))
        assert train()[0]["params"] in run("train", "job.json", "--out", objective, *least)[0]


def test_a_cpu_plans_for_half_of_its_memory():
    sizes = {"hidden_size": 256, "intermediate_size": 8192, "num_hidden_layers": 32}
    tiny.model("wide", **sizes)
    pathlib.Path("wide/model.safetensors").unlink()
    job([{"text": "x" * 500}] * 600, model={"base": "wide"})
    small = plan("train.batch=1")[0]
    machine = small["limit_bytes"]
    large = ("train.shards=1", f"train.batch={min(600, machine >> 30)}")
    halved = plan(*large)[0]
    out, _ = run("train", "job.json", "--dry-run", "--json", "--memory", "0", *sets(large))
    assert halved["peak_bytes"] <= machine / 2 < json.loads(out)["peak_bytes"]
    rows = machine * 6 // 10 // (2 * 2 * 16384)
    tiny.model("wide", hidden_size=16384, head_dim=64, vocab_size=rows)
    pathlib.Path("wide/model.safetensors").unlink()
    assert machine / 2 < plan("train.batch=1", "train.seq=16")[0]["peak_bytes"]


def init(base, data, *more):
    pathlib.Path("jobs/new.json").unlink(missing_ok=True)
    result = json.loads(run("init", base, data, "--out", "jobs/new.json", "--json", *more)[0])
    assert result["job"] == tiny.read("jobs/new.json") and result["seconds"] > 0
    return result


def test_init_chooses_by_the_records():
    prompts = [{"prompt": words(3)} for _ in range(9)]
    for rows, objective in ((prompts, "grpo"), (CHATS[:9], "sft"), (PAIRS, "dpo")):
        tiny.job(rows, "jobs/my [1].jsonl")
        result = init("base", "jobs/my [1].jsonl")
        assert (result["job"]["version"], result["job"]["objective"]) == (4, objective)
        assert list(result["choices"]) == ["objective", "adapter", "precision"]
    tiny.job(prompts)
    assert "for Python's train" in run("init", "base", "data.jsonl", "--out", "grpo.json")[0]
    pathlib.Path("jobs").rename("moved")
    assert "adapter_model" in run("train", "moved/new.json", "--out", "jobs")[0]
    tiny.write("pairs.csv", "q,good,bad\na,b,c\nd,e,f\n")
    columns = 'data.columns={"prompt": "q", "chosen": "good", "rejected": "bad"}'
    result = init("base", "*.csv", *sets([columns, "adapter=null", "precision=bf16"]))
    assert list(result["choices"]) == ["objective"] and result["job"]["objective"] == "dpo"


def test_init_quantizes_only_if_it_must():
    tiny.model("large", hidden_size=4096, intermediate_size=14336, num_attention_heads=32)
    pathlib.Path("large/model.safetensors").unlink()
    tiny.job()
    assert "quantize" not in init("large", "data.jsonl", "--memory", "1GiB")["job"]["model"]
    assert init("large", "data.jsonl", "--memory", "400MiB")["job"]["model"]["quantize"] == "nf4"


def test_init_overwrites_nothing_and_leaves_nothing_after_a_failure():
    tiny.job([{"prompt": "a", "reply": "b"}], "odd.jsonl")
    before = tiny.read("job.json")
    assert "exists" in run("init", "base", "data.jsonl", code=4)[1]
    refusal = run("init", "base", "odd.jsonl", "--out", "no.json", code=3)[1]
    assert "odd.jsonl:1" in refusal and "--set 'data.columns=" in refusal
    run("init", "large", "data.jsonl", "--out", "no.json", "--memory", "64MiB", code=5)
    assert tiny.read("job.json") == before and not pathlib.Path("no.json").exists()


if __name__ == "__main__":
    tiny.model("base")
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            test()
