"""Writes a one-layer, byte-level chat model in Hugging Face's format, and jobs for it."""

import array
import json
import pathlib
import random
import struct

MARKS = ["<|endoftext|>", "<|im_start|>", "<|im_end|>", "<|spare|>"]
WIDTH, ROWS = 32, 264
TURN = "{% for m in messages %}<|im_start|>{{ m.role }}\n"
CLOSE = "<|im_end|>\n{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant\n{% endif %}"
TEMPLATE = (
    "{% if tools %}{{ tools | tojson }}{% endif %}"
    + TURN
    + "{% if m.reasoning_content %}<think>{{ m.reasoning_content }}</think>{% endif %}"
    + "{{ m.content.split('</think>')[0] }}"
    + "{% if '</think>' in m.content %}</think>{{ m.content.split('</think>')[-1] }}{% endif %}"
    + "{% for c in m.tool_calls or [] %}{{ c.function | tojson }}{% endfor %}"
    + CLOSE
)


def write(path, what):
    path = pathlib.Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(what if isinstance(what, str) else json.dumps(what), encoding="utf-8")


def read(path):
    return json.loads(pathlib.Path(path).read_text(encoding="utf-8"))


def tokenizer(folder, marks=MARKS, **config):
    shown = [*range(33, 127), *range(161, 173), *range(174, 256)]
    hidden = [byte for byte in range(256) if byte not in shown]
    vocab = {chr(b if b in shown else 256 + hidden.index(b)): b for b in range(256)}
    level = {"type": "ByteLevel", "add_prefix_space": False, "use_regex": True}
    added = [{"id": 256 + i, "content": mark, "special": True} for i, mark in enumerate(marks)]
    model = {"type": "BPE", "vocab": vocab, "merges": []}
    file = {"added_tokens": added, "pre_tokenizer": level, "decoder": level, "model": model}
    write(f"{folder}/tokenizer.json", file)
    config = {"eos_token": "<|im_end|>", "chat_template": TEMPLATE, **config}
    write(f"{folder}/tokenizer_config.json", config)


def tensors_read(path):
    """Reads a safetensors file in f32 or bf16, and returns each tensor's values by name."""
    data = pathlib.Path(path).read_bytes()
    (size,) = struct.unpack_from("<Q", data)
    found = {}
    for name, entry in json.loads(data[8 : 8 + size]).items():
        if name != "__metadata__":
            raw = data[8 + size :][slice(*entry["data_offsets"])]
            if entry["dtype"] == "BF16":
                raw = array.array("I", (h << 16 for h in array.array("H", raw))).tobytes()
            found[name] = array.array("f", raw)
    return found


def model(folder, seed=1, head=None, **config):
    """Writes the model to `folder`. If given, the function `head` alters the output head's rows."""
    draw, layer = random.Random(seed), "model.layers.0."

    def rows(count):
        return [[draw.uniform(-0.3, 0.3) for _ in range(WIDTH)] for _ in range(count)]

    norms = ("model.norm", layer + "input_layernorm", layer + "post_attention_layernorm")
    linears = [f"self_attn.{p}" for p in "qkvo"] + ["mlp.gate", "mlp.up", "mlp.down"]
    tensors = {name: [[1 + x for x in rows(1)[0]]] for name in norms}
    tensors |= {f"{layer}{name}_proj": rows(WIDTH) for name in linears}
    tensors |= {"model.embed_tokens": rows(ROWS), "lm_head": rows(ROWS)}
    if head is not None:
        head(tensors["lm_head"])
    header, data = {}, b""
    for name, values in tensors.items():
        flat = array.array("f", (x for row in values for x in row))
        raw = array.array("H", flat.tobytes())[1::2].tobytes()
        shape = [WIDTH] if name in norms else [len(values), WIDTH]
        place = [len(data), len(data) + len(raw)]
        header[name + ".weight"] = {"dtype": "BF16", "shape": shape, "data_offsets": place}
        data += raw
    sizes = {"vocab_size": ROWS, "hidden_size": WIDTH, "intermediate_size": WIDTH}
    sizes |= {"num_hidden_layers": 1, "num_attention_heads": 2, "max_position_embeddings": 512}
    write(f"{folder}/config.json", {"model_type": "llama", "dtype": "bfloat16", **sizes, **config})
    text = json.dumps(header).encode()
    pathlib.Path(folder, "model.safetensors").write_bytes(
        struct.pack("<Q", len(text)) + text + data
    )
    tokenizer(folder)


def said(role, content, **more):
    return {"role": role, "content": content, **more}


WORDS = ["fog", "lamp", "tide", "rock", "gull", "wind", "boat", "rope", "salt", "reef"]
CHATS = [{"messages": [said("user", w + "?"), said("assistant", f"Aye, {w}.")]} for w in WORDS]
PAIRS = [
    {
        "prompt": chat["messages"][:1],
        "chosen": chat["messages"][1:],
        "rejected": [said("assistant", "No.")],
    }
    for chat in CHATS
]


def job(rows=CHATS, file="data.jsonl", **fields):
    """Writes the data and job.json. Dicts in `fields` are merged into the defaults, and None
    removes a field.
    """
    write(file, rows if isinstance(rows, str) else "".join(json.dumps(r) + "\n" for r in rows))
    whole = {
        "version": 1,
        "name": "tiny",
        "model": {"base": "base"},
        "adapter": {},
        "data": {"path": file, "validation": 0},
        "train": {"steps": 2, "batch": 1, "seq": 48},
    }
    for name, value in fields.items():
        whole[name] = whole.get(name, {}) | value if isinstance(value, dict) else value
    write("job.json", {name: value for name, value in whole.items() if value is not None})
