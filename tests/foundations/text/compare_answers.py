"""Compares our decoded answers with those of Hugging Face's tokenizers.

compare_answers.py PROGRAM FOLDER

If TRL is installed, the reasoning and the tool calls are also compared with its parse_response.
"""

import importlib.util
import json
import pathlib
import random
import subprocess
import sys

from tokenizers import Tokenizer

HERE, PROGRAM, FOLDER = pathlib.Path(__file__).parent, sys.argv[1], pathlib.Path(sys.argv[2])
LEVEL = {"type": "ByteLevel", "add_prefix_space": True, "trim_offsets": True, "use_regex": True}
SPACES = {"type": "Replace", "pattern": {"String": "\u2581"}, "content": " "}
PIECES = [SPACES, {"type": "ByteFallback"}, {"type": "Fuse"}]
STRIP = {"type": "Strip", "content": " ", "start": 1, "stop": 0}
KINDS = [(name, LEVEL) for name in ("gpt2", "smollm2", "llama3", "qwen2")] + [
    # Llama 2 and Phi-3 use this decoder too.
    ("mistral", {"type": "Sequence", "decoders": [*PIECES, STRIP]}),
    ("mistral", {"type": "Sequence", "decoders": PIECES}),  # This is Gemma's decoder.
]
GEMMA = ["<|channel>", "<channel|>", "<|tool_call>", "<tool_call|>", '<|"|>']
QWEN = ["<think>", "</think>", "<tool_call>", "</tool_call>"]
CALL = {"name": "tide", "arguments": {"port": 'a: "b"', "days": [1, 2]}}
CALLED = {"content": "", "tool_calls": [{"type": "function", "function": CALL}]}
REASONED = {"content": "4", "reasoning_content": "not 5"}
GEMMA_CALL = '<|tool_call>call:tide{port:<|"|>a: "b"<|"|>,days:[1,2]}<tool_call|>'
TAGS = '<parameter=port>\na: "b"\n</parameter>\n<parameter=days>\n[1, 2]\n</parameter>\n'
TURNS = {"gemma4": "<|turn>model\n"}
PARSED = [
    ("gemma4", "", "<|channel>thought\nnot 5\n<channel|>4", REASONED),
    ("gemma4", "<|channel>thought\n<channel|>", " 4\n", {"content": "4"}),
    ("gemma4", "", "<|channel>thought\nnot 5", REASONED | {"content": ""}),
    ("gemma4", "", GEMMA_CALL, CALLED),
    ("gemma4", "", "<|tool_call>call:tide{port<tool_call|>", {"content": "call:tide{port"}),
    ("qwen3", "", "<think>\nnot 5\n</think>\n\n4", REASONED),
    ("qwen3", "", f"<tool_call>\n{json.dumps(CALL)}\n</tool_call>", CALLED),
    ("qwen3_5", "<think>\n", "not 5\n</think>\n\n4", REASONED),
    ("qwen3_5", "", f"<tool_call>\n<function=tide>\n{TAGS}</function>\n</tool_call>", CALLED),
]


def saved(name, decoder, special=(), visible=(), **config):
    file = json.loads((HERE / f"{name}.json").read_text()) | {"decoder": decoder}
    added = file["added_tokens"]
    for mark in (*special, *visible):
        token = {"id": added[-1]["id"] + 1, "content": mark, "special": mark in special}
        added.append(added[0] | token)
    (FOLDER / "tokenizer.json").write_text(json.dumps(file))
    tokenizer = Tokenizer.from_file(str(FOLDER / "tokenizer.json"))
    (FOLDER / "tokenizer_config.json").write_text(json.dumps(config))
    # tokenizers needs compile() from version 1.0 on.
    return tokenizer.compile() if hasattr(tokenizer, "compile") else tokenizer


def ids(tokenizer, text):
    return list(tokenizer.encode(text, add_special_tokens=False).ids)


def decoded(tokenizer, answer):
    return tokenizer.decode(answer, skip_special_tokens=True)


def ours(pairs, *mode):
    given = "\n".join(map(json.dumps, pairs)).encode()
    words = [PROGRAM, FOLDER, *mode]
    done = subprocess.run(words, input=given, stdout=subprocess.PIPE, check=True)
    messages = [json.loads(line) for line in done.stdout.splitlines()]
    assert [message.pop("role") for message in messages] == ["assistant"] * len(pairs)
    return messages


def drawn(tokenizer, draw, marks):
    """Returns random tokens of texts and special marks, with stray tokens in between, and cut
    anywhere, even inside a character.
    """
    texts = [" ", "  the", "\n", "\u00e9", "\u6c34", "\U0001f30a", "<|im_end|>", *marks]
    tokens = []
    for _ in range(6):
        tokens += ids(tokenizer, draw.choice(texts))[: draw.randint(1, 6)]
        tokens += [draw.randrange(360)] * (draw.random() < 0.3)
    return tokens


