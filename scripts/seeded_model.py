"""Writes a Llama with seeded random weights and a byte-level tokenizer, in Hugging Face's format.

    python3 scripts/seeded_model.py 8b|1b|proof|tiny FOLDER

It serves machines that cannot download a model, and needs only Python. A shape has the same bytes
everywhere, so results that begin with it can be pinned.
"""

import hashlib
import json
import math
import statistics
import struct
import sys
from pathlib import Path
from typing import Any

FIELDS = ("hidden_size", "intermediate_size", "num_hidden_layers", "num_attention_heads")
FIELDS_MORE = ("num_key_value_heads", "vocab_size", "tie_word_embeddings")
SHAPES = {
    "8b": (4096, 14336, 32, 32, 8, 128256, False),  # Llama 3.1 8B
    "1b": (2048, 8192, 16, 32, 8, 128256, True),  # Llama 3.2 1B
    # Like the 8B model, this one has grouped heads of 128, and sums of more than 1,024 terms.
    "proof": (512, 1408, 2, 4, 2, 320, False),
    "tiny": (64, 64, 1, 2, 1, 320, False),
}
MARKS = ("<|endoftext|>", "<|im_start|>", "<|im_end|>")
TEMPLATE = (
    "{% for m in messages %}<|im_start|>{{ m.role }}\n{{ m.content }}<|im_end|>\n{% endfor %}"
    "{% if add_generation_prompt %}<|im_start|>assistant\n{% endif %}"
)
# The matrices are cut from one cycle of this many numbers, so that the disk sets the speed. It is a
# prime, so that no two rows are alike.
CYCLE = 8388593


def cycle_make() -> bytes:
    """Returns CYCLE numbers in bf16, drawn from 256 quantiles of a normal distribution."""
    normal = statistics.NormalDist(0, 0.02)
    levels = [struct.pack("<f", normal.inv_cdf((i + 0.5) / 256)) for i in range(256)]
    drawn, cycle = hashlib.shake_128(b"gradmill").digest(CYCLE), bytearray(2 * CYCLE)
    for half in (0, 1):
        cycle[half::2] = drawn.translate(bytes(level[2 + half] for level in levels))
    return bytes(cycle)


def tensors_list(shape: str) -> dict[str, list[int]]:
    width, mlp, layers, heads, kv_heads, vocab, tied = SHAPES[shape]
    kv = width // heads * kv_heads
    block = {"input_layernorm": [width], "post_attention_layernorm": [width]}
    block |= {f"self_attn.{name}_proj": [width, width] for name in "qo"}
    block |= {f"self_attn.{name}_proj": [kv, width] for name in "kv"}
    block |= {"mlp.gate_proj": [mlp, width], "mlp.up_proj": [mlp, width]}
    block |= {"mlp.down_proj": [width, mlp]}
    tensors = {f"model.layers.{i}.{name}": block[name] for i in range(layers) for name in block}
    tensors |= {"model.embed_tokens": [vocab, width], "model.norm": [width]}
    return tensors if tied else tensors | {"lm_head": [vocab, width]}


def weights_write(shape: str, path: Path) -> None:
    header: dict[str, Any] = {"__metadata__": {"format": "pt"}}
    tensors, end = tensors_list(shape), 0
    for name, dims in tensors.items():
        place = [end, end := end + 2 * math.prod(dims)]
        header[f"{name}.weight"] = {"dtype": "BF16", "shape": dims, "data_offsets": place}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    cycle, at = memoryview(cycle_make()), 0
    with path.open("wb") as file:
        file.write(struct.pack("<Q", len(text)) + text)
        for dims in tensors.values():
            left = 2 * math.prod(dims)
            if len(dims) == 1:
                left -= file.write(b"\x80\x3f" * dims[0])  # A norm's weights are 1.
            while left > 0:
                written = file.write(cycle[at : at + left])
                left, at = left - written, (at + written) % len(cycle)


def tokenizer_make() -> dict[str, Any]:
    shown = [*range(33, 127), *range(161, 173), *range(174, 256)]
    hidden = [byte for byte in range(256) if byte not in shown]
    vocab = {chr(b if b in shown else 256 + hidden.index(b)): b for b in range(256)}
    level = {"type": "ByteLevel", "add_prefix_space": False, "trim_offsets": True}
    plain = dict.fromkeys(("single_word", "lstrip", "rstrip", "normalized"), False)
    marks = [{"id": 256 + i, "content": m, "special": True, **plain} for i, m in enumerate(MARKS)]
    model = {"type": "BPE", "vocab": vocab, "merges": []}
    return {"added_tokens": marks, "pre_tokenizer": level, "decoder": level, "model": model}


def model_write(shape: str, folder: Path) -> None:
    config: dict[str, Any] = dict(zip(FIELDS + FIELDS_MORE, SHAPES[shape], strict=True))
    config |= {"architectures": ["LlamaForCausalLM"], "model_type": "llama", "dtype": "bfloat16"}
    config |= {"max_position_embeddings": 131072, "rope_theta": 5e5, "rms_norm_eps": 1e-5}
    config |= {"bos_token_id": 257, "eos_token_id": 258}
    marks = {"eos_token": MARKS[2], "pad_token": MARKS[0], "chat_template": TEMPLATE}
    files = {"config": config, "tokenizer": tokenizer_make()}
    files["tokenizer_config"] = {"tokenizer_class": "PreTrainedTokenizerFast", **marks}
    folder.mkdir(parents=True)
    for name, content in files.items():
        (folder / f"{name}.json").write_text(json.dumps(content), encoding="utf-8")
    weights_write(shape, folder / "model.safetensors")


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[1] not in SHAPES:
        sys.exit(f"usage: seeded_model.py {'|'.join(SHAPES)} FOLDER")
    model_write(sys.argv[1], Path(sys.argv[2]))
