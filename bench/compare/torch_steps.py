"""PyTorch's side of bench/compare/run: training steps of one model on the processor, as many as each
line on the standard input says.

    torch_steps.py CONFIG BATCH SEQ THREADS [compile]

CONFIG is the same config.json, as text, that Gradmill gets. The models are written as PyTorch is
fastest with: its own attention and its fused AdamW where this version has them, and, if asked,
compiled, which takes a C++ compiler and a while before the first step. Prints
"ready NAME", then for each line the mean seconds of forward and backward, of AdamW, and of clipping
the gradients by their norm before it, which is part of Gradmill's update.
"""
import inspect
import json
import math
import sys
import time

import torch
import torch.nn as nn
import torch.nn.functional as F


def attend(q, k, v):
    """Of (B, heads, T, dimensions), causal; as (B, T, width)."""
    if hasattr(F, "scaled_dot_product_attention"):
        y = F.scaled_dot_product_attention(q, k, v, is_causal=True)
    else:
        scores = q @ k.transpose(-2, -1) / math.sqrt(q.shape[-1])
        mask = torch.ones(scores.shape[-2:], dtype=torch.bool).tril()
        y = scores.masked_fill(~mask, float("-inf")).softmax(-1) @ v
    return y.transpose(1, 2).flatten(2)


