"""Writes a Llama, Qwen 2 or Qwen 3 as a GGUF file, with llama.cpp's own library.

The tensors and settings are those that llama.cpp's converter writes. NotImplementedError names a
part of a model that is left to that converter.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import gguf
import numpy as np
from gguf import GGMLQuantizationType as Type
from gguf.utility import LocalTensor, SafetensorsLocal
from numpy.typing import NDArray
from tqdm import tqdm

from . import _gguf_tokenizer
from ._library import Record

_QWEN = {"max_position_embeddings": 32768, "num_key_value_heads": 32}
# Each model family has its GGUF architecture, and transformers' defaults for missing config fields.
_FAMILIES: dict[str, tuple[gguf.MODEL_ARCH, Record]] = {
    "llama": (gguf.MODEL_ARCH.LLAMA, {"max_position_embeddings": 2048}),
    "qwen2": (gguf.MODEL_ARCH.QWEN2, _QWEN),
    "qwen3": (gguf.MODEL_ARCH.QWEN3, _QWEN | {"head_dim": 128}),
}
_TYPES = {
    "f32": (Type.F32, gguf.LlamaFileType.ALL_F32),
    "f16": (Type.F16, gguf.LlamaFileType.MOSTLY_F16),
    "bf16": (Type.BF16, gguf.LlamaFileType.MOSTLY_BF16),
    "q8_0": (Type.Q8_0, gguf.LlamaFileType.MOSTLY_Q8_0),
}
_STORED = {"F32": Type.F32, "F16": Type.F16, "BF16": Type.BF16}
_SLICE_HEADS = 4  # A tensor is converted in slices of this many heads' rows.


class _Tensor(NamedTuple):
    name: str
    shape: tuple[int, ...]
    rows: Callable[[int, int], NDArray[Any]]  # rows(first, end) reads that range of rows.


# ---- settings ----


def _config_read(folder: Path) -> Record:
    given = json.loads((folder / "config.json").read_bytes())
    family = given.get("model_type")
    if family not in _FAMILIES:
        raise NotImplementedError(f"the family {json.dumps(family)}")
    config: Record = {"rms_norm_eps": 1e-6, **_FAMILIES[family][1], **given}
    heads = config["num_attention_heads"]
    config["num_key_value_heads"] = config.get("num_key_value_heads") or heads
    config["head_size"] = config.get("head_dim") or config["hidden_size"] // heads
    rope = config.get("rope_scaling") or config.get("rope_parameters") or {}
    config["rope"] = {
        "rope_theta": config.get("rope_theta") or 10000.0,
        "rope_type": rope.get("type", "default"),
        "original_max_position_embeddings": config["max_position_embeddings"],
        **{name: value for name, value in rope.items() if value is not None},
    }
    _config_check(config)
    return config


def _config_check(config: Record) -> None:
    """Refuses settings that the GGUF file cannot express, which llama.cpp would silently ignore."""
    rope, llama = config["rope"], config["model_type"] == "llama"
    if config.get("hidden_act", "silu") not in ("silu", "swish"):
        raise NotImplementedError(f"the activation {json.dumps(config['hidden_act'])}")
    if config.get("use_sliding_window") or "sliding_attention" in (config.get("layer_types") or ()):
        raise NotImplementedError("a sliding window")
    if (
        rope["rope_type"] not in ("default", "linear", "yarn", "llama3" if llama else "")
        or rope.keys() & {"mscale", "mscale_all_dim", "attn_factor", "truncate"}
        or (rope["rope_type"] != "default" and "factor" not in rope)
    ):
        raise NotImplementedError(f"this RoPE scaling of the type {json.dumps(rope['rope_type'])}")


def _rope_describe(writer: gguf.GGUFWriter, rope: Record) -> None:
    writer.add_rope_freq_base(rope["rope_theta"])
    if rope["rope_type"] in ("linear", "yarn"):
        writer.add_rope_scaling_type(gguf.RopeScalingType(rope["rope_type"]))
        writer.add_rope_scaling_factor(rope["factor"])
    if rope["rope_type"] == "yarn":
        writer.add_rope_scaling_orig_ctx_len(rope["original_max_position_embeddings"])
        optional = {
            "attention_factor": writer.add_rope_scaling_yarn_attn_factor,
            "beta_fast": writer.add_rope_scaling_yarn_beta_fast,
            "beta_slow": writer.add_rope_scaling_yarn_beta_slow,
        }
        for name, add in optional.items():
            if name in rope:
                add(rope[name])


def _model_describe(writer: gguf.GGUFWriter, config: Record) -> None:
    llama = config["model_type"] == "llama"
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_head_count(config["num_attention_heads"])
    writer.add_head_count_kv(config["num_key_value_heads"])
    writer.add_layer_norm_rms_eps(config["rms_norm_eps"])
    _rope_describe(writer, config["rope"])
    if llama or config.get("head_dim"):
        writer.add_key_length(config["head_size"])
        writer.add_value_length(config["head_size"])
    if llama:
        writer.add_vocab_size(config["vocab_size"])
        writer.add_rope_dimension_count(config["head_size"])


def _model_card_describe(writer: gguf.GGUFWriter, folder: Path) -> None:
    """Writes the model's name, base and licence, which come from its model card."""
    counts = writer.get_total_parameter_count()
    metadata = gguf.Metadata.load(None, folder, None, counts[0])
    metadata.name = metadata.name or folder.resolve().name
    metadata.size_label = metadata.size_label or gguf.size_label(*counts)
    # The gguf package on PyPI does not read "repetition_penalty" itself.
    if metadata.sampling_penalty_repeat is None:
        sampling = _gguf_tokenizer.json_read(folder / "generation_config.json")
        metadata.sampling_penalty_repeat = sampling.get("repetition_penalty")
    writer.add_type(gguf.GGUFType.MODEL)
    metadata.set_gguf_meta_model(writer)


