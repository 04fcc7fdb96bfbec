"""Compares `eval` with a job's own validation and with `generate`, and tries unusual input.

eval.py GRADMILL
"""

import array
import json
import math
import os
import pathlib
import shutil

import tiny_chat as tiny
from eval_runs import evaluate, lines, refusal, run, write


def train(out, rows, held, *more, steps=40, data=None, **fields):
    """Returns the job's own validation losses before and after training."""
    settings = {"steps": steps, "batch": 4, "seq": 128, "optimizer": {"lr": 0.02}}
    data = {"validation": held, **(data or {})}
    tiny.job(rows, version=3, data=data, train=settings, **fields)
    run("train", "job.json", "--out", out, *more)
    losses = [line.get("loss_validation") for line in lines(f"{out}/log.jsonl")]
    losses = [loss for loss in losses if loss is not None]
    return losses[0], losses[-1]


def loss(*words):
    metric = evaluate(*words)["metrics"]["loss"]
    return metric.get("base"), metric["result"]


def close(found, expected, tolerance=1e-5):
    assert all(abs(a - b) < tolerance for a, b in zip(found, expected)), (found, expected)


def losses_are_those_of_the_job_with_its_prompts():
    rows = [{"q": word, "a": "Aye."} for word in tiny.WORDS]
    held = [{"q": f"{n} fog", "a": "Aye." if n % 4 else "No, no."} for n in range(12)]
    data = {"columns": {"instruction": "q", "output": "a"}, "system": "Be {{ 'brief' }}."}
    expected = train("tuned", rows, write("held.jsonl", held), data=data)
    close(loss("tuned", "held.jsonl"), expected)
    other = loss("tuned", "held.jsonl", "--system", "Be long.")
    assert other[0] != loss("tuned", "held.jsonl")[0]
    close(other[:1], loss("base", "held.jsonl", "--system", "Be long.", *COLUMNS)[1:], 1e-12)
    run("merge", "tuned", "--out", "merged")
    close(loss("merged", "held.jsonl"), expected, 1e-4)
    close(loss("tuned", "held.jsonl", "--precision", "bf16"), expected, 0.1)
    for spelling in "data.jsonl", "./data.jsonl", os.path.abspath("data.jsonl"), "da*.jsonl":
        assert "was trained on data.jsonl" in run("eval", "tuned", spelling)[1]
    assert "was trained on" not in run("eval", "tuned", "held.jsonl")[1]


def only_the_data_that_was_trained_on_is_warned_of():
    def warning(path):
        said = run("eval", "far", path)[1]
        return "certain" if "was trained on" in said else "name" if "means little" in said else None

    rows = [{"prompt": word, "completion": "Aye."} for word in tiny.WORDS]
    os.mkdir("elsewhere")
    learned = write(os.path.abspath("elsewhere/learned.jsonl"), rows)
    # This file has the same size as the training data, but different content.
    write("unrelated.jsonl", [row | {"completion": "Nay."} for row in rows])
    write("copy.jsonl", rows)
    write("learned.jsonl", rows[1:])
    for path, namesake in (os.path.abspath("elsewhere/*"), None), (learned, "name"):
        tiny.job(version=3, data={"path": path})
        run("train", "job.json", "--out", "far")
        assert warning("unrelated.jsonl") is None
        assert warning(learned) == warning("copy.jsonl") == "certain"
        # The job's wildcard finds the training file, so `eval` can tell for certain that these
        # records were trained on.
        assert warning("learned.jsonl") == (namesake or "certain")
        os.remove("far/provenance.json")  # Results from earlier builds lack this file.
        assert (warning("unrelated.jsonl"), warning("learned.jsonl")) == (None, namesake)
        shutil.rmtree("far")


