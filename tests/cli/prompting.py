"""A trained model must remember its system prompt and template variables, and chat and batch
generation must both use them.

prompting.py GRADMILL
"""

import json
import shutil
import subprocess
import sys
from pathlib import Path

import tiny_chat as tiny
from tiny_chat import said

SYSTEM = ' It\'s "{{ 7 * 7 }}" {% endif -%} #} \\n \\\r\n\t"""\né\u00a0\U0001f30a\''
VARIABLES = {"think": False, "style": {"a": [1, -0.5, None, {"b": "}}'"}]}, "no name": 1, "if": 2}
# The template begins with white space, which must survive when the defaults are put in front of it.
TEMPLATE = "\n {{ style | tojson if style }}{{ '/direct' if think is false }}" + tiny.TEMPLATE
DEFAULTS = {"system": SYSTEM, "chat_template_kwargs": VARIABLES}
TOOLS = json.dumps([{"type": "function", "function": {"name": "tide"}}])


def run(*words, code=0, stdin=""):
    done = subprocess.run(
        [sys.argv[1], *words], input=stdin.encode(), capture_output=True, check=False
    )
    assert done.returncode == code, (words, done.stderr)
    return done.stdout.decode(errors="replace"), " ".join(done.stderr.decode().split())


def train(out, *words, data=DEFAULTS, **fields):
    """Returns the hash of the weights, and the warnings."""
    tiny.job(data=data, train={"seq": 256}, **{"version": 3, **fields})
    lines, warned = run("train", "job.json", "--out", out, "--overwrite", "--json", *words)
    return json.loads(lines.splitlines()[-1])["params"], warned


def text_of(line):
    ids = json.loads(line)["prompt_tokens"]
    return b"".join(bytes([i]) if i < 256 else tiny.MARKS[i - 256].encode() for i in ids).decode()


def chat(model, *words):
    words = ("--chat", "--prompt", "fog?", "--tokens", "1", "--json", *words)
    return text_of(run("generate", model, *words)[0])


def batch(model, *words, prompt="fog?"):
    tiny.write("prompts.jsonl", {"prompt": prompt})
    words = ("--chat", "--prompts", "prompts.jsonl", "--tokens", "1", *words)
    return text_of(run("generate", model, *words)[0])


def told(system=SYSTEM, **variables):
    """Returns the prompt that the base model gets when these settings are passed explicitly."""
    variables = json.dumps(VARIABLES | variables)
    return chat("base", "--system", system, "--chat-template-kwargs", variables)


def test_every_folder_has_the_defaults():
    wanted = told()
    assert SYSTEM in wanted and "/direct" in wanted and wanted.startswith('\n {"a": [1, -0.5')
    often = ("--set", "train.save_every=1", "--set", "train.eval_every=1")
    warned = train("tuned", *often, data=DEFAULTS | {"validation": 0.2})[1]
    assert "remember" not in warned
    run("merge", "tuned", "--out", "merged")
    train("at-once", "--merge")
    train("whole", adapter=None)
    for folder in ("tuned", "tuned/best", "tuned/checkpoint-1", "merged", "at-once", "whole"):
        assert chat(folder) == batch(folder) == wanted, folder
        assert Path(folder, "chat_template.original.jinja").read_text() == TEMPLATE
        assert tiny.read(f"{folder}/prompt_defaults.json") == {"job_version": 3, **DEFAULTS}
        assert "chat_template" not in tiny.read(f"{folder}/tokenizer_config.json")
        assert Path(folder, "Modelfile").exists() == (not folder.startswith("tuned"))


def test_a_callers_own_go_first():
    for ask in (chat, batch):
        assert ask("tuned", "--system", "Shout.") == told("Shout.")
        assert ask("tuned", "--chat-template-kwargs", '{"think": true}') == told(think=True)
        assert ask("tuned", "--tools", TOOLS) == told(tools=json.loads(TOOLS)) != told()
    own = [said("system", "Mine."), said("user", "fog?")]
    assert batch("tuned", "--system", "Shout.", prompt=own) == told("Mine.")
    refusal = run("generate", "tuned", "--prompt", "a", "--chat-template-kwargs", "{}", code=2)[1]
    assert "--chat-template-kwargs needs --chat" in refusal