# ---- tensors ----


def _rows_read(stored: LocalTensor, paired: int, first: int, end: int) -> NDArray[Any]:
    """Reads the rows [first, end) of a stored tensor as floats.

    For Llama's RoPE, llama.cpp rotates adjacent elements, while transformers rotates the two halves
    of a head. So the halves of every `paired` rows are interleaved, unless `paired` is 0.
    """
    place = stored.data_range
    row_bytes = place.size // stored.shape[0]
    raw = np.fromfile(
        place.filename, np.uint8, (end - first) * row_bytes, offset=place.offset + first * row_bytes
    )
    rows = gguf.dequantize(raw.reshape(end - first, row_bytes), _STORED[stored.dtype])
    if paired:
        rows = rows.reshape(-1, 2, paired // 2, rows.shape[-1]).swapaxes(1, 2)
    return rows.reshape(end - first, *stored.shape[1:])


def _llama3_divisors(rope: Record, head_size: int) -> _Tensor:
    """Returns the tensor by which llama.cpp divides Llama 3's RoPE frequencies to slow low ones."""
    low, high = rope.get("low_freq_factor", 1.0), rope.get("high_freq_factor", 4.0)
    frequencies = float(rope["rope_theta"]) ** -(np.arange(0, head_size, 2) / head_size)
    turns = rope["original_max_position_embeddings"] * frequencies / (2 * math.pi)
    kept = np.clip((turns - low) / (high - low), 0, 1)
    divisors = (1 / ((1 - kept) / rope["factor"] + kept)).astype(np.float32)
    return _Tensor("rope_freqs.weight", divisors.shape, lambda first, end: divisors[first:end])


def _tensors_list(folder: Path, config: Record) -> list[_Tensor]:
    family, rope = config["model_type"], config["rope"]
    names = gguf.get_tensor_name_map(_FAMILIES[family][0], config["num_hidden_layers"])
    tensors = [_llama3_divisors(rope, config["head_size"])] if rope["rope_type"] == "llama3" else []
    for name, stored in SafetensorsLocal(folder / "model.safetensors").tensors.items():
        known = names.get_name(name, try_suffixes=(".weight", ".bias"))
        if known is None or stored.dtype not in _STORED:
            raise NotImplementedError(f"the tensor {json.dumps(name)}")
        rotated = family == "llama" and (".attn_q." in known or ".attn_k." in known)
        rows = partial(_rows_read, stored, config["head_size"] if rotated else 0)
        tensors.append(_Tensor(known, stored.shape, rows))
    return tensors


def _type_of(tensor: _Tensor, wanted: Type) -> Type:
    if len(tensor.shape) == 1:
        return Type.F32
    return wanted if tensor.shape[-1] % gguf.GGML_QUANT_SIZES[wanted][0] == 0 else Type.F16


def _encode(tensor: _Tensor, kind: Type, slice_rows: int) -> NDArray[np.uint8]:
    """Quantizes a tensor slice by slice, so that only the encoded form is ever whole in memory."""
    count = tensor.shape[0]
    encoded = np.empty(gguf.quant_shape_to_byte_shape(tensor.shape, kind), np.uint8)
    rows = encoded.reshape(count, -1)
    for first in range(0, count, slice_rows):
        end = min(first + slice_rows, count)
        values = gguf.quantize(tensor.rows(first, end), kind)
        if kind == Type.F16 and np.isinf(values).any():
            raise ValueError(f"{tensor.name} exceeds the range of f16, so choose bf16")
        rows[first:end] = values.view(np.uint8).reshape(end - first, -1)
    return encoded


def write(folder: Path, path: Path, type_name: str) -> None:
    config = _config_read(folder)
    wanted, file_type = _TYPES[type_name]
    tensors = [(tensor, _type_of(tensor, wanted)) for tensor in _tensors_list(folder, config)]
    writer = gguf.GGUFWriter(None, gguf.MODEL_ARCH_NAMES[_FAMILIES[config["model_type"]][0]])
    total_bytes = 0
    for tensor, kind in tensors:
        shape = gguf.quant_shape_to_byte_shape(tensor.shape, kind)
        writer.add_tensor_info(tensor.name, shape, np.dtype(np.uint8), math.prod(shape), kind)
        total_bytes += math.prod(shape)
    _model_card_describe(writer, folder)
    _model_describe(writer, config)
    writer.add_file_type(file_type)
    writer.add_quantization_version(gguf.GGML_QUANT_VERSION)
    _gguf_tokenizer.describe(writer, folder, config["vocab_size"])
    try:
        writer.write_header_to_file(path)
        writer.write_kv_data_to_file()
        writer.write_ti_data_to_file()
        with tqdm(total=total_bytes, unit="B", unit_scale=True, disable=None, leave=False) as bar:
            for tensor, kind in tensors:
                writer.write_tensor_data(_encode(tensor, kind, _SLICE_HEADS * config["head_size"]))
                bar.update(math.prod(gguf.quant_shape_to_byte_shape(tensor.shape, kind)))
    finally:
        writer.close()