def a_result_without_its_job_is_still_asked_as_it_was_trained():
    rows = [{"prompt": word, "completion": "Aye."} for word in tiny.WORDS]
    held = [{"prompt": f"{n} fog", "completion": "Aye."} for n in range(8)]
    expected = train("bare", rows, write("bare.jsonl", held), steps=4, data={"chat": True})
    pathlib.Path("bare/README.md").unlink()
    close(loss("bare", "bare.jsonl"), expected)


def a_whole_model_is_compared_with_the_base_in_its_card():
    held = write("chats.jsonl", tiny.CHATS[6:])
    expected = train("whole", tiny.CHATS[:6], held, steps=2, adapter=None)
    close(loss("whole", held), expected)
    os.rename("base", "moved")
    assert "the base is left out" in run("eval", "whole", held)[1]
    close(loss("whole", held, "--base", "moved"), expected)
    assert loss("tuned", held, "--base", "moved")[0] is not None
    os.rename("moved", "base")


def answers_are_those_of_generate():
    result = evaluate("tuned", "held.jsonl", "--match", "--tokens", "9", "--out", "lines.jsonl")
    found = lines("lines.jsonl")
    for name, model in ("result", "tuned"), ("base", "base"):
        words = ["--temperature", "0", "--tokens", "9", "--job-version", "2", *COLUMNS]
        words += ["--prompts", "held.jsonl", "--system", "Be {{ 'brief' }}."]
        answers = map(json.loads, run("generate", model, *words)[0].split("\n")[:-1])
        texts = [answer["completion"][0]["content"] for answer in answers]
        assert [line[name]["answer"] for line in found] == texts
    assert [line["result"]["exact_match"] for line in found] == [0, 1, 1, 1] * 3
    assert (found[1]["line"], found[1]["reference"]) == (2, "Aye.")
    match = result["metrics"]["exact_match"]
    assert (match["result"], match["base"], match["gained"], match["lost"]) == (0.75, 0, 9, 0)
    assert (result["metric"], result["verdict"]) == ("exact_match", "better")
    assert result["truncated"] == {"result": 0, "base": 12}
    said = run("eval", "tuned", "held.jsonl", "--match")[0]
    assert "its exact match rose from 0 % to 75 %" in " ".join(said.split())
    assert "0 of the result's, and 12 of the base's" in " ".join(said.split())


def the_verdict_follows_the_interval():
    rows = [{"q": f"{n}", "a": "Aye."} for n in range(8)]
    write("easy.jsonl", rows)
    assert evaluate("tuned", "easy.jsonl")["verdict"] == "better"
    assert evaluate("base", "easy.jsonl", "--base", "tuned", *COLUMNS)["verdict"] == "worse"
    same = evaluate("merged", "easy.jsonl", "--base", "merged")
    assert (same["verdict"], same["gained"], same["lost"]) == ("unclear", [], [])
    few = evaluate("tuned", write("few.jsonl", [*rows[:2], {"q": "a", "a": "No"}]))
    assert few["metrics"]["token_accuracy"]["interval"][1] == 1
    one = evaluate("tuned", write("one.jsonl", rows[:1]))
    assert (one["verdict"], one["metrics"]["loss"]["interval"]) == ("unclear", None)
    alone = evaluate("base", "easy.jsonl", *COLUMNS)
    assert alone["base"] is None and "verdict" not in alone


def records_keep_their_figures_in_any_batch():
    rows = [{"q": f"{n}", "a": "Aye." if n % 3 else "z\x1b" * (n % 7 + 1)} for n in range(300)]
    result = evaluate("tuned", write("many.jsonl", rows), "--out", "many.out")
    evaluate("tuned", write("back.jsonl", rows[::-1]), "--out", "back.out")
    found = lines("many.out")
    figures = [(line["result"], line["base"]) for line in found]
    assert figures == [(line["result"], line["base"]) for line in lines("back.out")][::-1]
    found.sort(key=lambda line: line["result"]["loss"] - line["base"]["loss"])
    assert result["gained"] == found[:3] and result["lost"] == found[:-4:-1]
    said = run("eval", "tuned", "many.jsonl")[0]
    assert f"many.jsonl:{found[-1]['line']}," in said and "\x1b" not in said