def test_a_long_chat_keeps_its_system_prompt():
    words = ("--chat", "--system", "Shout.", "--window", "96", "--tokens", "1", "--json")
    last = text_of(
        run("generate", "base", *words, stdin="one\ntwo\nthree\nfour\n")[0].split("\n")[3]
    )
    assert last.count("Shout.") == 1 and "four" in last and "one" not in last


def test_a_continued_result_passes_them_on():
    source = Path("tuned/chat_template.jinja").read_bytes()
    start = {"adapter": {"from": "tuned"}}
    spelled_out = train("next", **start)[0]
    tiny.write("same.jinja", TEMPLATE)
    for fields in (start, start | {"version": 2}, start | {"chat_template": "same.jinja"}):
        params, warned = train("next", data={}, **fields)
        assert params == spelled_out or "version" in fields
        assert Path("next/chat_template.jinja").read_bytes() == source and "another" not in warned
    changes = {"system": "Shout.", "chat_template_kwargs": {"think": True}}
    whole, older = {"model": {"base": "whole"}}, {"version": 2}
    for fields in (start, whole, start | older, whole | older):
        assert "remember" not in train("next", data=changes, **fields)[1]
        assert chat("next") == told("Shout.", think=True)
        assert Path("next/chat_template.original.jinja").read_text() == TEMPLATE
    # `init` must work without the job in the model card, since a fetched result lacks that too.
    Path("tuned/README.md").unlink()
    run("init", "tuned", "data.jsonl", "--out", "more.json")
    assert DEFAULTS.items() <= tiny.read("more.json")["data"].items()


def test_the_defaults_do_not_change_how_records_are_read():
    """The template knows neither the role "developer" nor documents, whatever its defaults say."""
    own = [said("developer", "Mine."), said("user", "fog?")]
    assert batch("tuned", prompt=own) == told("Mine.")
    train("cites", data={"system": "Cite the documents."})
    rows = [row | {"documents": [{"text": "Fog."}]} for row in tiny.CHATS]
    warned = train("next", rows=rows, data={}, adapter={"from": "cites"})[1]
    assert 'not read: "documents"' in warned


def test_the_original_template_drops_them():
    starts = {"tuned": {"adapter": {"from": "tuned"}}, "whole": {"model": {"base": "whole"}}}
    for folder, fields in starts.items():
        original = f"{folder}/chat_template.original.jinja"
        assert "another" not in train("next", data={}, chat_template=original, **fields)[1]
        assert Path("next/chat_template.jinja").read_text() == TEMPLATE
        assert chat("next") == chat("base")


def test_merging_another_programs_adapter_keeps_those_of_its_base():
    train("foreign", data={}, model={"base": "whole"})
    names = ("prompt_defaults.json", "chat_template.original.jinja")
    for name in names:
        Path("foreign", name).unlink()
    run("merge", "foreign", "--out", "both")
    for name in names:
        assert Path("both", name).read_bytes() == Path("whole", name).read_bytes()


def test_an_edited_template_is_the_users():
    shutil.copytree("tuned", "edited")
    path = Path("edited/chat_template.jinja")
    path.write_bytes(path.read_bytes().replace(b"7 * 7", b"6 * 9"))
    train("next", data={}, adapter={"from": "edited"})
    assert chat("next") == chat("edited") == told(SYSTEM.replace("7 * 7", "6 * 9"))


def test_an_older_job_warns_and_leaves_nothing_of_an_earlier_result():
    train("old", adapter=None)
    assert 'not remember "system" and "chat_template_kwargs"' in train("old", version=2)[1]
    left = {path.name for path in Path("old").iterdir()}
    assert not left & {"prompt_defaults.json", "chat_template.original.jinja", "Modelfile"}
    # Gradmill itself still finds the settings, in provenance.json.
    assert chat("old") == batch("old") == told()
    run("merge", "old", "--out", "old-merged")
    assert "7 * 7" in Path("old-merged/Modelfile").read_text(encoding="utf-8")
    tiny.write("old-merged/provenance.json", "{")
    words = ("generate", "old-merged", "--chat", "--prompt", "fog?", "--tokens", "1", "--json")
    line, warned = run(*words)
    assert text_of(line) == chat("base") and "settings of the training are not used" in warned