def texts_compare():
    draw = random.Random(1)
    for name, decoder in KINDS:
        tokenizer = saved(name, decoder, visible=QWEN if name == "qwen2" else ())
        answers = [drawn(tokenizer, draw, QWEN) for _ in range(400)]
        for answer, message in zip(answers, ours([([], answer) for answer in answers])):
            assert message == {"content": decoded(tokenizer, answer)}, (name, answer, message)
    tokenizer = saved("gpt2", LEVEL, GEMMA + QWEN)
    ours([([], drawn(tokenizer, draw, [*GEMMA, *QWEN, "thought\n", "call:f{"])) for _ in range(800)])


def trl_parse(family, prompt, answer):
    from transformers import PreTrainedTokenizerFast
    from trl import chat_template_utils as utils

    path = str(FOLDER / "tokenizer.json")
    theirs = PreTrainedTokenizerFast(tokenizer_file=path, eos_token="<|im_end|>")
    theirs.response_template = getattr(utils, f"{family}_template")
    types = {"type": "object", "properties": {"days": {"type": "array"}}}
    tools = [{"type": "function", "function": {"name": "tide", "parameters": types}}]
    message = utils.parse_response(theirs, answer, prefix=prompt, tools=tools)
    return {"content": ""} | {k: v for k, v in message.items() if v and k != "role"}


def parts_compare():
    has_trl = importlib.util.find_spec("trl") is not None
    tokenizer = saved("gpt2", LEVEL, GEMMA, QWEN, response_template={})
    for family, opening, answer, expected in PARSED:
        prompt = TURNS.get(family, "<|im_start|>assistant\n") + opening
        pair = ids(tokenizer, prompt), ids(tokenizer, answer)
        assert ours([pair]) == [expected], (answer, ours([pair]))
        theirs = trl_parse(family, *pair) if has_trl else expected
        assert theirs == expected, (answer, theirs)
    tokenizer = saved("gpt2", LEVEL, ["[TOOL_CALLS]"])
    answer = ids(tokenizer, "[TOOL_CALLS] " + json.dumps([CALL]))
    assert ours([([], answer)]) == [CALLED | {"content": decoded(tokenizer, answer)}]


def matched_calls_compare():
    """Tests the tool calls of Ministral 3 and LFM2, which only `eval` parses. A reward function
    gets them as plain text.
    """
    marks = ["[TOOL_CALLS]", "[ARGS]", "<|tool_call_start|>", "<|tool_call_end|>"]
    lfm2 = "<|tool_call_start|>{}<|tool_call_end|>".format
    tide, ping = CALL, {"name": "a.ping", "arguments": {}}
    odd = {"name": "f", "arguments": {"a": [True, None, False, -1.5], "b": {"c": "it's\n(\\d)"}}}
    cases = {
        "[TOOL_CALLS]tide[ARGS]" + json.dumps(CALL["arguments"]): [tide],
        r'[TOOL_CALLS]tide[ARGS]{"days":[1,2],"port":"a: \"b\""}[TOOL_CALLS]a.ping[ARGS]{}': [
            tide,
            ping,
        ],
        lfm2("""[tide(port='a: "b"', days=[1, 2])]"""): [tide],
        lfm2(r'[ a.ping(),tide( days = [1,2],port="a: \"b\"" ) ]'): [ping, tide],
        lfm2(r"[f(a=[True, None, False, -1.5], b={'c': 'it\'s\n(\\d)'})]"): [odd],
        lfm2('[f(b={"c": "it\'s\n(\\d)"}, a=[true, null, false, -1.5])]'): [odd],
        "[TOOL_CALLS]f[ARGS]{}[TOOL_CALLS]g[ARGS]{": [],
        "[TOOL_CALLS][ARGS]{}": [],
        **{lfm2(text): [] for text in ("[f(1)]", "[f(a=b)]", "[f(a='\\", "[f(a=1 2)]", "[]", "")},
    }
    for special, visible in ((marks, ()), ((), marks)):
        tokenizer = saved("gpt2", LEVEL, special, visible)
        pairs = [([], ids(tokenizer, "So" + text)) for text in cases]
        for (text, calls), message in zip(cases.items(), ours(pairs, "matched")):
            assert [call["function"] for call in message.get("tool_calls", [])] == calls, text
            assert message["content"] == "So" or not calls, text
        assert ours(pairs) == [{"content": decoded(tokenizer, answer)} for _, answer in pairs]
        draw = random.Random(1)
        pieces = [*marks, "[f(a=", "'", "\\", ")]", "f{}"]
        ours([([], drawn(tokenizer, draw, pieces)) for _ in range(400)], "matched")


texts_compare()
parts_compare()
matched_calls_compare()
