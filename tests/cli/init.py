"""`init` on data as it is published, on adapters, and on devices that are too small.

init.py GRADMILL
"""

import json
import pathlib
import random
import re
import subprocess
import sys

import tiny_chat as tiny
from tiny_chat import said

DRAW = random.Random(1)


def run(*words, code=0):
    done = subprocess.run([sys.argv[1], *words], capture_output=True, text=True, check=False)
    assert done.returncode == code, (words, done.stderr)
    return done.stdout, " ".join(done.stderr.split())


def save(path, rows):
    tiny.write(path, "".join(json.dumps(row) + "\n" for row in rows))
    return path


def init(data, *settings, base="base", more=(), code=0):
    """The result with the warnings, or the refusal."""
    pathlib.Path("new.json").unlink(missing_ok=True)
    sets = [word for setting in settings for word in ("--set", setting)]
    out, err = run("init", base, data, "--out", "new.json", "--json", *sets, *more, code=code)
    assert pathlib.Path("new.json").exists() == (code == 0)
    return json.loads(out) | {"warned": err} if code == 0 else err


def plan(*words):
    return json.loads(run("train", "new.json", "--dry-run", "--json", *words)[0])


def spans(result, learned):
    found = result["dry_run"]["data"]["samples"][0]["spans"]
    return "".join(span["text"] for span in found if span["learned"] == learned)


def test_objective_and_columns_follow_from_the_records():
    asked, pair = [said("user", "Q")], {"chosen": "Y", "rejected": "N"}
    question = {"instruction": "question"}
    for row, objective, columns in (
        ({"question": "Q", "answer": "Y"}, "sft", question | {"output": "answer"}),
        ({"Prompt": "Q", "Response": "Y"}, "sft", {"instruction": "Prompt", "output": "Response"}),
        ({"instruction": "Q", "input": "", "answer": "Y"}, "sft", {"output": "answer"}),
        ({"dialog": [*asked, said("assistant", "Y")]}, "sft", {"messages": "dialog"}),
        ({"prompt": asked, "response": "Y"}, "sft", {"completion": "response"}),
        ({"system": "S", "instruction": "Q", **pair}, "dpo", None),
        ({"system": "S", "question": "Q", **pair}, "dpo", question),
        ({"prompt": asked, "answer": "12"}, "grpo", None),
        ({"messages": asked, "ground_truth": "12"}, "grpo", None),
        ({"question": "Q", "ground_truth": "12"}, "grpo", question),
    ):
        result = init(save("a.jsonl", [row] * 9), "data.validation=0")
        found = result["job"]["objective"], result["job"]["data"].get("columns")
        assert found == (objective, columns), (row, found)
        assert ("columns" in result["choices"]) == (columns is not None)
        assert "user\nQ<" in spans(result, False)
        assert objective == "grpo" or spans(result, True).startswith("Y")
    tiny.write("a.csv", "Question,Answer\n" + "Q,Y\nR,N\n" * 5)
    assert init("a.csv")["dry_run"]["data"]["documents"] == 10
    assert init("a.csv", "objective=grpo")["job"]["data"]["columns"] == question


def test_a_table_that_is_named_as_a_text_gets_a_warning():
    for header, is_table in (
        ("Question\tAnswer", True),
        ("prompt,completion", True),
        ("Dear reader,welcome", False),
        ("Text", False),
    ):
        row = "Q\tY" if "\t" in header else "Q,Y"
        pathlib.Path("a.txt").write_bytes("\r\n".join([header] + [row] * 9).encode("utf-16"))
        warned = init("a.txt", "data.validation=0")["warned"]
        assert ("a.txt looks like a table" in warned) == is_table, (header, warned)


def test_doubtful_columns_are_left_to_the_user():
    for row in (
        {"problem": "Q", "solution": "As 1 + 1 is 2, it is 2.", "answer": "2"},
        {"question": "Q", "choices": ["Y", "N"], "answer": 0},
    ):
        assert "--set 'data.columns=" in init(save("a.jsonl", [row] * 9), code=3)


def test_a_label_beside_a_text_is_proposed():
    tiny.write("a.csv", "text,category\n" + "".join(f"{w}?,is_{w}\n" for w in tiny.WORDS))
    result = init("a.csv")
    assert "columns" not in result["job"]["data"]
    (setting,) = re.findall(r"--set '(.*?)'", result["choices"]["columns"])
    assert setting in result["warned"]
    assert spans(init("a.csv", setting), True).startswith("is_")
    rows = [{"sentence": w, "label": i % 2, "label_text": f"is_{w}"} for i, w in enumerate("abc")]
    (setting,) = re.findall(r"--set '(.*?)'", init(save("a.jsonl", rows), code=3))
    assert spans(init("a.jsonl", setting), True).startswith("is_")


def test_a_test_split_is_never_trained_on():
    chats = [{"messages": [said("user", f"{n}?"), said("assistant", "Aye.")]} for n in range(40)]
    save("set [1]/train-1.jsonl", chats[:12])
    save("set [1]/train-2.jsonl", chats[12:20])
    save("set [1]/valid.jsonl", chats[20:27])
    save("set [1]/test.jsonl", chats[27:])
    for data in ("set [1]", "set*/*.jsonl"):
        result = init(data)
        counts = plan()["data"]
        assert (counts["training_samples"], counts["validation_samples"]) == (20, 7)
        assert "test split is left out" in result["choices"]["path"]
    assert init("set [1]", "data.validation=0")["dry_run"]["data"]["documents"] == 20
    for word in ("README", *tiny.WORDS):
        tiny.write(f"notes/{word}/{word}.md", word * 9)
    assert init("notes/")["dry_run"]["data"]["documents"] == 10
    save("tests/test.jsonl", chats)
    assert "only splits for validation or tests" in init("tests", code=4)


