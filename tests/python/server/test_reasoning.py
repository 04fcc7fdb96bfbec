"""Tests how an answer's reasoning, tool calls and content reach OpenAI's client."""

import asyncio
import pathlib
import sys
import types

import gradmill
from gradmill.server import _chat, _requests
from openai.types.chat import ChatCompletion, ChatCompletionChunk

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "cli"))
import tiny_chat

MARKS = ["<|channel>", "<channel|>", "<|tool_call>", "<tool_call|>"]
ANSWER = "<|channel>thought\nhm<channel|>4<|tool_call>call:f{n:2}<tool_call|>"


def test_reasoning_and_calls_are_no_content(tmp_path):
    base, question = tmp_path / "base", [tiny_chat.said("user", "Fog?")]
    tiny_chat.model(base)
    tiny_chat.tokenizer(base, tiny_chat.MARKS + MARKS)
    job = {"data": [{"prompt": question, "completion": ANSWER}], "validation": 0, "lr": 0.02}
    run = gradmill.train(version=2, base=base, **job, steps=120, out=tmp_path / "out", threads=1)

    async def reply(stream):
        asked = _requests.ChatRequest(model="m", messages=question, temperature=0, stream=stream)
        client = types.SimpleNamespace(receive=asyncio.Event().wait)
        response = await _chat.Chat({"threads": 1}).complete(str(run.out), asked, client)
        return [event async for event in response.body_iterator] if stream else response.body

    (choice,) = ChatCompletion.model_validate_json(asyncio.run(reply(False))).choices
    assert (choice.message.content, choice.message.reasoning_content) == ("4", "hm")
    assert choice.message.tool_calls[0].function.arguments == '{"n": 2}'
    events = [event.removeprefix("data: ") for event in asyncio.run(reply(True))[:-1]]
    deltas = [ChatCompletionChunk.model_validate_json(event).choices[0].delta for event in events]
    assert "".join(delta.content or "" for delta in deltas) == "4"
    assert "".join(getattr(delta, "reasoning_content", "") for delta in deltas) == "hm"
    assert deltas[-1].tool_calls[0].function.name == "f"
