"""Python and the server prompt a result as it was trained, and keep its adapter unmerged."""

import pathlib
import sys

import gradmill
from conftest import Server

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "cli"))
import tiny_chat
from tiny_chat import said

TOOLS = [{"type": "function", "function": {"name": "tide"}}]


def test_a_result_has_its_system_prompt(tmp_path):
    base, out, question = tmp_path / "base", tmp_path / "out", [said("user", "Fog?")]
    tiny_chat.model(base)
    job = {"data": tiny_chat.CHATS, "system": "Be brief.", "adapter": {"rank": 2}, "steps": 1}
    gradmill.train(version=3, base=base, **job, out=out, threads=1)
    with gradmill.Model(base) as plain, gradmill.Model(out) as tuned:
        assert "adapter" not in plain.info and tuned.info["adapter"] == "unmerged"
        wanted = plain.chat([said("system", "Be brief."), *question], tokens=1)["prompt_tokens"]
        assert tuned.chat(question, tokens=1)["prompt_tokens"] == wanted
        own = {"system": "Shout.", "tools": TOOLS, "tokens": 1}
        (answer,) = gradmill.generate(out, [question], **own)
        assert answer["prompt_tokens"] == plain.chat(question, **own)["prompt_tokens"] != wanted
    with gradmill.Model(out, adapter="merged") as merged:
        assert merged.info["adapter"] == "merged"
    with Server(tmp_path / "state", "--model", f"keeper={out}", "--adapter", "merged") as own:
        reply = own.client.chat.completions.create(model="keeper", messages=question, max_tokens=1)
        assert reply.usage.prompt_tokens == len(wanted)
