"""Compare DiLoCo's validation loss with that of ordinary training at equal tokens.

Each run prints its settings, the validation loss before and after training, and the seconds of
processor time that it took. bench/results/diloco.md has the method and the results.
"""

import argparse
import math
import time
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import decoder
import torch
from decoder import Losses, Weights
from torch import Tensor

BLOCK = 64  # This many values share one scale in 4-bit quantization.
# These settings pretrain the base model on which the adapters are trained.
BASE = "rate=0.008,steps=4500,seed=100"


@dataclass(frozen=True)
class Run:
    """The settings of one training run. eta and mu default to those of the DiLoCo paper."""

    task: str = "scratch"  # The other tasks are "lora" and "lora-frozen-a".
    seed: int = 1
    steps: int = 1500
    batch: int = 32
    rate: float = 0.01
    beta1: float = 0.9
    beta2: float = 0.95
    decay: float = 0.01
    muon: int = 0  # 1 trains the hidden matrices with Muon, whose momentum is beta1.
    inner_steps: int = 0  # 0 means ordinary training, which ignores the fields below.
    replicas: int = 8
    keep: int = 0  # 1 keeps AdamW's state from round to round.
    # The learning rate rises over this many steps at the start of each round.
    round_warmup: int = 1
    eta: float = 0.7
    mu: float = 0.9
    quantize: int = 1
    level: int = 0  # 1 makes all singular values of the replicas' mean update equal.
    # If this is not negative, the outer momentum starts at this value and moves linearly to mu.
    mu_first: float = -1.0


def parse(text: str) -> Run:
    fields: dict[str, Any] = {}
    for pair in text.split(","):
        name, value = pair.split("=")
        fields[name] = type(getattr(Run, name))(value)
    return Run(**fields)


def learning_rate(run: Run, step: int) -> float:
    """Linear warmup over 5 % of the steps, then a cosine to zero."""
    warmup = run.steps // 20
    if step < warmup:
        return run.rate * (step + 1) / warmup
    return run.rate * (1 + math.cos(math.pi * (step - warmup) / (run.steps - warmup))) / 2


def round_trip(run: Run, values: Tensor) -> Tensor:
    """Return what remains of the values after packing them into 4 bits and unpacking them."""
    if not run.quantize:
        return values
    blocks = values.reshape(-1, BLOCK)
    scale = blocks.abs().amax(1, keepdim=True) / 7
    return ((blocks / scale.clamp_min(1e-30)).round() * scale).view_as(values)


def hidden_matrices(flat: Tensor, like: Weights) -> list[Tensor]:
    """Return views of all matrices except the embedding and the output head."""
    views = decoder.unflatten(flat, like)
    return [v for name, v in views.items() if v.shape[-2] > 1 and name not in ("embedding", "head")]


def orthogonalize(x: Tensor) -> Tensor:
    """Muon's five Newton-Schulz iterations on a batch of matrices."""
    if x.shape[1] > x.shape[2]:
        return orthogonalize(x.mT).mT
    x = x / (x.norm(dim=(1, 2), keepdim=True) + 1e-12)
    for _ in range(5):
        gram = x @ x.mT
        x = x.baddbmm(gram.baddbmm(gram, gram, beta=-4.775, alpha=2.0315), x, beta=3.4445)
    return x


class Replicas:
    """Copies of the parameters, each of which is trained on its own share of a batch."""

    def __init__(self, run: Run, start: Weights, count: int, losses: Losses) -> None:
        self.run, self.start, self.losses = run, start, losses
        self.weights = decoder.flatten(start).repeat(count, 1).requires_grad_()
        self.optimizer = torch.optim.AdamW(
            [self.weights], betas=(run.beta1, run.beta2), weight_decay=run.decay, fused=True
        )

    def step(self, batch: Tensor, rate: float) -> None:
        shares = batch.unflatten(0, (len(self.weights), -1))
        (gradient,) = torch.autograd.grad(self.losses(self.weights, shares).sum(), self.weights)
        self.weights.grad = gradient.div_(gradient.norm(dim=1, keepdim=True).clamp_min(1))
        self.optimizer.param_groups[0]["lr"] = rate
        if self.run.muon:
            self.muon_step(gradient, rate)
        else:
            self.optimizer.step()

    def muon_step(self, gradient: Tensor, rate: float) -> None:
        """Take an AdamW step, then replace it in the hidden matrices with Muon's."""
        before = self.weights.detach() * (1 - rate * self.run.decay)
        self.optimizer.step()
        nesterov = gradient.lerp(self.optimizer.state[self.weights]["exp_avg"], self.run.beta1)
        views = (hidden_matrices(t, self.start) for t in (self.weights.detach(), before, nesterov))
        for new, old, direction in zip(*views):
            size = 0.2 * math.sqrt(max(new.shape[1:]))  # This matches the RMS of AdamW's steps.
            new.copy_(old - rate * size * orthogonalize(direction))


