"""Tests which models and records the verdicts of `eval` compare. eval.py tests the metrics.

eval_verdicts.py GRADMILL
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys

import tiny_chat as tiny
from eval_runs import evaluate, lines, refusal, run, write


def judged(*words):
    """Runs `eval`, and returns its JSON result and its stderr."""
    out, said = run("eval", *words, "--json")
    return json.loads(out), said


def train(out, rows, *more, steps=30, file="data.jsonl", **fields):
    settings = {"steps": steps, "batch": 4, "seq": 128, "optimizer": {"lr": 0.02}}
    tiny.job(rows, file, version=3, train=settings, **fields)
    run("train", "job.json", "--out", out, *more)


def chats(numbers, answer="Aye."):
    return [
        {"messages": [tiny.said("user", f"{n}?"), tiny.said("assistant", answer)]} for n in numbers
    ]


def a_second_stage_is_compared_with_the_first():
    train("first", chats(range(20)), file="first.jsonl")
    train("second", chats(range(20), "Aye!"), steps=3, adapter={"from": "first"})
    write("test.jsonl", chats(range(100, 112)))
    result = evaluate("second", "test.jsonl")
    assert (result["baseline"], result["base"], result["verdict"]) == ("parent", "first", "worse")
    assert "worse than the adapter that it began with" in result["summary"]
    for option in "--against", "--base":
        assert evaluate("second", "test.jsonl", option, "first")["metrics"] == result["metrics"]
    whole = evaluate("second", "test.jsonl", "--against", "base")
    assert whole["summary"].startswith("The result is better than base:")
    run("merge", "second", "--out", "merged")
    merged = evaluate("merged", "test.jsonl")
    assert merged["metrics"]["loss"]["base"] == result["metrics"]["loss"]["base"]
    os.chdir("base")
    assert evaluate("../second", "../test.jsonl")["metrics"] == result["metrics"]
    os.chdir("..")


def a_parent_is_used_only_with_its_digest():
    def is_bare(*words):
        result, said = judged("second", "test.jsonl", *words)
        assert "does not judge the last stage" in said and "last stage" in result["summary"]
        return (result["baseline"], result["verdict"]) == ("base", "better" if words else None)

    assert is_bare("--base", "base")
    os.rename("first", "kept")
    assert is_bare()
    shutil.copytree("kept", "first")
    shutil.copy("second/adapter_model.safetensors", "first")
    assert is_bare()
    shutil.rmtree("first")
    os.rename("kept", "first")


def records_of_the_training_data_give_no_verdict():
    result = evaluate("first", write("seen.jsonl", chats([*range(15), *range(100, 105)])))
    assert result["verdict"] is None and "training data" in result["summary"]
    result = evaluate("first", write("seen.jsonl", chats([*range(5), *range(100, 115)])))
    assert result["verdict"] == "better" and "5 of the 20" in result["summary"]


def a_dpo_stage_has_the_figures_of_its_log():
    held = write("pairs.jsonl", tiny.PAIRS[4:])
    fields = {"objective": {"name": "dpo", "beta": 0.1}, "data": {"validation": held}}
    train("preferred", tiny.PAIRS[:4], steps=2, adapter={"from": "first"}, **fields)
    logged = [line for line in lines("preferred/log.jsonl") if "rewards/margins" in line][-1]
    result = evaluate("preferred", held)
    assert abs(0.1 * result["metrics"]["margin"]["difference"] - logged["rewards/margins"]) < 1e-5
    assert abs(result["rewards/accuracies"] - logged["rewards/accuracies"]) < 1e-6
    assert "\nrewards/accuracies " in run("eval", "preferred", held)[0]


def a_whole_model_is_compared_with_its_starting_weights():
    model = {"base": None, "config": "base/config.json", "weights": "base/model.safetensors"}
    tiny.write(
        "job.json",
        {
            "version": 1,
            "name": "on",
            "model": {name: value for name, value in model.items() if value},
            "data": {"kind": "tokens", "path": "ids.bin", "validation": 0},
            "train": {"steps": 2, "batch": 1, "seq": 8, "optimizer": {"lr": 0.01}},
        },
    )
    pathlib.Path("ids.bin").write_bytes(bytes([1, 0, 2, 0, 3, 0] * 20))
    run("train", "job.json", "--out", "on")
    for name in "tokenizer.json", "tokenizer_config.json":
        shutil.copy(f"base/{name}", "on")
    result = evaluate("on", "ids.bin", "--seq", "8")
    assert result["baseline"] == "weights"
    assert (
        result["metrics"]["loss"]["base"]
        == evaluate("base", "ids.bin", "--seq", "8")["metrics"]["loss"]["result"]
    )


def another_model_never_changes_the_result():
    own = evaluate("second", "test.jsonl")["metrics"]["loss"]["result"]
    said = refusal("second", "test.jsonl", "--base", "merged")
    assert "merged has other weights" in said and "--against" in said
    loss = evaluate("second", "test.jsonl", "--against", "merged")["metrics"]["loss"]
    assert loss["result"] == own and abs(loss["difference"]) < 1e-3
    os.rename("base", "moved")
    both = evaluate("second", "test.jsonl", "--base", "moved", "--against", "first")
    assert (both["verdict"], both["metrics"]["loss"]["result"]) == ("worse", own)
    os.rename("moved", "base")
    assert "give one" in refusal("merged", "test.jsonl", "--base", "base", "--against", "first")


def the_job_comes_from_the_record_and_a_guess_is_announced():
    def rows(numbers):
        return [{"question": f"{n}?", "passage": "fog", "answer": "Aye."} for n in numbers]

    columns = {"instruction": "question", "input": "passage", "output": "answer"}
    train("mapped", rows(range(8)), steps=1, data={"columns": columns})
    expected = evaluate("mapped", write("mapped.jsonl", rows(range(8, 12))))["metrics"]
    tiny.write("mapped/README.md", "# My model\n")
    result, said = judged("mapped", "mapped.jsonl")
    assert result["metrics"] == expected and "warning" not in said
    said = judged("mapped", write("less.jsonl", [{"question": "a", "answer": "b"}]))[1]
    assert "job's columns are not used" in said and '"passage"' in said and "guessed" in said
    tiny.write("titled.csv", "Our test,,\nquestion,passage,answer\na,b,c\n")
    for file in "titled.csv", write("other.jsonl", [{"left": "a", "passage": "b", "right": "c"}]):
        said = refusal("mapped", file)
        assert f"the job read the columns {json.dumps(columns)}" in said, said
        assert '"question"' in said.split("the job read")[0], said


def built_prompts_and_a_sample_are_those_of_training():
    rows = [{"question": f"{n}?", "passage": "fog", "answers": {"text": ["a"]}} for n in range(12)]
    columns = {"instruction": "{{ passage }}: {{ question }}", "output": "{{ answers.text[0] }}"}
    data = {"columns": columns, "sample": 5, "validation": write("built.jsonl", rows[8:])}
    train("built", rows[:8], steps=2, data=data)
    loss = evaluate("built", "built.jsonl")["metrics"]["loss"]["result"]
    assert abs(loss - lines("built/log.jsonl")[-1]["loss_validation"]) < 1e-5
    assert evaluate("built", write("all.jsonl", rows))["trained_on"] == 5
    assert "5 of the 8 records are in" in judged("built", "data.jsonl")[1]


def a_verdict_says_whether_its_base_is_quantized():
    train("qlora", chats(range(8)), steps=1, model={"quantize": "q8"})
    run("merge", "qlora", "--out", "decoded")
    adapter, merged = evaluate("qlora", "test.jsonl"), evaluate("decoded", "test.jsonl")
    named = evaluate("qlora", "test.jsonl", "--against", "base")
    losses = [each["metrics"]["loss"]["base"] for each in (adapter, merged, named)]
    assert losses[0] != losses[1] == losses[2]
    assert "base is quantized" in adapter["summary"] and "quantized" not in named["summary"]
    assert "this compares with the original" in merged["summary"]


def repeated_records_count_once():
    once = evaluate("first", write("once.jsonl", chats([100, 101])), "--match")
    rows = [row | {"id": i} for i, row in enumerate(chats([100, 101] * 10))]
    often, said = judged("first", write("often.jsonl", rows), "--match", "--out", "often.out")
    assert once["metrics"]["exact_match"]["gained"] == 2 and once["repeated"] == 0
    assert (often["verdict"], often["records"], often["repeated"]) == ("unclear", 20, 18)
    for name, metric in often["metrics"].items():
        assert metric["interval"] == once["metrics"][name]["interval"]
    assert "18 of the 20 records repeat" in said and len(often["gained"]) == 2
    assert [line.get("repeats") for line in lines("often.out")[:5]] == [None, None, 0, 1, 0]


def records_that_were_trained_on_are_counted():
    rows = [{"q": f"{n}?", "a": "Aye."} for n in range(12)]
    write("project/data/learned.jsonl", rows[:8])
    data = {"path": "../data/learned.jsonl", "columns": {"instruction": "q", "output": "a"}}
    tiny.job(version=3, model={"base": "../../base"}, data=data)
    os.renames("job.json", "project/jobs/job.json")
    run("train", "project/jobs/job.json", "--out", "far")
    table = "id,q,a\n" + "".join(f"{n},{n}?,Aye.\n" for n in range(5, 12)) + "0,0?,No.\n"
    tiny.write("project/data/held.csv", table)
    result, said = judged("far", "project/data/held.csv", "--out", "far.out")
    assert result["trained_on"] == 3 and "3 of the 8 records are in the data" in said
    assert "has 3 of the 8 records" in result["summary"]
    assert ["trained_on" in line for line in lines("far.out")] == [True] * 3 + [False] * 5
    os.rename("project/data/learned.jsonl", "hidden.jsonl")
    write("project/data/learned.jsonl", rows)
    result, said = judged("far", "project/data/held.csv")
    assert result["trained_on"] is None and "not at hand" in said
    given = ["project/data/held.csv", "--training-data"]
    assert evaluate("far", *given, "hidden.jsonl")["trained_on"] == 3
    assert "--training-data" in refusal("far", *given, "missing.jsonl")
    assert evaluate("first", "test.jsonl")["trained_on"] == 0


def long_questions_are_found_among_others_in_every_form():
    def question(n):
        return f"Is it TRUE, that {n} éclairs weigh {n * 7919} grams?  Say why {n * 104729} do not."

    def chat(n):
        turns = [("system", "Be brief."), ("user", question(n)), ("assistant", "Aye.")]
        return {"messages": [tiny.said(*turn) for turn in turns]}

    forms = {"chats": chat, "prompts": lambda n: {"prompt": question(n), "completion": " Aye."}}
    forms["marks"] = lambda n: {**forms["prompts"](n), "prompt": "<|spare|>".join(f"{n:040}")}
    forms["unused"] = lambda n: {"prompt": next(other), "instruction": f"{n}?", "output": "Aye."}
    other = (letter * 40 for letter in "z" * 50 + "y" * 8)
    for name, form in forms.items():
        settings = {"steps": 1, "batch": 2, "seq": 256}
        tiny.job([form(n) for n in range(50)], f"{name}.jsonl", version=3, train=settings)
        run("train", "job.json", "--out", name)
        held = write("long.jsonl", [form(n) for n in range(47, 55)])
        assert evaluate(name, held)["trained_on"] == 3


def hidden_labels_get_no_verdict():
    def rows(split, count):
        known = [{"label": n % 2, "label_text": "ab"[n % 2]} for n in range(count)]
        labels = [{"label": -1}] * count if split == "test" else known
        return [{"text": f"{split} {n}", **label} for n, label in enumerate(labels)]

    for split, count in ("train", 8), ("validation", 6), ("test", 4):
        write(f"glue/{split}.jsonl", rows(split, count))
    for column in "label_text", "label":
        data = {"columns": {"instruction": "text", "output": column}}
        data["columns"] |= {} if column == "label" else {"label": None}
        train(column, rows("train", 8), steps=1, file="glue/train.jsonl", data=data)
        result, said = judged(column, "glue")
        assert result["records"] == 6 and result["verdict"] is not None
        assert "so the validation split is evaluated" in said
    for words in [], ["--match"]:
        result = evaluate("label", "glue/test.jsonl", *words)
        assert result["verdict"] is None and "placeholder" in result["summary"]
    result, said = judged("label_text", "glue/test.jsonl")
    assert result["verdict"] is None and "labels are hidden" in said
    signed = write("signed.jsonl", [*rows("test", 4), *rows("signed", 1)])
    assert evaluate("label", signed)["verdict"] is not None


def a_classifier_gets_its_f1_and_looser_matches():
    held = write("labels.jsonl", chats(range(30, 36), "aye") + chats(range(36, 38), "no"))
    assert evaluate("first", held, "--match")["confused"][0]["answer"] is None
    for words in (
        ["--ignore-case", "--ignore-punctuation"],
        ["--ignore-case", "--extract", "{word}."],
    ):
        result = evaluate("first", held, *words)
        assert result["metrics"]["exact_match"]["result"] == 6 / 8
        assert abs(result["metrics"]["macro_f1"]["result"] - 6 / 14) < 1e-9
        assert result["confused"] == [{"reference": "no", "answer": "aye", "records": 2}]
    assert " 2  no, answered with aye\n" in run("eval", "first", held, *words)[0]
    assert "not a regular expression" in refusal("first", held, "--extract", r"(\d+)")


def a_shared_prefix_is_computed_once():
    held = write("short.jsonl", chats(range(64)))
    without, shared = (evaluate("first", held, "--system", "fog " * n) for n in (0, 75))
    assert shared["computed_tokens"] - without["computed_tokens"] < 2 * 64 * 300 / 8


def a_pipe_is_read_as_its_file():
    def piped(name, text):
        words = [sys.argv[1], "eval", "first", name, "--json"]
        return subprocess.run(words, input=text, capture_output=True, text=True, check=False)

    expected = evaluate("first", "test.jsonl")["metrics"]
    for name in "/dev/stdin", "-", "/dev/fd/0":
        result = json.loads(piped(name, pathlib.Path("test.jsonl").read_text("utf-8")).stdout)
        assert result["metrics"] == expected and result["gained"][0]["file"] == name
    said = " ".join(piped("/dev/stdin", "q,a\n1,2\n").stderr.split())
    assert "/dev/stdin:1" in said and "read as JSON Lines" in said, said


tiny.model("base")
a_second_stage_is_compared_with_the_first()
a_parent_is_used_only_with_its_digest()
records_of_the_training_data_give_no_verdict()
a_dpo_stage_has_the_figures_of_its_log()
a_whole_model_is_compared_with_its_starting_weights()
another_model_never_changes_the_result()
the_job_comes_from_the_record_and_a_guess_is_announced()
built_prompts_and_a_sample_are_those_of_training()
a_verdict_says_whether_its_base_is_quantized()
repeated_records_count_once()
records_that_were_trained_on_are_counted()
long_questions_are_found_among_others_in_every_form()
hidden_labels_get_no_verdict()
a_classifier_gets_its_f1_and_looser_matches()
a_shared_prefix_is_computed_once()
a_pipe_is_read_as_its_file()
