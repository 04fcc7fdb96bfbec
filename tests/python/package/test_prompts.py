"""Tests how GRPO and batch generation turn records into prompts, and parse the answers."""

import json
import pathlib
import random
import sys
import tarfile

import gradmill
import pytest

TESTS = pathlib.Path(__file__).parents[2]
sys.path.insert(0, str(TESTS / "cli"))
import tiny_chat
from tiny_chat import said

FOG, SOLUTION = [said("user", "Fog?")], "SOLUTION"
ASKED = "<|im_start|>user\nFog?<|im_end|>\n<|im_start|>assistant\n"
SHARED = [{"from": "human", "value": "Fog?"}, {"from": "gpt", "value": SOLUTION}]
GRPO = {"name": "grpo", "answers": 2, "tokens": 4}


@pytest.fixture(scope="module")
def tiny(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tiny")
    tiny_chat.model(folder)
    more = "{% for d in documents or [] %}{{ d.text }}{% endfor %}{{ mood or '' }}"
    tiny_chat.tokenizer(folder, chat_template=more + tiny_chat.TEMPLATE)
    return folder


def spans(base, row, **settings):
    report = gradmill.dry_run(base=base, data=[row], validation=0, steps=1, **settings)
    return report["data"]["samples"][0]["spans"]


def prompt(base, row, **settings):
    (span,) = spans(base, row, objective=GRPO, **settings)
    return span["text"]


def record_draw(draw):
    """Returns a random supervised record in a supported format, with job settings for it."""
    words = [" ".join(draw.sample([*tiny_chat.WORDS, "é", "\n", "4"], 3)) for _ in range(3)]
    turns = [said(role, text) for role, text in zip(("user", "assistant", "user"), words)]
    turns = turns[draw.choice((0, 2)) :]
    whole = [*turns, said("assistant", SOLUTION)]
    names = {"user": "human", "assistant": draw.choice(("gpt", "model"))}
    shared = [{"from": names[m["role"]], "value": m["content"]} for m in whole]
    cell = draw.choice((list, json.dumps))
    columns = {"instruction": "question", "output": "answer"}
    row, settings = draw.choice(
        [
            ({"messages": cell(whole)}, {}),
            ({"messages": cell(shared)}, {}),
            ({"conversations": cell(shared)}, {}),
            ({"prompt": cell(turns), "completion": cell(whole[-1:])}, {}),
            ({"prompt": words[0], "completion": whole[-1:]}, {}),
            ({"prompt": words[0], "completion": SOLUTION}, {"chat": True}),
            ({"instruction": words[0], "input": words[1], "output": SOLUTION}, {}),
            ({"instruction": 4, "history": cell([words[1:]]), "response": SOLUTION}, {}),
            ({"question": words[0], "answer": SOLUTION}, {"columns": columns}),
        ]
    )
    fields = {
        "system": "Be brief.",
        "tools": cell([{"type": "function", "function": {"name": "tide"}}]),
        "documents": cell([{"text": "Log."}]),
        "chat_template_kwargs": {"mood": "calm"},
    }
    of_job = {"system": "Be kind.", "chat_template_kwargs": {"mood": "glad"}}
    row |= {name: value for name, value in fields.items() if draw.random() < 0.3}
    return row, settings | {name: value for name, value in of_job.items() if draw.random() < 0.3}


def test_a_prompt_is_the_context_of_its_supervised_sample(tiny):
    draw = random.Random(1)
    cases = [record_draw(draw) for _ in range(40)]
    cases += [({"prompt": "Fog?", "completion": SOLUTION}, {})]
    cases += [({"input_ids": list(b"abSOLUTION"), "completion_mask": [0, 0] + [1] * 8}, {})]
    for row, settings in cases:
        sample = spans(tiny, row, version=2, **settings)
        end = next(i for i, span in enumerate(sample) if span["text"].startswith(SOLUTION))
        context = "".join(span["text"] for span in sample[:end])
        assert prompt(tiny, row, version=2, **settings) == context, (row, settings)
        assert SOLUTION not in prompt(tiny, row, **settings)
        given = settings | row
        assert given.get("system", "") in context
        assert given.get("chat_template_kwargs", {"mood": ""})["mood"] in context


def test_pairs_have_the_system_prompt_of_the_job(tiny):
    row = {"prompt": "Fog?", "chosen": "Aye.", "rejected": "No."}
    context = spans(tiny, row, objective="dpo", chat=True, system="Hush.")[0]["text"]
    assert context == "<|im_start|>system\nHush.<|im_end|>\n" + ASKED
    with pytest.raises(gradmill.InputError, match="needs a conversation.*chat=True"):
        spans(tiny, row, objective="dpo", system="Hush.")


@pytest.mark.parametrize("version", [1, 2])
def test_wrong_prompts_are_corrected_in_every_version(tiny, version):
    for row, columns in [
        ({"messages": SHARED}, None),
        ({"messages": FOG + [said("assistant", SOLUTION)] * 2}, None),
        ({"conversations": SHARED}, {"prompt": "conversations"}),
        ({"messages": [*FOG, said("assistant", SOLUTION)]}, {"prompt": "messages"}),
        ({"conversations": SHARED, "text": f"Fog? {SOLUTION}"}, None),
        ({"instruction": "Fog?", "output": 4, "text": "Q: Fog? A: 4</s>"}, None),
        ({"prompt": json.dumps(FOG)}, None),
        ({"prompt": " " + json.dumps(SHARED)}, None),
        ({"chosen": SHARED, "rejected": SHARED[:1] + [{"from": "gpt", "value": "No."}]}, None),
    ]:
        assert prompt(tiny, row, version=version, columns=columns) == ASKED, row
    for row in ({"prompt": repr(FOG)}, {"messages": SHARED, "images": ["sea.png"]}):
        with pytest.raises(gradmill.InputError, match="json.dumps|images"):
            prompt(tiny, row, version=version)


@pytest.mark.parametrize(
    ("row", "first", "second"),
    [
        ({"prompt": FOG, "documents": [{"text": "Log."}]}, ASKED, "Log." + ASKED),
        ({"instruction": "Fog?", "output": "Fog", "text": "Q: Fog? A:"}, "Q: Fog? A:", ASKED),
        ({"input_ids": [48, 65], "attention_mask": [0, 1]}, "0A", "A"),
        ({"prompt": FOG, "images": ["sea.png"]}, ASKED, None),
        ({"prompt": [*FOG, said("assistant", "A")]}, ASKED + "A" + ASKED.split("?")[1], None),
    ],
)
def test_other_changes_need_version_2(tiny, caplog, row, first, second):
    assert prompt(tiny, row, version=1) == first
    assert "1 prompt is not read as supervised records are; with version=3" in caplog.text
    if second is not None:
        assert prompt(tiny, row, version=2) == prompt(tiny, row) == second
    else:
        with pytest.raises(gradmill.InputError, match="prompts, row 0"):
            gradmill.generate(tiny, [row], version=2)


def test_doubtful_prompts_stay_as_they_are_with_a_warning(tiny, caplog):
    quoted = json.dumps(FOG) + " Who asks? [one word]"
    assert prompt(tiny, {"prompt": quoted}, version=1) == quoted
    solved = {"text": "2+2? 4", "answer": "4", "label": False}
    assert prompt(tiny, solved, version=2, allow=["solved_prompts"]) == "2+2? 4"
    assert "bypasses it" in caplog.text and "own answer or solution" in caplog.text


def test_a_few_long_prompts_are_skipped(tiny, caplog):
    def planned(long_count, **settings):
        data = ["x" * 41] * long_count + ["x" * 40] + ["x" * 10] * (199 - long_count)
        report = gradmill.dry_run(base=tiny, data=data, objective=GRPO, **settings)
        assert sum(each["documents"] for each in report["data"]["lengths"]) == 200
        assert 0 < report["sampling_bytes"] < report["peak_bytes"]
        return report["seq"], report["data"]["dropped"]

    assert planned(2, version=1) == planned(3, version=2) == (44, 0)
    assert "skipped" not in caplog.text
    assert planned(2, version=2) == (43, 2)
    assert "2 of 200 prompts are skipped for having over 40 tokens" in caplog.text
    assert planned(9, version=2, seq=12) == planned(9, version=3, seq=12) == (12, 10)
    assert "only 3 tokens for its answers" in caplog.text
    with pytest.raises(gradmill.Error, match="version=3 skips such prompts"):
        planned(2, version=1, seq=12)
    with pytest.raises(gradmill.Error, match="no prompt is left"):
        planned(2, version=2, seq=9)


def test_an_untrained_end_mark_is_named(caplog):
    tiny_chat.model("blank", head=lambda rows: rows.__setitem__(258, [0] * tiny_chat.WIDTH))
    with pytest.raises(gradmill.InputError, match=r'; allow=\["no_stop"\] trains anyway'):
        prompt("blank", {"prompt": FOG}, adapter={})
    prompt("blank", {"prompt": FOG}, adapter={}, allow=["no_stop"])
    assert "cannot learn to write <|im_end|>" in caplog.text


def test_modules_that_name_routed_experts_are_a_warning(caplog):
    sizes = {"vocab_size": 264, "hidden_size": 32, "intermediate_size": 32, "num_hidden_layers": 2}
    experts = {"num_experts": 8, "moe_intermediate_size": 32, "mlp_only_layers": [0]}
    heads = {"num_attention_heads": 4, "max_position_embeddings": 64, "model_type": "qwen3_moe"}
    tiny_chat.write("experts/config.json", sizes | experts | heads)
    tiny_chat.tokenizer("experts")
    prompt("experts", {"prompt": FOG}, adapter={"modules": ["q_proj"]})
    assert "experts" not in caplog.text
    prompt("experts", {"prompt": FOG}, adapter={"modules": ["q_proj", "up_proj"]})
    assert "of the modules up_proj, only the dense and shared layers" in caplog.text


def test_reasoning_is_told_from_the_content():
    tiny_chat.model("base")
    tiny_chat.tokenizer("base", [*tiny_chat.MARKS[:3], "<|channel>", "<channel|>"])
    rows = [{"messages": [*FOG, said("assistant", "<|channel>thought\nno 5<channel|>4")]}]
    run = gradmill.train(version=2, base="base", data=rows, validation=0, steps=80, lr=0.02, out="a")
    (answer,) = gradmill.generate(run, rows, temperature=0)
    assert answer["completion"] == [said("assistant", "4", reasoning_content="no 5")]
    texts, thoughts = [], []
    with gradmill.Model(run) as model:
        result = model.chat(FOG, temperature=0, on_text=texts.append, on_reasoning=thoughts.append)
    assert (result["text"], result["reasoning_content"]) == ("4", "no 5")
    assert ("".join(texts), "".join(thoughts)) == ("4", "no 5")


@pytest.mark.parametrize("version", [1, 2])
def test_stored_runs_go_on_as_their_build_read_them(version, caplog):
    """The stored runs were written by tests/stored/make_rollouts.py."""
    with tarfile.open(TESTS / f"stored/stopped-rollouts{version}.txz") as archive:
        archive.extractall()
    params = pathlib.Path("params").read_text()

    def length(completions):
        return [len(json.dumps(completion)) for completion in completions]

    rest = gradmill.train("job.json", reward=length, out="stopped", resume=True)
    assert (rest.history[-1]["step"], rest.params) == (4, params) and rest.history[0]["step"] > 1
    assert ("goes on with the solution" in caplog.text) == (version == 1)
    for record in ("whole.jsonl", "stopped/rollouts.jsonl"):
        settings = {"set": {"objective.record": record}, "overwrite": True}
        assert gradmill.train("job.json", **settings, out="again").params == params
    new = gradmill.train("job.json", version=1, reward=length, out="new")
    assert (new.params == params) == (version == 2)
    answers = pathlib.Path("answers.jsonl").read_text()
    pathlib.Path("begun.jsonl").write_text(answers[: len(answers) // 2])
    gradmill.generate("base", "data.jsonl", tokens=24, out="begun.jsonl", resume=True)
    assert pathlib.Path("begun.jsonl").read_text() == answers


@pytest.mark.parametrize("version", [1, 2])
def test_a_prompt_that_is_templated_already_is_pointed_out(tiny, caplog, version):
    prompt(tiny, {"text": ASKED}, version=version)
    prompt(tiny, {"text": "Fog?"}, version=version, chat=True)
    assert "its solution" not in caplog.text and "twice" not in caplog.text
    prompt(tiny, {"text": f"{ASKED}4<|im_end|>\n"}, version=version, allow=["solved_prompts"])
    assert "may contain its solution" in caplog.text
    prompt(tiny, {"prompt": ASKED}, version=version, chat=True, allow=["template_twice"])
    assert "applied twice" in caplog.text


def test_nulls_do_not_hide_the_arguments_of_the_job(tiny):
    row = {"prompt": FOG, "chat_template_kwargs": {"mood": None, "other": 1}}
    assert prompt(tiny, row, chat_template_kwargs={"mood": "glad"}) == "glad" + ASKED


@pytest.mark.parametrize(
    ("row", "settings", "expected"),
    [
        ({"conversations": SHARED}, {"system": "Hi"}, [said("system", "Hi"), *FOG]),
        ({"prompt": SHARED[:1]}, {"version": 1}, SHARED[:1]),
        ({"prompt": SHARED[:1]}, {"version": 2}, [SHARED[0] | FOG[0]]),
    ],
)
def test_reward_functions_get_roles_and_contents(tiny, row, settings, expected):
    def check(prompts):
        assert prompts == [expected] * 2
        return [0, 1]

    job = {"base": tiny, "data": [row], "objective": GRPO, "steps": 1, "batch": 2}
    gradmill.train(**job, **settings, reward=check, out="out")


def test_a_pair_without_a_prompt_gets_advice_that_helps(tiny):
    pair = {"chosen": "Fog? yes", "rejected": "Fog? no"}
    with pytest.raises(gradmill.InputError, match="give the pair a"):
        spans(tiny, pair, objective="dpo", adapter={}, chat=True, system="Hi")