def test_a_list_of_files_is_read_as_one_pattern_would_be():
    init(save("both.jsonl", tiny.CHATS))
    save("part-1.jsonl", tiny.CHATS[:4])
    save("part-2.jsonl", tiny.CHATS[4:])
    listed = plan("--set", 'data.path=["part-2.jsonl", "part-*"]')
    assert listed == plan()
    for value, code, phrase in (('["part-1.jsonl", "no"]', 4, "no: no file"), ("[]", 3, "list")):
        assert (
            phrase
            in run("train", "new.json", "--dry-run", "--set", f"data.path={value}", code=code)[1]
        )


def test_a_continued_adapter_keeps_its_settings():
    prompting = {"system": "Be brief.", "chat_template_kwargs": {"enable_thinking": False}}
    tiny.job(model={"quantize": "q8"}, adapter={"rank": 2}, data=prompting)
    run("train", "job.json", "--out", "first", "--set", "train.save_every=1")
    pairs = save("pairs.jsonl", tiny.PAIRS)
    named = init(pairs, "adapter.from=first")
    for result in (named, init(pairs, base="first"), init(pairs, base="first/checkpoint-1")):
        job = result["job"]
        assert job["model"] == {"base": "base", "quantize": "q8"}
        assert list(job["adapter"]) == ["from"] and prompting.items() <= job["data"].items()
        assert "Be brief." in spans(result, False) and "another" not in result["warned"]
    assert init(pairs, "data.system=Shout.", base="first")["job"]["data"]["system"] == "Shout."


def chat(length):
    return {
        "messages": [said("user", "?"), said("assistant", "".join(DRAW.choices("abc", k=length)))]
    }


def least(*settings):
    return plan(*(word for setting in settings for word in ("--set", setting)))["least_bytes"]


def within(data, size_bytes, *settings, host="0", code=0):
    limits = ("--memory", str(size_bytes), "--host-memory", host)
    result = init(data, *settings, base="wide", more=limits, code=code)
    assert code != 0 or plan(*limits)["fits"]
    return result


def test_the_mildest_remedies_make_a_job_fit():
    sizes = {"hidden_size": 1024, "intermediate_size": 4096, "num_attention_heads": 8}
    tiny.model("wide", **sizes, num_hidden_layers=2, max_position_embeddings=16384)
    pathlib.Path("wide/model.safetensors").unlink()
    data = save("even.jsonl", [chat(DRAW.randint(300, 400)) for _ in range(100)])
    init(data, base="wide")
    in_four, in_eight = least("train.shards=4"), least("train.shards=8")
    quantized = least("train.shards=8", "model.quantize=nf4")
    remedies = {"shards", "quantize", "memory", "seq"}
    for size, host, wanted in (
        (in_four, "0", {"shards"}),
        (in_eight * 9 // 10, "0", {"shards", "quantize"}),
        (quantized * 9 // 10, "1GiB", {"shards", "quantize", "memory"}),
    ):
        result = within(data, size, host=host)
        assert remedies & set(result["choices"]) == wanted, result["choices"]
        assert result["dry_run"]["packed"]["batch"] <= 8.8 and "seq" not in result["job"]["train"]
    assert within(data, in_four)["job"]["train"]["shards"] <= 4
    assert within(data, in_four, "train.shards=1", code=5)


def test_seq_cuts_one_percent_at_most():
    usual = [chat(DRAW.randint(100, 1200)) for _ in range(200)]
    init(save("usual.jsonl", usual), base="wide")
    size = least("train.shards=2")
    result = within(save("tail.jsonl", [*usual, chat(9000), chat(8000)]), size)
    assert result["dry_run"]["data"]["truncated"] == 2 and "quantize" not in result["choices"]
    assert "truncates 2 and drops 0 of 202 records" in result["choices"]["seq"]
    refusal = within(save("tail.jsonl", usual + [chat(9000)] * 3), size, code=5)
    setting, cut = re.search(
        r"--set (\S+), which truncates (\d+) and drops 0 of 203", refusal
    ).groups()
    assert within("tail.jsonl", size, setting)["dry_run"]["data"]["truncated"] == int(cut) == 3
    texts = save("texts.jsonl", [{"text": chat(9000)["messages"][1]["content"]}] * 9)
    result = within(texts, size)
    assert "loses nothing" in result["choices"]["seq"]
    assert result["dry_run"]["data_targets"] == 9 * 9000


def written_bytes(*words):
    def count():
        return int(re.search(r"wchar: (\d+)", pathlib.Path("/proc/self/io").read_text())[1])

    before = count()
    run(*words)
    return count() - before


def test_a_job_that_fits_a_tiny_memory_gets_its_estimate():
    result = init(save("a.jsonl", tiny.CHATS), more=["--memory", "2MiB"])
    assert result["dry_run"]["fits"] and result["seconds"] > 0


def test_a_plan_writes_neither_tokens_nor_epochs():
    save("many.jsonl", [chat(400) for _ in range(1000)])  # an epoch has over 3 MB
    assert written_bytes("init", "base", "many.jsonl", "--out", "many.json") < 1e6
    assert written_bytes("train", "many.json", "--dry-run") < 1e6


if __name__ == "__main__":
    tiny.model("base")
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            test()
