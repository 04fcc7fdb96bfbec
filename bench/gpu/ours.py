"""Makes one measurement of Gradmill for bench/gpu/run, in the current folder."""

import array
import itertools
import json
import os
import random
import subprocess
import sys
import time
from argparse import Namespace
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import subject

Json = dict[str, Any]
STEPS = subject.WARM_STEPS + subject.TIMED_STEPS
ANSWER_TOKENS, PROMPT_TOKENS = 256, 64
GPT2 = {"model_type": "gpt2", "vocab_size": 50257, "n_positions": 1024, "n_embd": 768}
GPT2 |= {"n_layer": 12, "n_head": 12, "activation_function": "gelu_new"}


def events_read(args: Namespace, *words: object) -> Iterator[tuple[float, Json]]:
    """Runs the program, and yields each of its JSON lines with the time at which it came."""
    command = [args.program, *map(str, words), "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as child:
        for line in child.stdout or []:
            print(f"{time.perf_counter():.3f}", line, end="")
            yield time.perf_counter(), json.loads(line)
    if child.returncode != 0:
        sys.exit(f"gradmill {words[0]} has ended with {child.returncode}")


def result_read(args: Namespace, *words: object) -> Json:
    return list(events_read(args, *words))[-1][1]


def device_read(args: Namespace) -> Json:
    devices = result_read(args, "devices")["devices"]
    return dict(next(each for each in devices if args.device in (each["device"], each["backend"])))


def profile_choose(args: Namespace) -> str:
    return str(device_read(args).get("native") or "int8/2")


def job_write(args: Namespace, steps: int) -> str:
    """Writes a job on full rows of random tokens."""
    job: Json = {"version": 4, "name": "timed", "profile": profile_choose(args)}
    job["train"] = {"steps": steps, "batch": args.batch, "seq": args.seq, "shards": 1}
    if args.name == "gpt2":
        small = {"n_embd": 64, "n_layer": 1, "n_head": 2, "vocab_size": 320} if args.small else {}
        Path("config.json").write_text(json.dumps(GPT2 | small))
        job["model"] = {"config": "config.json"}
        job["train"] |= {"optimizer": {"lr": 1e-4}, "dropout": 0, "clip_norm": 1}
    else:
        job["model"] = {"base": str(subject.model_find(args))}
        job["model"] |= {"quantize": "nf4"} if args.nf4 else {}
    job |= {} if args.whole else {"adapter": {"rank": subject.RANK}}
    job["data"] = {"kind": "tokens", "path": "tokens.bin", "validation": 0}
    count = args.batch * args.seq * (steps + 1)
    tokens = random.Random(1).choices(range(256 if args.small else 50000), k=count)
    Path("tokens.bin").write_bytes(array.array("H", tokens).tobytes())
    Path("job.json").write_text(json.dumps(job))
    return "job.json"


def steps_time(args: Namespace, job: object, *more: str) -> list[float]:
    words = ("train", job, "--device", args.device, "--out", "out", "--keep-checkpoints=0", *more)
    times = [at for at, event in events_read(args, *words) if event.get("event") == "step"]
    return [b - a for a, b in itertools.pairwise(times[subject.WARM_STEPS - 1 :])]


def about(args: Namespace) -> None:
    device = device_read(args)
    version = subprocess.run([args.program, "--version"], capture_output=True, text=True, check=True)
    words = [device["name"], f"driver {device['driver']}", *(version.stdout + version.stderr).splitlines()]
    words += [profile_choose(args), time.strftime("%Y-%m-%d"), *["tiny sizes"] * args.small]
    print(json.dumps({"text": ", ".join(words)}))


def steps(args: Namespace) -> None:
    subject.rate_print(args.batch * args.seq, "tokens", steps_time(args, job_write(args, STEPS)))


def kernels(args: Namespace) -> None:
    words = ["train", job_write(args, 3), "--device", args.device, "--out", "out", "--profile"]
    done = subprocess.run([args.program, *words], capture_output=True, text=True, check=False)
    print(done.stdout, done.stderr)
    table = done.stderr[done.stderr.rindex("   ms/step") :]
    print(json.dumps({"text": table.rstrip()}))
    sys.exit(done.returncode)


def epoch(args: Namespace) -> None:
    model, records, profile = subject.model_find(args), subject.records_find(args), profile_choose(args)
    fields = ("train.epochs=1", "model.quantize=nf4", "data.validation=0", f"profile={profile}")
    start = time.perf_counter()
    result_read(args, "init", model, records, "--device", args.device, *(f"--set={f}" for f in fields))
    result_read(args, "train", "job.json", "--device", args.device, "--out", "out")
    count = len(records.read_bytes().splitlines())
    subject.rate_print(count, "records", [time.perf_counter() - start])


def worker(args: Namespace) -> None:
    """Times a vouched worker, which is audited like a stranger, but shares its card with no twin."""
    sys.path.append(str(subject.ROOT / "bench/market"))
    from market import Market

    job = job_write(args, 8 * STEPS)
    market = Market(args.program, Path.cwd(), ["house"], ["--segments", "always", "--heartbeat", "200ms"])
    try:
        house = ("--key=house.key", "--dir=house", "--threads=2", "--no-segments")
        market.start("worker", *house, *market.where)
        result_read(args, "key", "new", "card.key")
        vouch = ("add", "card.key.pub", "--vouch", "--key", "broker.key")
        result_read(args, "members", *vouch, *market.where)
        market.start("worker", "--key=card.key", "--dir=card", "--device", args.device, *market.where)
        seen: dict[int, float] = {}
        for at, event in events_read(args, "submit", job, "--wait", "--key=me.key", *market.where):
            seen.setdefault(event.get("step", 0), at)
    finally:
        market.close()
        print(Path("log").read_text())
    # The first report after step 0 leaves the loading out. A tiny job has ended by then.
    first, last = sorted(seen)[0 if args.small else 1], max(seen)
    subject.rate_print(args.batch * args.seq * (last - first), "tokens", [seen[last] - seen[first]])


def exported(args: Namespace) -> None:
    sys.path.append(str(subject.ROOT / "python"))
    for library in Path(args.program).parents[1].glob("*/libgradmill.so"):
        os.environ.setdefault("GRADMILL_LIBRARY", str(library))
    try:
        import gradmill
        import peers
        import torch
    except ImportError:
        sys.exit(subject.NOT_INSTALLED)
    model, images, labels = peers.images_make(args)
    rows = torch.utils.data.TensorDataset(images.repeat(2, 1, 1, 1), labels.repeat(2))
    job = gradmill.export(model, rows, loss=peers.image_loss, out="job", batch=2, progress=False)
    fields = (f"train.steps={STEPS}", f"train.batch={args.batch}", "train.shards=1")
    more = (f"--set={f}" for f in (*fields, "data.validation=0", f"profile={profile_choose(args)}"))
    subject.rate_print(args.batch, "images", steps_time(args, job, *more))


def decoding(args: Namespace) -> None:
    """Takes the difference of two runs, which leaves out the loading and the prompts."""
    draw, runs = random.Random(1), []
    prompts = ("".join(draw.choices("abcdefgh", k=PROMPT_TOKENS)) for _ in range(args.batch))
    Path("prompts.txt").write_text("\n".join(prompts))
    for tokens in (4, args.seq if args.small else ANSWER_TOKENS):
        words = ("--prompts=prompts.txt", f"--out={tokens}.jsonl", f"--tokens={tokens}")
        choice = ("--device", args.device, "--precision", device_read(args)["native"] or "f32")
        runs.append(result_read(args, "generate", subject.model_find(args), *words, *choice))
    short, long = runs
    subject.rate_print(long["tokens"] - short["tokens"], "tokens", [long["seconds"] - short["seconds"]])


def bandwidth(args: Namespace) -> None:
    """Calculates the rate of decoding if only reading weights and cache took time, as in a copy."""
    (device,) = result_read(args, "bench", "--quick", "--device", args.device)["devices"]
    bytes_per_s = max(each["median"] for each in device["figures"] if each["kind"] == "copy")
    model = subject.model_find(args)
    config = json.loads((model / "config.json").read_text())
    width = config["hidden_size"]
    weights = sum(file.stat().st_size for file in model.glob("*.safetensors"))
    keys = width // config["num_attention_heads"] * config["num_key_value_heads"]
    cache = 4 * keys * config["num_hidden_layers"] * (PROMPT_TOKENS + ANSWER_TOKENS // 2)
    read = weights - 2 * width * config["vocab_size"] + args.batch * cache
    subject.rate_print(args.batch, "tokens", [read / bytes_per_s])


if __name__ == "__main__":
    kinds = (about, steps, kernels, epoch, worker, exported, decoding, bandwidth)
    by_name = {kind.__name__: kind for kind in kinds}
    options = subject.options_read(by_name)
    by_name[options.kind](options)
