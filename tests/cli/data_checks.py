"""A new run corrects or refuses what would be mislearned, and a run that began earlier does not.

data_checks.py GRADMILL
"""

import array
import json
import math
import os
import struct
import subprocess
import sys
from pathlib import Path

import tiny_chat as tiny
from tiny_chat import CHATS, said

TESTS = Path(__file__).resolve().parents[1]
POINTER = "version https://git-lfs.github.com/spec/v1\noid sha256:" + "0" * 64 + "\nsize 12345\n"
CORRECTIONS = ["blank_answers", "raw_text", "leaked_validation", "unquantized_base"]


def run(*words, code=0):
    """Returns the last line of the output, parsed if it is JSON, and all messages."""
    done = subprocess.run([sys.argv[1], *words], capture_output=True, text=True, check=False)
    assert done.returncode == code, (words, done.returncode, done.stderr)
    parses = "--json" in words and code == 0
    last = json.loads(done.stdout.splitlines()[-1]) if parses else done.stdout
    return last, " ".join(done.stderr.split())


def plan(*settings):
    sets = [f"--set={setting}" for setting in settings]
    return run("train", "job.json", "--dry-run", "--json", *sets)[0]["data"]


def refused(check, *phrases, words=("train", "job.json", "--dry-run")):
    """Asserts that the job is refused with these phrases, and that the named check lifts that."""
    told = run(*words, code=3)[1]
    for phrase in (*phrases, f'"allow": ["{check}"]'):
        assert phrase in told, (phrase, told)
    run(*words, "--set", f"allow={check}")


def job(rows, **fields):
    tiny.job(rows, **{"version": 3, "train": {"seq": 200}, **fields})


def chat(question, answer, **more):
    return {"messages": [said("user", question), said("assistant", answer)], **more}


def numbered(count, first=0):
    return [chat(f"{n}?", f"It is {n}.") for n in range(first, first + count)]


def lines(path, rows):
    tiny.write(path, "".join(json.dumps(row) + "\n" for row in rows))


def weights(folder):
    return Path(folder, "adapter_model.safetensors").read_bytes()


def npy(path, kind, shape, values):
    descr = {"f": "<f4", "d": "<f8"}[kind]
    header = str({"descr": descr, "fortran_order": False, "shape": shape}).encode() + b"\n"
    start = b"\x93NUMPY\1\0" + struct.pack("<H", len(header)) + header
    Path(path).write_bytes(start + array.array(kind, values).tobytes())


def arrays_job(**data):
    tiny.write("mlp.json", {"model_type": "gradmill-mlp", "inputs": 2, "outputs": 1, "loss": "mse"})
    data = {"kind": "arrays", "x": "x.npy", "y": "y.npy", **data}
    train = {"steps": 2, "batch": 2, "optimizer": {"lr": 0.01}}
    tiny.write(
        "job.json", {"name": "a", "model": {"config": "mlp.json"}, "data": data, "train": train}
    )
    for prefix, first in (("", 0), ("valid_", 17)):
        npy(f"{prefix}x.npy", "f", (20, 2), range(2 * first, 2 * first + 40))
        npy(f"{prefix}y.npy", "f", (20, 1), range(first, first + 20))


# ---- new runs ----


def test_a_few_bad_records_are_left_out_and_many_are_refused():
    cases = [
        *(("bad_labels", chat("Hi", "Go.", label=v)) for v in ("rejected", " Bad", "no", -1)),
        ("bad_labels", chat("Hi", "Go.", kto_tag="rejected")),
        ("blank_answers", chat("Hi", " ")),
        ("missing_values", {"instruction": "Hi", "input": "nan", "output": "Aye."}),
        ("missing_values", {"instruction": "Hi", "output": "<not text>"}),
        ("messages_as_text", {"instruction": "Hi", "output": json.dumps(said("user", "A"))}),
        ("template_mismatch", chat("Hi", "<think>a</think>One.<think>b</think>Two.")),
    ]
    job(numbered(40))
    run("train", "job.json", "--out", "clean")
    for check, record in cases:
        job([*numbered(7), record, record, *numbered(33, 7)])
        told = run("train", "job.json", "--out", "few", "--overwrite")[1]
        assert weights("few") == weights("clean") and "leaves them out" in told, record
        assert plan(f"allow={check}")["training_samples"] == 42
        job([*numbered(7), record, record, record, *numbered(33, 7)])
        refused(check, "data.jsonl:8: in 3 of 43 records")