def margins_are_dpos():
    pairs = write("pairs.jsonl", tiny.PAIRS[6:])
    objective = {"name": "dpo", "beta": 0.1}
    _, expected = train("preferred", tiny.PAIRS[:6], pairs, steps=3, objective=objective)
    result = evaluate("preferred", pairs, "--out", "pairs.out", "--match")
    rises = [line["result"]["margin"] - line["base"]["margin"] for line in lines("pairs.out")]
    close([sum(math.log1p(math.exp(-0.1 * rise)) for rise in rises) / 4], [expected])
    assert list(result["metrics"]) == ["exact_match", "margin", "accuracy", "loss"]
    assert evaluate("preferred", pairs)["metric"] == "margin"


def documents_are_split_however_they_are_stored():
    text = "the tide turns, " * 40
    tiny.write("text.txt", text)
    pathlib.Path("ids.bin").write_bytes(array.array("H", [*text.encode(), 258]).tobytes())
    files = ["text.txt", "ids.bin", write("text.jsonl", [{"text": text}])]
    results = [evaluate("tuned", file, "--seq", "100") for file in files]
    assert [(r["records"], r["tokens"]) for r in results] == [(7, 640), (7, 640), (1, 640)]
    losses = [result["metrics"]["loss"]["result"] for result in results]
    close(losses, losses[::-1], 1e-9)
    close(losses[:1], losses[1:], 1e-9)
    assert "has no prompt" in refusal("tuned", "text.txt", "--match")
    assert "conversation" not in run("eval", "base", "text.jsonl")[1]


def a_model_of_bytes_needs_no_tokenizer():
    tiny.write("config.json", tiny.read("base/config.json") | {"vocab_size": 256})
    tiny.write("held.txt", "fog and salt " * 7 + "reef, ")
    data = {"kind": "bytes", "path": "text.txt", "validation": "held.txt"}
    settings = {"steps": 2, "batch": 2, "seq": 48, "optimizer": {"lr": 0.01}}
    job = {
        "version": 1,
        "name": "bytes",
        "model": {"config": "config.json"},
        "data": data,
        "train": settings,
    }
    tiny.write("job.json", job)
    run("train", "job.json", "--out", "bytes")
    close(loss("bytes", "held.txt")[1:], [lines("bytes/log.jsonl")[-1]["loss_validation"]])


def a_folder_gives_its_test_split():
    for count, split in enumerate(["train", "validation", "test"], 1):
        write(f"splits[1]/{split}.jsonl", tiny.CHATS[:count])
        out, said = run("eval", "tuned", "splits[1]", "--json")
        assert json.loads(out)["records"] == count
        assert (f"the {split} split" if count > 1 else "no test or validation split") in said


def a_local_base_is_not_mistaken_for_a_namesake():
    tiny.model("project/base", seed=2)
    os.chdir("project")
    expected = train("whole", tiny.CHATS[:6], "../chats.jsonl", steps=2, adapter=None)
    os.chdir("..")
    close(loss("project/whole", "chats.jsonl"), expected)
    assert "project/base is taken for it" in run("eval", "project/whole", "chats.jsonl")[1]
    os.mkdir("later")
    os.rename("project/whole", "later/base")
    os.chdir("later")
    assert evaluate("base", "../chats.jsonl")["base"] is None
    os.chdir("..")


def two_adapters_are_compared():
    expected = [loss(name, "chats.jsonl", "--system", "Hi.")[1] for name in ("preferred", "tuned")]
    close(loss("tuned", "chats.jsonl", "--system", "Hi.", "--base", "preferred"), expected, 1e-12)