def test_a_users_file_with_the_originals_name_stays():
    tiny.write("mine/chat_template.original.jinja", "mine")
    tiny.job(data={}, train={"seq": 256}, version=2)
    assert "did not write it" in run("train", "job.json", "--out=mine", "--overwrite", code=4)[1]
    assert Path("mine/chat_template.original.jinja").read_text() == "mine"


def test_the_files_keep_their_bytes():
    """A job's hash covers the generated template files, so any change would break resuming."""
    record = {"chat": True, "system": "Shout.", "chat_template_kwargs": {"think": True}}
    train("next", data=record)
    assert Path("next/chat_template.jinja").read_text() == (
        "{%- if think is not defined or think is none %}\n"
        "    {%- set think = true %}\n"
        "{%- endif %}\n"
        "{%- if not messages or messages[0]['role'] not in ['system', 'developer'] %}\n"
        "    {%- set messages = [{ 'role': 'system', 'content': 'Shout.' }] + messages %}\n"
        "{%- endif %}\n"
        "{#- The model was trained with the defaults above. Its original template: #}\n" + TEMPLATE
    )
    text = json.dumps({"job_version": 3, **record}, indent=2) + "\n"
    assert Path("next/prompt_defaults.json").read_text() == text


def test_other_kinds_of_templates():
    named = {"default": TEMPLATE + "\n", "tool_use": "/tools" + TEMPLATE + "\n"}
    parts = tiny.TURN + "{% for p in m.content %}{{ p.text }}{% endfor %}" + tiny.CLOSE
    tiny.model("other")
    for template in (parts, [{"name": k, "template": v} for k, v in named.items()]):
        tiny.tokenizer("other", chat_template=template)
        train("next", data={"system": "Shout."}, model={"base": "other"})
        for words in ((), ("--tools", TOOLS)):
            prompt = chat("next", *words)
            assert prompt == chat("other", "--system", "Shout.", *words) and "Shout." in prompt
    assert prompt.startswith("/tools")


def test_the_modelfile():
    train("plain", data={"system": 'Be brief.\nSay "aye".'}, adapter=None)
    path = Path("plain/Modelfile")
    lines = ("FROM .", 'SYSTEM """Be brief.\nSay "aye"."""', 'PARAMETER stop """<|im_end|>"""')
    assert all(f"\n{line}\n" in path.read_text() for line in (*lines, "PARAMETER repeat_penalty 1"))
    # A system prompt that the Modelfile cannot quote goes only into its template, and must not
    # close that template's quotes.
    hostile = Path("whole/Modelfile").read_text(encoding="utf-8")
    assert "SYSTEM" not in hostile and "7 * 7" in hostile and hostile.count('"""') == 4
    path.write_text("FROM mine\n")
    train("plain", adapter=None)
    assert path.read_text() == "FROM mine\n"
    tiny.write("counts.jinja", tiny.TURN + "{{ loop.index }}: {{ m.content }}" + tiny.CLOSE)
    train("counted", data={}, adapter=None, chat_template="counts.jinja")
    assert not Path("counted/Modelfile").exists()


def test_init_keeps_the_system_prompt_of_all_records():
    def chats(*systems, **more):
        rows = zip(systems, tiny.CHATS)
        return [{"messages": [said("system", s), *row["messages"]], **more} for s, row in rows]

    def init(rows):
        tiny.job(rows)
        Path("made.json").unlink(missing_ok=True)
        words = ("--out", "made.json", "--set", "train.steps=1", "--set", "data.validation=0")
        warned = run("init", "base", "data.jsonl", *words)[1]
        return tiny.read("made.json")["data"].get("system"), "all conversations" in warned

    same = chats(*["Shout."] * 9)
    assert init([row | {"system": "Shout."} for row in tiny.CHATS]) == ("Shout.", False)
    assert init(same + tiny.CHATS[:1]) == init(same + chats("Whisper.")) == (None, False)
    assert init(same) == ("Shout.", False)
    run("train", "made.json", "--out", "next", "--overwrite")
    assert chat("next") == chat("base", "--system", "Shout.")
    without, warned = train("next", rows=same, data={})
    assert 'all conversations have the same "system", but' in warned
    assert train("next", rows=same, data={"system": "Shout."})[0] == without
    with_tools = chats("Shout.", "Whisper.", tools=json.loads(TOOLS))
    assert 'have the same "tools", but' in train("next", rows=with_tools, data={})[1]


