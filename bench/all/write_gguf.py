"""Writes a bf16 Llama model with SmolLM's tokenizer as GGUF, for llama.cpp. Needs PyPI's gguf.

    python bench/all/write_gguf.py MODEL_FOLDER OUT.gguf
"""
import json
import pathlib
import sys
from typing import Any

import gguf
import numpy as np


def add_config(writer: Any, config: dict[str, Any]) -> None:
    writer.add_file_type(gguf.LlamaFileType.MOSTLY_BF16)
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_head_count(config["num_attention_heads"])
    writer.add_head_count_kv(config["num_key_value_heads"])
    writer.add_layer_norm_rms_eps(config["rms_norm_eps"])
    writer.add_rope_freq_base(config["rope_theta"])
    writer.add_bos_token_id(config["bos_token_id"])
    writer.add_eos_token_id(config["eos_token_id"])


def add_tokenizer(writer: Any, model: dict[str, Any]) -> None:
    writer.add_tokenizer_model("gpt2")
    writer.add_tokenizer_pre("smollm")
    writer.add_token_list(sorted(model["vocab"], key=model["vocab"].get))
    writer.add_token_merges([m if isinstance(m, str) else " ".join(m) for m in model["merges"]])


def add_weights(writer: Any, config: dict[str, Any], data: bytes) -> None:
    start = 8 + int.from_bytes(data[:8], "little")
    header = json.loads(data[8:start])
    header.pop("__metadata__", None)
    names = gguf.get_tensor_name_map(gguf.MODEL_ARCH.LLAMA, config["num_hidden_layers"])
    half = config["hidden_size"] // config["num_attention_heads"] // 2
    for name, entry in header.items():
        if entry["dtype"] != "BF16":
            sys.exit(f"{name} is {entry['dtype']}, expected BF16")
        first, end = entry["data_offsets"]
        shape = entry["shape"]
        bits = np.frombuffer(data[start + first:start + end], np.uint16).reshape(shape)
        # llama.cpp's RoPE rotates pairs of adjacent dimensions, so reorder the rows to match.
        if "q_proj" in name or "k_proj" in name:
            bits = bits.reshape(-1, 2, half, shape[1]).swapaxes(1, 2).reshape(shape)
        theirs = names.get_name(name, try_suffixes=(".weight",))
        if len(shape) == 1:
            writer.add_tensor(theirs, (bits.astype(np.uint32) << 16).view(np.float32))
        else:
            writer.add_tensor(theirs, bits, raw_dtype=gguf.GGMLQuantizationType.BF16)


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    folder = pathlib.Path(sys.argv[1])
    config = json.loads((folder / "config.json").read_bytes())
    writer = gguf.GGUFWriter(sys.argv[2], "llama")
    add_config(writer, config)
    add_tokenizer(writer, json.loads((folder / "tokenizer.json").read_bytes())["model"])
    add_weights(writer, config, (folder / "model.safetensors").read_bytes())
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


if __name__ == "__main__":
    main()
