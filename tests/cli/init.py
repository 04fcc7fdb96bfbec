"""Tests `gradmill init` on common dataset formats, on adapters, and on too small devices.

init.py GRADMILL
"""

import csv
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
    """Runs `init`, and returns its JSON result with the warnings, or its error if `code` is not 0.
    """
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
        {"question": "Q", "choices": "Y or N", "answer": 0},
    ):
        assert "--set 'data.columns=" in init(save("a.jsonl", [row] * 9), code=3)


def table(path, rows):
    with open(path, "w", newline="", encoding="utf-8") as file:
        cells = (
            [json.dumps(v) if isinstance(v, (list, dict)) else v for v in r.values()] for r in rows
        )
        csv.writer(file).writerows([list(rows[0]), *cells])
    return path


def test_published_shapes_need_no_script_and_every_command_builds_the_same_prompt():
    lettered, four = "Q\nA. w\nB. x\nC. y", dict(zip(("opa", "opb", "opc"), "wxy"))
    arc = {"text": ["w", "x"], "label": ["1", "2"]}
    for row, prompt, answer in (
        ({"answer": False, "passage": "P"}, "P\n\nQ", "False"),
        ({"context": "P", "answers": {"text": ["Y", "Z"], "answer_start": [0, 1]}}, "Q\n\nP", "Y"),
        ({"choices": list("wxy"), "answer": 2}, lettered, "C"),
        ({"context": "P", "options": list("wxy"), "answer": "B"}, f"P\n\n{lettered}", "B"),
        ({"options": dict(zip("ABC", "wxy")), "answer": "x"}, lettered, "x"),
        (four | {"cop": 0}, lettered, "A"),
        (dict(zip("ABC", "wxy")) | {"answer": "C"}, lettered, "C"),
        ({"choices": arc, "answerKey": "2"}, "Q\n1. w\n2. x", "2"),
    ):
        rows = [{"question": "Q"} | row] * 3
        for data in (save("a.jsonl", rows), table("a.csv", rows)):
            result = init(data, "data.validation=0")
            asked = f"<|im_start|>user\n{prompt}<|im_end|>\n<|im_start|>assistant\n"
            assert (spans(result, False), spans(result, True)) == (asked, f"{answer}<|im_end|>\n")
            assert "left_out" not in result["choices"] and "not read" not in result["warned"]
            columns = ("--columns", json.dumps(result["job"]["data"]["columns"]))
            out, _ = run("generate", "base", "--prompts", data, "--tokens", "1", *columns)
            tokens = json.loads(out.splitlines()[0])["prompt_tokens"]
            assert "".join(chr(t) if t < 256 else tiny.MARKS[t - 256] for t in tokens) == asked
    from_one = save("a.jsonl", [{"question": "Q", "cop": n} | four for n in (1, 2, 3)])
    assert "a.jsonl:3: the template" in init(from_one, code=3)


def test_columns_of_text_that_are_left_out_are_named():
    more = {"id": "a1", "score": "0.5", "Title": "T", "meta": {"tags": ["t"]}}
    rows = [{"question": "Q", "answer": "Y"} | more] * 9
    assert init(save("a.jsonl", rows))["choices"]["left_out"].startswith('"Title", "meta" have')
    columns = {"instruction": "{{ Title }}{{ meta.tags[0] }}: {{ question }}", "output": "answer"}
    result = init("a.jsonl", more=["--columns", json.dumps(columns)])
    assert "left_out" not in result["choices"] and "Tt: Q" in spans(result, False)
    result = init(save("a.jsonl", [{"text": "Long.", "summary": "Short."}] * 9))
    assert result["choices"]["left_out"].startswith('"summary" has')
    result = init(save("a.jsonl", [{"Question": "Q", "Complex_CoT": "Hm.", "Response": "Y"}] * 9))
    assert spans(result, True).startswith("<think>Hm.</think>Y")


def test_thinking_is_off_unless_some_record_reasons():
    def chosen(rows, *settings, base="thinker"):
        settings = (*settings, "allow=template_mismatch")
        data = init(save("a.jsonl", rows), *settings, base=base)["job"]["data"]
        return data.get("chat_template_kwargs")

    tiny.model("thinker")
    opening = "{% if add_generation_prompt and enable_thinking is not false %}<think>{% endif %}"
    tiny.tokenizer("thinker", chat_template=tiny.TEMPLATE + opening)
    off, many = {"enable_thinking": False}, tiny.CHATS * 40
    assert chosen(many) == chosen(tiny.PAIRS) == off
    assert chosen(many, 'data.chat_template_kwargs={"a": 1}') == {"a": 1} | off
    assert chosen(many, 'data.chat_template_kwargs={"enable_thinking": true}') != off
    for last, wanted in (
        (said("assistant", "Y", reasoning_content="Hm."), None),
        (said("assistant", "<think>Hm.</think>Y"), None),
        (said("assistant", "<think>\n</think>Y"), off),
    ):
        assert chosen([*many, {"messages": [said("user", "Q"), last]}]) == wanted
    assert chosen(many, base="base") is chosen([{"text": "Aye."}] * 9) is None
    assert chosen([{"prompt": [said("user", "Q")]}] * 9) is None