def train_ordinary(run: Run, start: Weights, losses: Losses, batches: Tensor) -> Tensor:
    model = Replicas(run, start, 1, losses)
    for step, batch in enumerate(batches):
        model.step(batch, learning_rate(run, step))
    return model.weights.detach()[0]


def level(matrix: Tensor) -> None:
    """Make the singular values equal, in place, and keep the Frobenius norm."""
    left, values, right = torch.linalg.svd(matrix, full_matrices=False)
    matrix.copy_(left @ right * values.square().mean().sqrt())


def train_diloco(run: Run, start: Weights, losses: Losses, batches: Tensor) -> Tensor:
    theta = decoder.flatten(start)
    replicas = Replicas(run, start, run.replicas, losses)
    master, momentum = theta.clone(), torch.zeros_like(theta)
    for first in range(0, run.steps, run.inner_steps):
        replicas.weights.detach().copy_(theta)
        if not run.keep:
            replicas.optimizer.state.clear()
        for i, batch in enumerate(batches[first : first + run.inner_steps]):
            replicas.step(batch, learning_rate(run, first + i) * min(1, (i + 1) / run.round_warmup))
        deltas = round_trip(run, theta - replicas.weights.detach())
        norms = deltas.norm(dim=1, keepdim=True)
        gradient = (deltas * (norms.quantile(0.5) / norms.clamp_min(1e-30)).clamp_max(1)).mean(0)
        if run.level:
            for matrix in hidden_matrices(gradient, start):
                level(matrix)
        mu = run.mu
        if run.mu_first >= 0:
            mu = run.mu_first + (run.mu - run.mu_first) * first / run.steps
        momentum = mu * momentum + gradient
        master -= run.eta * (gradient + mu * momentum)
        theta = theta + round_trip(run, master - theta)
    return theta


read_corpus = cache(decoder.read_corpus)


def base_model(root: Path) -> Weights:
    """Return the model that adapters start from, pretraining it on first use."""
    path = root / "base.pt"
    if not path.exists():
        torch.save(train(root, parse(BASE))[0], path)
    weights: Weights = torch.load(path)
    return weights


def train(root: Path, run: Run) -> tuple[Weights, float, float]:
    """Return the trained weights and the validation loss before and after training."""
    frozen = {} if run.task == "scratch" else base_model(root)
    torch.manual_seed(run.seed)
    if run.task == "scratch":
        trained = decoder.new_model()
    else:
        a, b = decoder.new_adapter()
        trained, frozen = {"lora": (a | b, frozen), "lora-frozen-a": (b, frozen | a)}[run.task]
    samples, held_out = read_corpus(root, "dictionary" if run.task == "scratch" else "python")
    order = torch.randperm(len(samples))[: run.steps * run.batch]
    batches = samples[order.view(run.steps, run.batch)]

    def losses(flat: Tensor, shares: Tensor) -> Tensor:
        return decoder.replica_losses(frozen | decoder.unflatten(flat, trained), shares)

    def validate(flat: Tensor) -> float:
        return float(torch.cat([losses(flat[None], s[None]) for s in held_out.split(64)]).mean())

    start = decoder.flatten(trained)
    end = (train_diloco if run.inner_steps else train_ordinary)(run, trained, losses, batches)
    return decoder.unflatten(end, trained), validate(start), validate(end)


def measure(root: Path, text: str) -> str:
    began = time.process_time()
    _, before, after = train(root, parse(text))
    return f"{text}\t{before:.4f}\t{after:.4f}\t{time.process_time() - began:.0f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("root", type=Path, help="where the Debian packages are unpacked")
    parser.add_argument("runs", nargs="+", help="fields of Run, as in rate=0.01,inner_steps=30")
    arguments = parser.parse_args()
    torch.set_num_threads(1)
    torch.set_flush_denormal(True)
    for text in arguments.runs:
        print(measure(arguments.root, text), flush=True)


if __name__ == "__main__":
    main()
