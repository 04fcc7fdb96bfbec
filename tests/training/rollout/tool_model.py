"""Builds a one-layer Llama that generates from a transition table, so that it calls tools without
any training.

The table maps each phrase to those that may follow it, and None stands for all other tokens. A
phrase is one token. The other weights are small and random, so the choice among the successors
depends on the whole context, and an adapter has a gradient.
"""

import array
import json
import pathlib
import random
import struct

WIDTH = 32
TEXT = pathlib.Path(__file__).resolve().parents[2] / "foundations/text"
TEMPLATE = (
    "{% if tools %}{{ tools | tojson }}{% endif %}"
    "{% for m in messages %}<|im_start|>{{ m.role }}\n"
    "{% if m.role == 'tool' %}<tool_response>{{ m.name }}: {{ m.content }}</tool_response>"
    "{% else %}{{ m.content }}{% endif %}"
    "{% for c in m.tool_calls or [] %}<tool_call>{{ c.function | tojson }}</tool_call>{% endfor %}"
    "<|im_end|>\n{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant\n{% endif %}"
)
SPECIAL = ["<|im_end|>", "<|im_start|>"]
MARKS = ["<tool_call>", "</tool_call>", "<tool_response>", "</tool_response>"]


def call(name, **arguments):
    return json.dumps({"name": name, "arguments": arguments})


def table(calls, begin=MARKS[0], close=MARKS[1], call_end=SPECIAL[0], end=SPECIAL[0]):
    """Returns a transition table in which a turn is either a plain answer, or one or more of the
    calls.
    """
    turns = {None: [begin, "Aye."], "Aye.": [end], begin: calls}
    return turns | {body: [close] for body in calls} | {close: [call_end, begin]}


def tokenizer_write(folder, special, visible):
    """Returns the ids of the added tokens."""
    file = json.loads((TEXT / "qwen2.json").read_text())
    first = max(file["model"]["vocab"].values()) + 1
    flags = dict.fromkeys(("single_word", "lstrip", "rstrip", "normalized"), False)
    ids = {name: first + i for i, name in enumerate(dict.fromkeys([*special, *visible]))}
    file["added_tokens"] = [
        {"id": ids[name], "content": name, "special": name in special, **flags} for name in ids
    ]
    level = {"add_prefix_space": False, "trim_offsets": False, "use_regex": False}
    file["decoder"] = {"type": "ByteLevel", **level}
    (folder / "tokenizer.json").write_text(json.dumps(file))
    return ids


def weights_write(folder, turns, ids, vocab):
    draw, layer = random.Random(1), "model.layers.0."

    def rows(count):
        return [[draw.randint(-3, 3) / 32 for _ in range(WIDTH)] for _ in range(count)]

    embedding, head = rows(vocab), rows(vocab)
    states = {ids.get(phrase): i for i, phrase in enumerate(turns)}
    for token, row in enumerate(embedding):
        row[states.get(token, states[None])] = 4
    for i, successors in enumerate(turns.values()):
        for phrase in successors:
            head[ids[phrase]][i] = 4
    linears = [f"self_attn.{p}" for p in "qkvo"] + ["mlp.gate", "mlp.up", "mlp.down"]
    norms = ("model.norm", layer + "input_layernorm", layer + "post_attention_layernorm")
    tensors = {f"{layer}{name}_proj": rows(WIDTH) for name in linears}
    tensors |= {name: [[1] * WIDTH] for name in norms}
    tensors |= {"model.embed_tokens": embedding, "lm_head": head}
    header, data = {}, b""
    for name, values in tensors.items():
        raw = array.array("f", (x for row in values for x in row)).tobytes()
        shape = [WIDTH] if name in norms else [len(values), WIDTH]
        place = [len(data), len(data) + len(raw)]
        header[name + ".weight"] = {"dtype": "F32", "shape": shape, "data_offsets": place}
        data += raw
    text = json.dumps(header).encode()
    (folder / "model.safetensors").write_bytes(struct.pack("<Q", len(text)) + text + data)


def write(folder, turns, template=TEMPLATE, special=SPECIAL, marks=MARKS, **tokens):
    """Writes the model, whose first special token ends a turn. Returns its added tokens' ids."""
    folder = pathlib.Path(folder)
    folder.mkdir(exist_ok=True)
    phrases = [p for last, successors in turns.items() for p in (last, *successors) if p]
    ids = tokenizer_write(folder, special, [*marks, *phrases])
    vocab = max(ids.values()) + 1
    weights_write(folder, turns, ids, vocab)
    config = {"model_type": "llama", "vocab_size": vocab, "max_position_embeddings": 4096}
    config |= {"hidden_size": WIDTH, "intermediate_size": WIDTH, "eos_token_id": ids[special[0]]}
    config |= {"num_hidden_layers": 1, "num_attention_heads": 2}
    (folder / "config.json").write_text(json.dumps(config))
    tokens |= {"eos_token": special[0], "chat_template": template}
    (folder / "tokenizer_config.json").write_text(json.dumps(tokens))
    return ids
