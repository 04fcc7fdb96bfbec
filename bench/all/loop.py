"""PyTorch's side of bench/all/run: a Llama as plain functions, without padding, trainer or PEFT.

Samples are concatenated, attention runs on each one alone, and the head only where there is a label.
The arithmetic is bf16 where the CPU has instructions for it, and otherwise f32.
"""

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from cases import DPO_BETA, RANK, SCALE, Figures, cpu_has_bf16, records_read
from safetensors.torch import load_file, save_file
from tokenizers import Tokenizer
from torch import Tensor

DTYPE = torch.bfloat16 if cpu_has_bf16() else torch.float32
IGNORED = -100
Linear = tuple[Tensor, ...]  # a matrix, and an adapter's two if it has one


def project(x: Tensor, layer: Linear) -> Tensor:
    weight, *pair = (matrix.to(DTYPE) for matrix in layer)
    y = F.linear(x, weight)
    return torch.addmm(y, F.linear(x, pair[0]), pair[1].T, alpha=SCALE) if pair else y


def normalize(x: Tensor, gain: Tensor, eps: float) -> Tensor:
    return F.rms_norm(x, x.shape[-1:], gain.to(DTYPE), eps)


def heads_make(
    x: Tensor, gain: Tensor, eps: float, qkv: list[Linear], turn: Tensor
) -> list[Tensor]:
    x, size = normalize(x, gain, eps), 2 * turn.shape[-1]
    q, k, v = (project(x, layer).unflatten(1, (-1, size)) for layer in qkv)
    rotated = []
    for first, second in (q.chunk(2, -1), k.chunk(2, -1)):
        parts = first * turn[0] - second * turn[1], second * turn[0] + first * turn[1]
        rotated.append(torch.cat(parts, -1))
    return [*rotated, v]


def block_finish(x: Tensor, read: Tensor, gain: Tensor, eps: float, layers: list[Linear]) -> Tensor:
    out, gate, up, down = layers
    x = x + project(read, out)
    hidden = normalize(x, gain, eps)
    return x + project(F.silu(project(hidden, gate)) * project(hidden, up), down)


def token_losses(x: Tensor, gain: Tensor, eps: float, head: Tensor, labels: Tensor) -> Tensor:
    logits = project(normalize(x, gain, eps), (head,))
    return F.cross_entropy(logits.float(), labels, reduction="none")


def attend(heads: list[Tensor], lengths: list[int]) -> Tensor:
    outputs = []
    for sample in zip(*(each.split(lengths) for each in heads), strict=True):
        q, k, v = (each.transpose(0, 1)[None] for each in sample)
        read = F.scaled_dot_product_attention(q, k, v, is_causal=True, enable_gqa=True)
        outputs.append(read[0].transpose(0, 1).flatten(1))
    return torch.cat(outputs)


class Llama:
    def __init__(self, folder: Path, trains: str, parts: list[Callable[..., Any]]) -> None:
        """`trains` is "adapter", "whole" or empty."""
        self.config = json.loads((folder / "config.json").read_text())
        self.parts = parts
        dtype = torch.float32 if trains == "whole" else DTYPE
        self.weights = {k: v.to(dtype) for k, v in load_file(folder / "model.safetensors").items()}
        self.trained = dict(self.weights) if trains == "whole" else {}
        for name, weight in self.weights.items():
            if trains == "adapter" and name.endswith("_proj.weight"):
                bound = weight.shape[1] ** -0.5
                self.trained[name + "A"] = torch.empty(RANK, weight.shape[1]).uniform_(
                    -bound, bound
                )
                self.trained[name + "B"] = torch.zeros(len(weight), RANK)
        for tensor in self.trained.values():
            tensor.requires_grad_()

    def linears(self, prefix: str, names: str, adapted: bool) -> list[Linear]:
        keys = [f"{prefix}{name}_proj.weight" for name in names.split()]
        pairs = "AB" if adapted and keys[0] + "A" in self.trained else ""
        return [(self.weights[key], *(self.trained[key + x] for x in pairs)) for key in keys]

    def losses(self, samples: list[dict[str, list[int]]], adapted: bool = True) -> list[Tensor]:
        """Returns the losses of each sample's labelled tokens."""
        begin, finish, end = self.parts
        weights, eps = self.weights, self.config["rms_norm_eps"]
        lengths = [len(sample["input_ids"]) - 1 for sample in samples]
        ids = torch.tensor([i for sample in samples for i in sample["input_ids"][:-1]])
        labels = torch.tensor([i for sample in samples for i in sample["labels"][1:]])
        half = self.config["hidden_size"] // self.config["num_attention_heads"] // 2
        speeds = self.config["rope_theta"] ** -(torch.arange(half) / half)
        angles = torch.cat([torch.arange(n) for n in lengths])[:, None, None] * speeds
        turn = torch.stack([angles.cos(), angles.sin()]).to(DTYPE)
        table = weights["model.embed_tokens.weight"]
        x = F.embedding(ids, table).to(DTYPE).requires_grad_(torch.is_grad_enabled())
        for layer in range(self.config["num_hidden_layers"]):
            at = f"model.layers.{layer}."
            qkv = self.linears(at, "self_attn.q self_attn.k self_attn.v", adapted)
            rest = self.linears(at, "self_attn.o mlp.gate mlp.up mlp.down", adapted)
            read = attend(begin(x, weights[at + "input_layernorm.weight"], eps, qkv, turn), lengths)
            x = finish(x, read, weights[at + "post_attention_layernorm.weight"], eps, rest)
        head, kept = weights.get("lm_head.weight", table), labels != IGNORED
        losses = end(x[kept], weights["model.norm.weight"], eps, head, labels[kept])
        return list(losses.split([int(part.sum()) for part in kept.split(lengths)]))


