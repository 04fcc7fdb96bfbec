"""Gradmill's side of bench/all/run. Each function takes the interface first: "command" or "python".

A command's time is that of its whole process, and a call's leaves out Python's imports, as the
peers' times do.
"""

import contextlib
import json
import os
import subprocess
import threading
import time
from typing import Any

import gradmill
from cases import Figures

PROGRAM = os.environ["GM_BENCH_PROGRAM"]


def command_of(verb: str, *operands: str, **options: Any) -> list[str]:
    words = [PROGRAM, verb, *operands, "--device=cpu"]
    for name, value in options.items():
        words.append("--" + name.replace("_", "-") + ("" if value is True else f"={value}"))
    return words


def command_run(verb: str, *operands: str, **options: Any) -> Any:
    lines = subprocess.check_output(command_of(verb, *operands, json=True, **options)).splitlines()
    return json.loads(lines[-1])


def train(interface: str, job: str, out: str) -> Figures:
    start = time.monotonic()
    if interface == "command":
        result = command_run("train", job, out=out)
    else:
        result = gradmill.train(job, out=out, device="cpu", progress=False).result
    return Figures(time.monotonic() - start, [result["loss_first"], result["loss_last"]])


def step(interface: str, job: str, out: str, steps: int, settings: dict[str, Any]) -> Figures:
    """Returns the mean time of the steps that follow the first, from the arrival of their events.

    A run hashes twenty of its states, however short it is. So this one is long, and stops early.
    """
    settings = {**settings, "train.steps": 1000, "train.shards": 1}
    events: list[tuple[float, float]] = []
    enough = threading.Event()

    def listen(event: Any) -> None:
        if event["event"] == "step":
            events.append((time.monotonic(), event["loss"]))
        if len(events) > steps:
            enough.set()

    if interface == "command":
        command = command_of("train", job, out=out, json=True)
        command += [f"--set={name}={json.dumps(value)}" for name, value in settings.items()]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as child:
            while child.stdout is not None and not enough.is_set():
                listen(json.loads(child.stdout.readline()))
            child.kill()
    else:
        watch = {"on_event": listen, "cancel": enough, "progress": False}
        with contextlib.suppress(gradmill.CancelledError):
            gradmill.train(job, out=out, set=settings, device="cpu", **watch)
    return Figures((events[steps][0] - events[0][0]) / steps, [events[0][1]])


def plan(interface: str, job: str) -> Figures:
    start = time.monotonic()
    if interface == "command":
        command_run("train", job, dry_run=True)
    else:
        gradmill.dry_run(job, device="cpu")
    return Figures(time.monotonic() - start)


def evaluate(interface: str, model: str, data: str, options: dict[str, Any]) -> Figures:
    start = time.monotonic()
    if interface == "command":
        result = command_run("eval", model, data, **options)
    else:
        result = gradmill.evaluate(model, data, device="cpu", progress=False, **options)
    return Figures(time.monotonic() - start, [result["metrics"]["loss"]["result"]])


def merge(interface: str, adapter: str, out: str) -> Figures:
    start = time.monotonic()
    if interface == "command":
        subprocess.check_output([PROGRAM, "merge", adapter, f"--out={out}"])
    else:
        gradmill.merge(adapter, out=out)
    return Figures(time.monotonic() - start)


def replay(interface: str, result: str, base: str, data: str) -> Figures:
    start = time.monotonic()
    if interface == "command":
        command_run("verify", result, base=base, data=data, replay="all")
    else:
        gradmill.verify(result, base=base, data=data, replay="all", device="cpu", progress=False)
    return Figures(time.monotonic() - start)


def answer(interface: str, model: str, prompts: str, tokens: int, count: int) -> Figures:
    """The time is scaled to `count` tokens, since some answers may end early."""
    start = time.monotonic()
    options: dict[str, Any] = {"tokens": tokens, "temperature": 0}
    if interface == "command":
        options |= {"prompts": prompts, "out": "answers.jsonl", "overwrite": True}
        made = command_run("generate", model, **options)["tokens"]
    else:
        answers = gradmill.generate(model, prompts, device="cpu", progress=False, **options)
        made = sum(len(each["tokens"]) for each in answers)
    return Figures((time.monotonic() - start) * count / made)


def generate(interface: str, model: str, prompt: str, tokens: int) -> Figures:
    """A token's time is taken from the arrival of the text."""
    start, times = time.monotonic(), []
    options: dict[str, Any] = {"tokens": tokens, "temperature": 0}
    if interface == "command":
        command = command_of("generate", model, prompt=prompt, **options)
        with subprocess.Popen(command, stdout=subprocess.PIPE, bufsize=0) as child:
            assert child.stdout is not None
            size = 0
            while piece := child.stdout.read(1 << 16):
                size += len(piece)
                times += (
                    [time.monotonic()] if size > len(prompt.encode()) and piece != b"\n" else []
                )
        if child.returncode != 0:
            raise subprocess.CalledProcessError(child.returncode, command)
    else:
        with gradmill.Model(model, device="cpu") as opened:
            opened.generate(prompt, on_text=lambda _: times.append(time.monotonic()), **options)
    seconds = time.monotonic() - start
    return Figures(seconds, token_s=(times[-1] - times[0]) / max(len(times) - 1, 1))