def test_plain_prompts_stay_plain():
    rows = [{"prompt": f"{word}?", "completion": " Aye."} for word in tiny.WORDS]
    marked = [row | {"prompt": f"<|im_start|>{row['prompt']}"} for row in rows]
    for data, plain in ((rows, True), (marked, False), (rows + tiny.CHATS, False)):
        train("next", rows=data, data={})
        run("merge", "next", "--out", "next-merged", "--overwrite")
        assert ("<|im_start|>user" in Path("next-merged/Modelfile").read_text()) != plain
        warned = run("generate", "next", "--chat", "--prompt", "fog?", "--tokens", "1")[1]
        assert ("trained on plain prompts" in warned) == plain


def test_the_modelfile_has_room_for_the_samples():
    tiny.model("long", max_position_embeddings=16384)
    for length, context in ((10, 4096), (2100, 8192)):
        rows = [{"messages": [said("user", "x" * length), said("assistant", "Aye.")]}]
        tiny.job(rows, version=3, model={"base": "long"}, train={"steps": 1})
        job = tiny.read("job.json")
        del job["train"]["seq"]
        tiny.write("job.json", job)
        run("train", "job.json", "--out", "next", "--overwrite", "--merge")
        assert f"\nPARAMETER num_ctx {context}\n" in Path("next/Modelfile").read_text()


def test_a_file_of_prompts_is_read_as_the_job_read_its_data():
    def ask(row, *words):
        tiny.write("prompts.jsonl", row)
        line, warned = run(
            "generate", "next", "--prompts", "prompts.jsonl", "--tokens", "1", *words
        )
        return text_of(line), "without the job's" in warned

    rows = [{"q": f"{word}?", "a": "Aye."} for word in tiny.WORDS]
    train("next", rows=rows, data={"columns": {"prompt": "q", "completion": "a"}, "chat": True})
    assert ask({"q": "fog?"}) == ask({"q": "fog?", "a": "No."}) == (chat("base"), False)
    assert ask({"prompt": "fog?"}) == (chat("base"), True)
    assert ask({"q": "a", "z": "fog?"}, "--columns", '{"prompt": "z"}') == (chat("base"), False)


def test_answers_that_were_begun_without_the_record_go_on_so():
    tiny.write("prompts.jsonl", '{"prompt": "fog?"}\n{"prompt": "tide?"}\n')
    words = ("--chat", "--prompts", "prompts.jsonl", "--tokens", "3", "--out", "answers.jsonl")
    shutil.copytree("old", "unrecorded", ignore=shutil.ignore_patterns("provenance.json"))
    run("generate", "unrecorded", *words)
    whole = Path("answers.jsonl").read_text(encoding="utf-8")
    tiny.write("answers.jsonl", whole.split("\n")[0] + "\n")
    assert "begun without the job's settings" in run("generate", "old", *words, "--resume")[1]
    assert Path("answers.jsonl").read_text(encoding="utf-8") == whole


def test_only_a_result_of_version_3_stays_unmerged():
    """The out-of-memory error gives the weights' size, which shows whether they were merged."""

    def need(model, *words):
        refusal = run("generate", model, "--prompt", "a", "--memory", "1KiB", *words, code=5)[1]
        return refusal.split("weights need ")[1].split(" of memory")[0]

    merged, unmerged = ("--adapter", "merged"), ("--adapter", "unmerged")
    assert need("tuned") == need("tuned", *unmerged) != need("tuned", *merged)
    assert need("old") == need("old", *merged) != need("old", *unmerged)
    greedy = ("--chat", "--prompt", "fog?", "--tokens", "12", "--temperature", "0", "--json")
    assert run("generate", "tuned", *greedy)[0] == run("generate", "merged", *greedy)[0]
    assert "expected merged" in run("generate", "tuned", *greedy, "--adapter", "no", code=2)[1]
    assert "unmerged" in run("generate", "tuned", "--prompts", "prompts.jsonl", *merged, code=2)[1]


if __name__ == "__main__":
    tiny.model("base")
    tiny.tokenizer("base", chat_template=TEMPLATE)
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            print(name, flush=True)
            test()