def pairs_encode(folder: Path, records: list[Any]) -> list[dict[str, list[int]]]:
    tokenizer = Tokenizer.from_file(str(folder / "tokenizer.json"))
    end = json.loads((folder / "config.json").read_text())["eos_token_id"]
    samples = []
    for record in records:
        prompt = list(tokenizer.encode(record["prompt"]).ids)
        for side in ("chosen", "rejected"):
            answer = [*tokenizer.encode(record[side]).ids, end]
            samples += [{"input_ids": prompt + answer, "labels": [IGNORED] * len(prompt) + answer}]
    return samples


def step_loss(model: Llama, samples: list[Any], dpo: bool) -> Tensor:
    if not dpo:
        return torch.cat(model.losses(samples)).mean()
    with torch.no_grad():
        reference = torch.stack([each.sum() for each in model.losses(samples, adapted=False)])
    gains = reference - torch.stack([each.sum() for each in model.losses(samples)])
    return -F.logsigmoid(DPO_BETA * (gains[0::2] - gains[1::2])).mean()


def parts_make(compiled: bool) -> list[Callable[..., Any]]:
    parts: list[Callable[..., Any]] = [heads_make, block_finish, token_losses]
    return [torch.compile(part, dynamic=True) for part in parts] if compiled else parts


def train(job_file: str, compiled: bool) -> Figures:
    """Runs a job of cases.py, whose steps each take all samples at a constant learning rate."""
    job = json.loads(Path(job_file).read_text())
    folder, settings, dpo = Path(job["model"]["base"]), job["train"], job["objective"] == "dpo"
    trains, parts = "adapter" if "adapter" in job else "whole", parts_make(compiled)
    samples = records_read(job["data"]["path"])
    samples = pairs_encode(folder, samples) if dpo else samples
    if compiled:
        step_loss(Llama(folder, trains, parts), samples[:2], dpo).backward()
    start, losses = time.monotonic(), []
    model = Llama(folder, trains, parts)
    trained = list(model.trained.values())
    optimizer = torch.optim.AdamW(trained, settings["optimizer"]["lr"], weight_decay=0, fused=True)
    for _ in range(settings["epochs"]):
        loss = step_loss(model, samples, dpo)
        loss.backward()
        torch.nn.utils.clip_grad_norm_(trained, 1)
        optimizer.step()
        optimizer.zero_grad()
        losses.append(loss.item())
        if "save_every" in settings:
            torch.save([model.trained, optimizer.state_dict()], "peer.pt")
    save_file({name: each.detach() for name, each in model.trained.items()}, "peer.safetensors")
    return Figures(time.monotonic() - start, [losses[0], losses[-1]])


def evaluate(model_folder: str, data: str, compiled: bool) -> Figures:
    torch.set_grad_enabled(False)
    parts, samples = parts_make(compiled), records_read(data)
    if compiled:
        Llama(Path(model_folder), "", parts).losses(samples[:2])
    start = time.monotonic()
    model = Llama(Path(model_folder), "", parts)
    losses = [x for at in range(0, len(samples), 8) for x in model.losses(samples[at : at + 8])]
    return Figures(time.monotonic() - start, [torch.cat(losses).mean().item()])


def merge(model_folder: str, adapter: str) -> Figures:
    start = time.monotonic()
    weights = load_file(Path(model_folder, "model.safetensors"))
    pairs = load_file(Path(adapter, "adapter_model.safetensors"))
    merged = {name: weight.float() for name, weight in weights.items()}
    for name, weight in merged.items():
        stem = "base_model.model." + name.removesuffix("weight")
        if stem + "lora_A.weight" in pairs:
            weight.addmm_(pairs[stem + "lora_B.weight"], pairs[stem + "lora_A.weight"], alpha=SCALE)
    save_file(merged, "peer.safetensors")
    return Figures(time.monotonic() - start)