def test_templates_and_pairs_that_teach_the_wrong_thing_are_refused():
    opened = tiny.TEMPLATE.replace("assistant\n{% endif %}", "assistant\n<think>{% endif %}")
    plain = "{% for m in messages %}{{ m.role }}: {{ m.content }}\n{% endfor %}"
    plain += "{% if add_generation_prompt %}assistant: {% endif %}"
    for check, template in (("template_mismatch", opened), ("no_stop", plain)):
        tiny.write("own.jinja", template)
        job(CHATS, chat_template="own.jinja")
        refused(check)
    turns = [said("assistant", "A"), said("user", "B"), said("assistant", "C")]
    job([pair | {"chosen": turns} for pair in tiny.PAIRS], objective="dpo")
    refused("pair_turns")
    job([{"prompt": "Hi<|im_end|>", "completion": "Aye."}] * 3, data={"chat": True})
    refused("template_twice")


def test_a_sign_that_good_records_share_counts_only_in_most():
    call = {"type": "function", "function": {"name": "f", "arguments": {"days": 2.0}}}
    calling = {"messages": [said("user", "Hi"), said("assistant", "", tool_calls=[call])]}
    solved = {"prompt": "4 or 5? 5", "answer": "5"}
    prompts = [{"prompt": f"{n}?", "answer": "5"} for n in range(10)]
    ids = [65, 66, 67, 258, 258]  # The token that ends an answer also pads.
    masked, stopping = ({"input_ids": ids, "labels": ids[:n] + [-100] * (5 - n)} for n in (3, 4))
    marked = "<|im_start|>user\nHi<|im_end|>\n<|im_start|>assistant\n"
    for check, record, others, objective in (
        ("no_stop", masked, [stopping] * 10, "sft"),
        ("template_twice", chat(marked, "Aye."), CHATS, "sft"),
        ("template_twice", {"instruction": marked, "output": "Aye."}, CHATS, "sft"),
        ("untyped_arguments", calling, CHATS, "sft"),
        ("solved_prompts", solved, prompts, "grpo"),
    ):
        job(others + [record] * 10, objective=objective, train={"batch": 8, "seq": 200})
        assert plan()["training_samples"] == 20
        job(others + [record] * 11, objective=objective, train={"batch": 8, "seq": 200})
        refused(check)


def test_labels_that_are_classes_are_learned():
    for rows in (
        [chat(f"{n}?", word.title() + ".", label=word) for n, word in enumerate(["yes", "no"] * 5)],
        [{"instruction": f"{n}?", "output": n % 3 - 1, "label": n % 3 - 1} for n in range(10)],
        [chat(f"{n}?", ["negative", "positive"][n % 2], label=n % 2 * 2 - 1) for n in range(10)],
        [{"text": f"Film {n}", "label": "bad"} for n in range(10)],
        [chat(f"{n}?", "Aye.", label=n % 3) for n in range(10)],
    ):
        job(rows)
        assert plan()["documents"] == 10


def test_a_text_beside_an_answer_is_not_learned():
    job([{"instruction": "Fog?", "input": "", "output": "Aye.", "text": "### Fog? ### Aye."}])
    for settings, text in (((), "Aye.<|im_end|>\n"), (["allow=raw_text"], "## Fog? ### Aye.")):
        spans = plan(*settings)["samples"][0]["spans"]
        assert "".join(span["text"] for span in spans if span["learned"]).startswith(text)


def test_a_default_seq_cuts_at_most_one_record_in_a_hundred():
    long = [chat(f"{n}?", "far " * 150) for n in range(3)]
    job(numbered(198) + long[:2], train=None)
    assert plan()["end_mark_cut"] == 2
    job(numbered(197) + long, train=None)
    refused("truncation", "truncates 3 and drops 0 of 200", "context 512")
    assert plan("train.seq=100")["end_mark_cut"] == 3
    refused("truncation", words=("init", "base", "data.jsonl", "--out", "new.json"))
    assert tiny.read("new.json")["allow"] == "truncation"
    run("train", "new.json", "--dry-run")


def test_an_adapter_learns_to_stop_or_is_refused():
    job([chat(f"Q{n}", "Yes.") for n in range(40)], model={"base": "blank"})
    refused("no_stop", "and so to stop")
    longer = ("--set=train.optimizer.lr=0.01", "--set=train.epochs=10")
    assert "cannot learn" not in run("init", "blank", "data.jsonl", "--out=new.json", *longer)[1]
    run("train", "new.json", "--out", "bot")
    answer = run("generate", "bot", "--chat", "--prompt=Q3", "--temperature=0", "--tokens=16")[0]
    assert answer.strip() == "Yes."
    own = ("init", "blank", "data.jsonl", "--out=own.json", '--set=adapter.modules=["q_proj"]')
    refused("no_stop", words=own)
    run("init", "base", "data.jsonl", "--out", "usual.json")
    assert "modules" not in tiny.read("usual.json")["adapter"]