class Block(nn.Module):
    def __init__(self, width, heads):
        super().__init__()
        self.heads = heads
        self.norm1, self.norm2 = nn.LayerNorm(width), nn.LayerNorm(width)
        self.qkv, self.out = nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.up, self.down = nn.Linear(width, 4 * width), nn.Linear(4 * width, width)

    def forward(self, x):
        b, t, c = x.shape
        q, k, v = (
            y.view(b, t, self.heads, c // self.heads).transpose(1, 2)
            for y in self.qkv(self.norm1(x)).split(c, dim=2)
        )
        x = x + self.out(attend(q, k, v))
        return x + self.down(F.gelu(self.up(self.norm2(x)), approximate="tanh"))


class Gpt(nn.Module):
    def __init__(self, config):
        super().__init__()
        width = config["n_embd"]
        self.tokens = nn.Embedding(config["vocab_size"], width)
        self.positions = nn.Embedding(config["n_positions"], width)
        self.blocks = nn.ModuleList(Block(width, config["n_head"]) for _ in range(config["n_layer"]))
        self.norm = nn.LayerNorm(width)
        nn.init.normal_(self.tokens.weight, std=0.02)

    def forward(self, ids):
        x = self.tokens(ids) + self.positions.weight[: ids.shape[1]]
        for block in self.blocks:
            x = block(x)
        return F.linear(self.norm(x), self.tokens.weight).flatten(0, 1)


class LlamaBlock(nn.Module):
    def __init__(self, config):
        super().__init__()
        width, inner = config["hidden_size"], config["intermediate_size"]
        self.heads, self.kv_heads = config["num_attention_heads"], config["num_key_value_heads"]
        self.dim = width // self.heads
        self.norm1, self.norm2 = (nn.RMSNorm(width, config["rms_norm_eps"]) for _ in range(2))
        self.qkv = nn.Linear(width, (self.heads + 2 * self.kv_heads) * self.dim, bias=False)
        self.out = nn.Linear(width, width, bias=False)
        self.gate_up = nn.Linear(width, 2 * inner, bias=False)
        self.down = nn.Linear(inner, width, bias=False)

    def forward(self, x, cos, sin):
        b, t, _ = x.shape
        qkv = self.qkv(self.norm1(x)).view(b, t, -1, self.dim).transpose(1, 2)
        turned, v = qkv.split([self.heads + self.kv_heads, self.kv_heads], dim=1)
        low, high = turned.chunk(2, dim=-1)
        turned = turned * cos + torch.cat((-high, low), dim=-1) * sin
        q, k = turned.split([self.heads, self.kv_heads], dim=1)
        k, v = (y.repeat_interleave(self.heads // self.kv_heads, dim=1) for y in (k, v))
        x = x + self.out(attend(q, k, v))
        gate, up = self.gate_up(self.norm2(x)).chunk(2, dim=-1)
        return x + self.down(F.silu(gate) * up)


class Llama(nn.Module):
    def __init__(self, config):
        super().__init__()
        width = config["hidden_size"]
        self.tokens = nn.Embedding(config["vocab_size"], width)
        self.blocks = nn.ModuleList(LlamaBlock(config) for _ in range(config["num_hidden_layers"]))
        self.norm = nn.RMSNorm(width, config["rms_norm_eps"])
        dim = self.blocks[0].dim
        self.turns = config["rope_theta"] ** (-torch.arange(0, dim, 2) / dim)
        nn.init.normal_(self.tokens.weight, std=0.02)

    def forward(self, ids):
        angles = torch.outer(torch.arange(ids.shape[1]), self.turns).repeat(1, 2)
        cos, sin = angles.cos(), angles.sin()
        x = self.tokens(ids)
        for block in self.blocks:
            x = block(x, cos, sin)
        return F.linear(self.norm(x), self.tokens.weight).flatten(0, 1)


def mlp(config):
    sizes = [config["inputs"], *config["hidden"], config["outputs"]]
    layers = []
    for before, after in zip(sizes, sizes[1:]):
        layers += [nn.Linear(before, after), nn.ReLU()]
    return nn.Sequential(*layers[:-1])


def convnet(config):
    channels, height, width = config["input"]
    layers = []
    for out in config["channels"]:
        layers += [nn.Conv2d(channels, out, 3, padding=1), nn.ReLU(), nn.MaxPool2d(2)]
        channels, height, width = out, height // 2, width // 2
    inputs = channels * height * width
    layers.append(nn.Flatten())
    for hidden in config["hidden"]:
        layers += [nn.Linear(inputs, hidden), nn.ReLU()]
        inputs = hidden
    return nn.Sequential(*layers, nn.Linear(inputs, config["outputs"]))


def make(config, batch, seq):
    """The model, its inputs and its targets."""
    if config["model_type"] in ("gpt2", "llama"):
        ids = torch.randint(0, config["vocab_size"], (2, batch, seq))
        return (Gpt if config["model_type"] == "gpt2" else Llama)(config), ids[0], ids[1].flatten()
    targets = torch.randint(0, config["outputs"], (batch,))
    if config["model_type"] == "gradmill-mlp":
        return mlp(config), torch.randn(batch, config["inputs"]), targets
    return convnet(config), torch.randn(batch, *config["input"]), targets


def main():
    config, batch, seq, threads = json.loads(sys.argv[1]), *map(int, sys.argv[2:5])
    torch.set_num_threads(threads)
    torch.manual_seed(1)
    model, inputs, targets = make(config, batch, seq)
    fused = "fused" in inspect.signature(torch.optim.AdamW).parameters
    options = {"lr": 1e-4, "weight_decay": 0.1}
    try:
        optimizer = torch.optim.AdamW(model.parameters(), fused=fused, **options)
    except (RuntimeError, TypeError):  # fused, but not for processors
        optimizer = torch.optim.AdamW(model.parameters(), foreach=True, **options)
    compiled = "compile" in sys.argv[5:]
    if compiled:
        model = torch.compile(model)
    print(f"ready PyTorch {torch.__version__}{', compiled' if compiled else ''}", flush=True)
    for line in sys.stdin:
        count, gradients, update, clipping = int(line), 0.0, 0.0, 0.0
        for _ in range(count):
            start = time.perf_counter()
            optimizer.zero_grad(set_to_none=True)
            F.cross_entropy(model(inputs), targets).backward()
            middle = time.perf_counter()
            nn.utils.clip_grad_norm_(model.parameters(), 1.0, foreach=True)
            clipped = time.perf_counter()
            optimizer.step()
            gradients += middle - start
            clipping += clipped - middle
            update += time.perf_counter() - clipped
        print(f"{gradients / count:.9f} {update / count:.9f} {clipping / count:.9f}", flush=True)


main()