def the_system_prompt_is_the_one_that_is_shown():
    def asked(model, *words):
        words = ["--match", "--tokens", "1", "--out", "asked.out", "--overwrite", *words]
        said = run("eval", model, "chats.jsonl", *words)[1]
        line = lines("asked.out")[0]
        return line["prompt"][0]["content"], line["result"]["loss"], said

    trained, empty = asked("tuned"), asked("tuned", "--system", "")
    assert empty[0] == "" and empty[1] != trained[1]
    train("continued", tiny.CHATS[:6], "chats.jsonl", steps=1, adapter={"from": "tuned"})
    assert asked("continued")[0] == trained[0]
    tiny.job(version=2, data={"system": "Be brief."})
    run("train", "job.json", "--out", "older")
    tiny.write("older/README.md", "# My model\n")
    assert asked("older")[0] == "Be brief."
    os.remove("older/provenance.json")
    assert "the model card has no job" in asked("older")[2]
    assert "has no job" not in trained[2] + asked("base")[2]


def only_an_answer_at_the_end_is_matched():
    turns = [tiny.said("user", "fog"), tiny.said("assistant", "Aye.")]
    ends = [turns[:1], [turns[0], turns[1] | {"weight": 0}], []]
    rows = [{"messages": turns + end} for end in ends]
    out, said = run("eval", "tuned", write("ends.jsonl", rows), "--match", "--json")
    metrics = json.loads(out)["metrics"]
    assert (metrics["exact_match"]["records"], metrics["loss"]["records"]) == (1, 3)
    assert "exact_match leaves out 2 records" in said
    assert "ends with an answer" in refusal("tuned", write("ends.jsonl", rows[:2]), "--match")


def what_does_not_fit_is_named():
    rows = [{"q": "a", "a": "b"}, {"q": "a", "a": "b" * 600}, {"q": "a" * 600, "a": "b"}]
    write("long.jsonl", rows)
    out, said = run("eval", "tuned", "long.jsonl", "--json", "--match", "--tokens", "2")
    assert json.loads(out)["records"] == 2
    assert "the end of 1 record of over 512" in said and "left out: 1 record" in said
    assert "nothing to evaluate" in refusal("tuned", "long.jsonl", "--seq", "8")
    assert "bad.jsonl:2" in refusal("tuned", write("bad.jsonl", [tiny.CHATS[0], {"messages": 1}]))
    assert "has no data" in refusal("tuned", write("empty.jsonl", []))
    assert "as --columns" in refusal("base", write("odd.jsonl", [{"left": "a", "right": "b"}]))
    assert "without answers" in refusal("tuned", write("asks.jsonl", [{"prompt": "a"}]))
    assert "exists already" in refusal("tuned", "held.jsonl", "--out", "lines.jsonl")
    assert "among the files" in refusal("tuned", "held.jsonl", "--out", "held.jsonl", "--overwrite")
    tiny.model("other")
    tiny.tokenizer("other", tiny.MARKS[::-1])
    assert "another tokenizer" in refusal("merged", "held.jsonl", "--base", "other")
    before = sorted(os.listdir())
    refusal("tuned", "bad.jsonl", "--out", "unwritten.jsonl")
    assert sorted(os.listdir()) == before


COLUMNS = ["--columns", '{"instruction": "q", "output": "a"}']
tiny.model("base")
losses_are_those_of_the_job_with_its_prompts()
only_the_data_that_was_trained_on_is_warned_of()
a_result_without_its_job_is_still_asked_as_it_was_trained()
a_whole_model_is_compared_with_the_base_in_its_card()
answers_are_those_of_generate()
the_verdict_follows_the_interval()
records_keep_their_figures_in_any_batch()
margins_are_dpos()
documents_are_split_however_they_are_stored()
a_model_of_bytes_needs_no_tokenizer()
a_folder_gives_its_test_split()
a_local_base_is_not_mistaken_for_a_namesake()
two_adapters_are_compared()
the_system_prompt_is_the_one_that_is_shown()
only_an_answer_at_the_end_is_matched()
what_does_not_fit_is_named()