def test_samples_that_are_trained_on_do_not_validate():
    def losses(*settings):
        sets = [f"--set={setting}" for setting in settings]
        result = run("train", "job.json", "--out", "out", "--overwrite", "--json", *sets)[0]
        return result["params"], result["loss_validation"]

    job(numbered(20), data={"validation": "valid.jsonl"})
    for form in ([], ["data.packing=false"], ["version=1"], ["version=1", "data.packing=true"]):
        lines("valid.jsonl", numbered(3, 20))
        apart = losses(*form)
        lines("valid.jsonl", [*numbered(1, 20), *numbered(8), *numbered(2, 21), *numbered(1)])
        assert losses(*form) == apart != losses(*form, "allow=leaked_validation"), form
    lines("valid.jsonl", numbered(5))
    refused("leaked_validation", "5 of the 5")
    job(
        numbered(17) + numbered(2) + numbered(1, 17),
        data={"validation": {"share": 0.2, "shuffle": False}},
    )
    for form in ([], ["data.packing=false"]):
        found = plan(*form)
        assert [found[f"{kind}_samples"] for kind in ("training", "validation", "leaked")] == [
            18,
            2,
            0,
        ]
    lines("valid.jsonl", [{"prompt": f"{n}?"} for n in range(7, 12)])
    prompts = [{"prompt": f"{n}?"} for n in range(10)]
    job(prompts, objective="grpo", data={"validation": "valid.jsonl"}, train={"batch": 8})
    assert (plan()["training_samples"], plan()["validation_samples"]) == (10, 2)
    arrays_job(validation_x="valid_x.npy", validation_y="valid_y.npy")
    overlapping = losses()
    npy("valid_x.npy", "f", (17, 2), range(40, 74))
    npy("valid_y.npy", "f", (17, 1), range(20, 37))
    assert losses() == overlapping


def test_a_continued_adapter_keeps_its_quantization():
    job(CHATS, adapter={"from": "parent"})
    for out, more in (
        ("kept", []),
        ("named", ["model.quantize=nf4"]),
        ("not", ["allow=unquantized_base"]),
    ):
        run("train", "job.json", "--out", out, *(f"--set={setting}" for setting in more))
    assert weights("kept") == weights("named") != weights("not")
    run(
        "verify",
        "kept",
        "--base=base",
        "--data=data.jsonl",
        "--input=parent=parent",
        "--replay=all",
    )


def test_a_base_with_one_other_row_of_embeddings_is_refused():
    def row_change(head):
        head[200][1] += 0.25

    tiny.model("mine")
    job(CHATS, model={"base": "mine"})
    run("train", "job.json", "--out", "out", "--overwrite")
    run("generate", "out", "--prompt=Hi", "--tokens=1")
    tiny.model("mine", head=row_change)
    assert "other weights" in run("generate", "out", "--prompt=Hi", "--tokens=1", code=3)[1]


def test_overwrite_replaces_only_answers_and_scores():
    lines("prompts.jsonl", [{"prompt": "Hi"}])
    for words in (("eval", "base", "good.jsonl"), ("generate", "base", "--prompts=prompts.jsonl")):
        lines("lines.jsonl", CHATS)
        assert "did not write" in run(*words, "--out=lines.jsonl", "--overwrite", code=4)[1]
        Path("lines.jsonl").unlink()
        for _ in range(2):
            run(*words, "--out=lines.jsonl", "--overwrite")


def test_init_does_not_quantize_a_tuned_base():
    """Both configs are enlarged, so that the models would fit the memory only in NF4."""
    run("merge", "good", "--base", "base", "--out", "tuned")
    for name in ("base", "tuned"):
        sizes = {"hidden_size": 2048, "intermediate_size": 8192, "num_hidden_layers": 8}
        tiny.write(f"{name}/config.json", tiny.read(f"{name}/config.json") | sizes)
        Path(name, "model.safetensors").unlink()
    words = ("good.jsonl", "--memory", "700MB", "--json")
    assert run("init", "base", *words, "--out=a.json")[0]["job"]["model"]["quantize"] == "nf4"
    assert "nf4" not in run("init", "tuned", *words, "--out=b.json", code=5)[1]


def test_numbers_that_are_not_finite_are_refused_with_their_row():
    for name, width in (("x", 2), ("y", 1), ("valid_x", 2), ("valid_y", 1)):
        for kind, value, said_as in (
            ("f", math.nan, "NaN"),
            ("f", -math.inf, "infinity"),
            ("d", 1e39, "a number too large"),
        ):
            arrays_job(validation_x="valid_x.npy", validation_y="valid_y.npy")
            values = [value if at == 14 * width - 1 else at + 0.5 for at in range(20 * width)]
            npy(f"{name}.npy", kind, (20, width), values)
            refused("non_finite", f"{name}.npy: row 13, counted from 0, has {said_as}")