def test_a_config_a_split_and_a_sample_can_be_chosen():
    def chats(word, count):
        return [{"question": f"{word} {n}?", "answer": "Y"} for n in range(count)]

    def first(*more):
        return spans(init("parts", more=["--config", "a", "--split", "train_sft", *more]), False)

    for config in "ab":
        for number in range(2):
            save(f"parts/{config}/train_sft-{number}.jsonl", chats(f"{config}{number}", 100))
        save(f"parts/{config}/train_gen.jsonl", chats("gen", 30))
        save(f"parts/{config}/dev.jsonl", chats("dev", 20))
    assert "a, b; choose one with --config" in init("parts", code=2)
    assert "train_gen, train_sft" in init("parts", more=["--config", "a"], code=2)
    assert "\na" in first() and plan()["data"]["training_samples"] == 200
    drawn = [first("--sample", "5", "--sample-seed", str(seed)) for seed in (*range(12), 0)]
    assert drawn[0] == drawn[-1] and len(set(drawn)) > 6
    counts = plan()["data"]
    assert (counts["training_samples"], counts["validation_samples"]) == (5, 20)
    assert init("parts/a/train_sft*", "objective=grpo", "data.validation=0", "data.sample=7")
    assert plan()["data"]["documents"] == 7
    tiny.write("plain.txt", "Aye. " * 99)
    assert "plain text" in init("plain.txt", more=["--sample", "2"], code=3)


def test_eval_takes_the_same_choices_and_the_jobs_templates():
    def evaluated(*more):
        words = ("eval", "reader", "quiz", "--out", "lines.jsonl", "--overwrite", "--json")
        out, warned = run(*words, *more)
        lines = pathlib.Path("lines.jsonl").read_text().splitlines()
        return json.loads(out), [json.loads(line)["line"] for line in lines], warned

    rows = [{"passage": f"P{n}", "question": "Q", "answer": n % 2 == 0} for n in range(60)]
    for split, part in (("train", rows[:40]), ("test_new", rows[40:]), ("test_old", rows[:3])):
        save(f"quiz/{split}.jsonl", part)
    columns = {"instruction": "{{ question }} of {{ passage }}", "output": "{{ answer | lower }}"}
    init(
        "quiz",
        "train.steps=1",
        "data.validation=0",
        "data.sample=6",
        f"data.columns={json.dumps(columns)}",
    )
    run("train", "new.json", "--out", "reader")
    assert "test_new, test_old; choose one with --split" in run("eval", "reader", "quiz", code=2)[1]
    result, lines, warned = evaluated("--split", "test_new")
    assert lines == list(range(1, 21)) and "columns" not in warned
    told = evaluated("--split", "test_new", "--columns", json.dumps(columns))[0]
    assert result["metrics"] == told["metrics"]
    draws = [
        evaluated("--split", "test_new", "--sample", "8", "--sample-seed", s)[1] for s in "010"
    ]
    assert draws[0] == draws[2] != draws[1] and all(len(set(draw)) == 8 for draw in draws)
    assert evaluated("--split", "train")[0]["trained_on"] == 6


def test_a_long_reading_tells_its_progress():
    tiny.write("long.jsonl", '{"text": "a"}\n' * 100_000)
    warned = init("long.jsonl", "data.packing=false", "data.validation=0")["warned"]
    assert "100000 records are tokenized" in warned


def test_shared_prefixes_are_only_mentioned_where_they_save_something():
    savings = []
    for length in range(1, 40, 3):
        rows = [{"prompt": "a" * length + f"{n}", "completion": "b"} for n in range(16)]
        init(save("a.jsonl", rows), "train.batch=2")
        told = " ".join(run("train", "new.json", "--dry-run"))
        savings += re.findall(r"computes (\d+) distinct tokens instead of (\d+)", told)
    assert savings and all(int(distinct) < int(whole) for distinct, whole in savings)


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


def test_a_new_job_has_the_latest_version_and_keeps_its_base_quantized_under_fast():
    init(save("a.jsonl", tiny.CHATS), "profile=fast/1", "model.quantize=nf4")
    assert "stored as nf4" in " ".join(run("train", "new.json", "--dry-run"))
    assert tiny.read("new.json")["version"] == 4


def test_a_plan_writes_neither_tokens_nor_epochs():
    # One tokenized epoch would take over 3 MB.
    save("many.jsonl", [chat(400) for _ in range(1000)])
    assert written_bytes("init", "base", "many.jsonl", "--out", "many.json") < 1e6
    assert written_bytes("train", "many.json", "--dry-run") < 1e6


if __name__ == "__main__":
    tiny.model("base")
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            test()