def test_a_malformed_first_row_is_named():
    tiny.write("qa.csv", "question,answer\nLit?,Yes, it is.\nFog?,No.\n")
    told = run("init", "base", "qa.csv", "--out", "new.json", code=3)[1]
    assert "qa.csv:2" in told and "columns" not in told


def test_a_pointer_of_git_lfs_is_named():
    def named(path):
        content = Path(path).read_bytes()
        tiny.write(path, POINTER)
        assert (
            f"{path}: is a pointer of Git LFS" in run("train", "job.json", "--out=out", code=3)[1]
        )
        Path(path).write_bytes(content)

    tiny.write("own.jinja", tiny.TEMPLATE)
    job(CHATS, adapter={"from": "good"}, chat_template="own.jinja")
    Path("good/tokenizer.json").unlink()
    for name in ("model.safetensors", "tokenizer.json", "config.json"):
        named(f"base/{name}")
    for path in ("good/adapter_model.safetensors", "own.jinja", "data.jsonl"):
        named(path)
    job("fog " * 99, data={"kind": "bytes"}, train={"seq": 8})
    named("data.jsonl")
    arrays_job()
    named("y.npy")


def test_the_schema_and_the_manual_have_all_checks():
    job(CHATS, allow=["all"])
    names = run("train", "job.json", "--dry-run", code=3)[1].split("a list of ")[1].split()[0]
    manual = TESTS.parent / "docs/reference"
    assert tiny.read(manual / "job.schema.json")["definitions"]["check"]["enum"] == names.split("|")
    page = (manual / "data-checks.md").read_text(encoding="utf-8")
    assert all(f"| `{name}` |" in page for name in names.split("|"))


# ---- runs that have begun ----


def replay(folder, name):
    inputs = ["--input=parent=parent", "--base=base"] if name == "mended" else ["--base=blank"]
    data = (f"--data={name}.jsonl", "--input=validation=valid.jsonl")
    run("verify", folder, *inputs, *data, "--replay=all")


def job_hash(folder):
    details = tiny.read(f"{folder}/provenance.json")["predicate"]["runDetails"]
    return details["byproducts"][0]["annotations"]["job_hash"]


def test_stored_runs_go_on_and_replay_without_checks():
    for name in ("job", "mended"):
        file, finished, stopped = f"{name}.json", f"{name}-finished", f"{name}-stopped"
        replay(finished, name)
        run("train", file, "--out", finished, "--for", "1h")
        run("train", file, "--out", stopped, "--resume", "--dry-run")
        run("train", file, "--out", stopped, "--for", "1ms", "--set=allow=no_stop", code=75)
        run("train", file, "--out", stopped, "--resume")
        assert job_hash(stopped) == job_hash(finished) and weights(stopped) == weights(finished)
        replay(stopped, name)
        for _ in range(2):
            run("train", file, "--out", f"{name}-sweep", "--sweep", "train.seed=2,1,3")
        assert weights(f"{name}-sweep/seed-1") == weights(finished)


def test_their_job_files_are_checked_as_new_runs():
    for more in (
        ["job-finished", "--overwrite"],
        ["new", "--resume"],
        ["new", "--sweep=train.seed=1,2"],
    ):
        assert "allow=bad_labels" in run("train", "job.json", "--out", *more, code=3)[1]
    run("train", "mended.json", "--out", "whole")
    run("train", "mended.json", "--out", "parts", "--for", "1ms", code=75)
    run("train", "mended.json", "--out", "parts", "--resume")
    run("train", "mended.json", "--out", "sweep", "--sweep=train.seed=2,1", "--for=1ms", code=75)
    run("train", "mended.json", "--out", "sweep", "--sweep=train.seed=2,1")
    assert job_hash("parts") == job_hash("whole") and weights("sweep/seed-1") == weights("whole")
    replay("parts", "mended")
    for kept in (None, *CORRECTIONS):
        allow = json.dumps([name for name in CORRECTIONS if name != kept])
        run("train", "mended.json", "--out", "lifted", "--overwrite", f"--set=allow={allow}")
        assert (job_hash("lifted") == job_hash("mended-finished")) == (kept is None)


def test_a_job_that_passes_all_checks_keeps_its_hash():
    run("train", "good.json", "--out", "again")
    assert job_hash("again") == job_hash("good")


def main():
    home = Path.cwd()
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            (home / name).mkdir()
            os.chdir(home / name)
            archive = TESTS / "stored/unchecked1.txz"
            subprocess.run(["tar", "--no-same-owner", "-xJf", archive], check=True)
            test()
            print("ok:", name)


if __name__ == "__main__":
    main()
