#!/usr/bin/env python3
"""The bytes that the workers of a DiLoCo job send and receive in each round, counted on their sockets.

    bench/diloco/wire.py [--job FILE | --replicas 2] [--audits] [--bound 4.6] [--program build/src/cli/gradmill]

Every worker reaches the broker through a relay of its own, which counts the TCP payload of all connections: messages,
heartbeats, encryption and framing included. There is a worker for each replica, and a newcomer takes the place of the
first one after round 2. A round ends when the trusted worker begins to fetch the updates for its outer step. Traffic is
encrypted, so audit answers cannot be told from the rest: the broker asks for none, unless --audits is given.
Without --job, a GPT of 0.8 million parameters is trained whole. --bound fails if a worker needs more bits per trained
parameter in either direction, except for the downloads of its first round.
"""
import argparse
import collections
import itertools
import json
import math
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
import typing

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "bench/market"))
from market import Market, free_port

UNITS = {"B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
RUN = re.compile(r"(ran|replayed) (\d+) .*round (\d+).* in ([\d.]+) s; (\d+) audits?, ([\d.]+) (\w+) of evidence")
MODEL = {"model_type": "gpt2", "vocab_size": 256, "n_positions": 32, "n_embd": 128, "n_layer": 4, "n_head": 4,
         "activation_function": "gelu_new"}


def default_job(replicas: int) -> dict[str, object]:
    return {"version": 1, "name": "wire", "model": {"config": "config.json", "init_seed": 1},
            "data": {"kind": "bytes", "path": "/usr/share/common-licenses/GPL-3", "validation": 0},
            "train": {"steps": 180, "batch": replicas, "seq": 32, "shards": replicas, "dropout": 0,
                      "optimizer": {"name": "adamw", "lr": 1e-3},
                      "diloco": {"replicas": replicas, "inner_steps": 30}},
            "verify": {"replay": 0, "replicate": 0}}


class Chunk(typing.NamedTuple):
    at_s: float
    up: bool
    blobs: bool
    size_bytes: int


class Run(typing.NamedTuple):
    """One run or replay of a DiLoCo replica's round, parsed from the worker's log."""
    at_s: float
    replay: bool
    steps: int
    round: int
    took_s: float
    audits: int
    evidence_bytes: float


class Worker:
    """A worker process, and the TCP relay that counts its traffic with the broker."""

    def __init__(self, market: Market, name: str, *options: str) -> None:
        self.name = name
        self.chunks: list[Chunk] = []
        self.runs: list[Run] = []
        port = free_port()
        self.spawn(self.serve, socket.create_server(("127.0.0.1", port)), market.port)
        if not (market.folder / f"{name}.key").exists():
            command(market, "key", "new", f"{name}.key")
        self.process = subprocess.Popen(
            [market.program, "worker", "--key", f"{name}.key", "--dir", name, "--threads", "1", "--priority", "normal",
             "--broker", f"tcp://127.0.0.1:{port}", *market.where[2:], *options],
            cwd=market.folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        market.processes.append(self.process)
        self.spawn(self.log_read)

    @staticmethod
    def spawn(work: typing.Callable[..., None], *arguments: object) -> None:
        threading.Thread(target=work, args=arguments, daemon=True).start()

    def serve(self, listener: socket.socket, port: int) -> None:
        while True:
            near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
            # The connection's first 8 bytes end in 1 if it carries blobs rather than messages.
            blobs = near.recv(8, socket.MSG_PEEK | socket.MSG_WAITALL).endswith(b"\1")
            for source, target in ((near, far), (far, near)):
                target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self.spawn(self.relay, source, target, source is near, blobs)

    def relay(self, source: socket.socket, target: socket.socket, up: bool, blobs: bool) -> None:
        try:
            while data := source.recv(1 << 18):
                self.chunks.append(Chunk(time.monotonic(), up, blobs, len(data)))
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)
        except OSError:
            target.close()

    def log_read(self) -> None:
        for line in self.process.stdout or ():
            if found := RUN.search(line):
                verb, steps, number, took, audits, size, unit = found.groups()
                self.runs.append(Run(time.monotonic(), verb != "ran", int(steps), int(number), float(took),
                                     int(audits), float(size) * UNITS[unit]))

    def moved_bytes(self, up: bool, begin_s: float, end_s: float) -> int:
        return sum(chunk.size_bytes for chunk in self.chunks if chunk.up == up and begin_s <= chunk.at_s < end_s)

    def cpu_s(self) -> float:
        fields = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def command(market: Market, *words: str) -> dict[str, typing.Any]:
    """Runs a gradmill command, and returns the merged fields of all JSON lines that it prints."""
    where = [] if words[0] == "key" else ["--key", "me.key", *market.where]
    done = subprocess.run([market.program, *words, *where, "--json"], cwd=market.folder, text=True,
                          capture_output=True, check=False)
    if done.returncode != 0:
        sys.exit(f"wire: gradmill {words[0]}: {done.stderr}")
    return {key: value for line in done.stdout.splitlines() for key, value in json.loads(line).items()}


def parameters_count(path: pathlib.Path) -> int:
    with open(path, "rb") as file:
        header = json.loads(file.read(int.from_bytes(file.read(8), "little")))
    return int(max(item["data_offsets"][1] for item in header.values() if "data_offsets" in item)) // 4


def job_run(market: Market, job: pathlib.Path, trusted: Worker) -> tuple[list[Worker], float, int]:
    """Runs the job. Returns the workers, the trusted worker's CPU seconds for each outer step, and
    the number of trained parameters.
    """
    replicas = json.loads(job.read_text())["train"]["diloco"]["replicas"]
    workers = [Worker(market, f"worker-{i + 1}") for i in range(replicas)]
    name = command(market, "submit", str(job))["job"]
    first = None
    while (status := command(market, "status", name))["state"] == "running":
        if first is None and status["step"] >= 1:
            first = status["step"], trusted.cpu_s()
        if len(workers) == replicas and status["step"] >= 2:
            workers[0].process.terminate()
            workers.append(Worker(market, "newcomer"))
        time.sleep(0.2)
    if status["state"] != "done" or first is None:
        sys.exit(f"wire: the job is {status['state']}, and nothing was measured: {status['text']}")
    outer_s = (trusted.cpu_s() - first[1]) / (status["steps"] - first[0])
    command(market, "fetch", name, "--out", "out")
    return workers, outer_s, parameters_count(next(market.folder.glob("out/*model.safetensors")))


def round_ends(trusted: Worker, workers: list[Worker]) -> list[float]:
    delivered = collections.defaultdict(list)
    for worker in workers:
        for run in worker.runs:
            delivered[run.round].append(run.at_s)
    return [next(chunk.at_s for chunk in trusted.chunks if chunk.blobs and chunk.at_s > min(delivered[number]))
            for number in sorted(delivered)]


def rounds_print(workers: list[Worker], ends: list[float], parameters: int) -> list[float]:
    """Prints each round's traffic, and returns the bits per parameter that --bound is checked
    against.
    """
    steps = max(run.steps for worker in workers for run in worker.runs)
    # When two workers run the same replica, the slower one's upload may fall into the next round.
    # Uploads are therefore bounded per worker, not per round.
    bounded = [8 * worker.moved_bytes(True, 0, math.inf) / parameters / count for worker in workers
               if (count := sum(run.steps == steps and not run.replay for run in worker.runs))]
    print("| round | worker | replicas | down, bytes | bits | up, bytes | bits a replica | audits | evidence, bytes |\n"
          "|---|---|---|---|---|---|---|---|---|")
    for number, (begin_s, end_s) in enumerate(zip([0.0, *ends], ends), 1):
        for worker in workers:
            runs = [run for run in worker.runs if begin_s <= run.at_s < end_s and run.steps == steps]
            if not runs:
                continue
            down, up = worker.moved_bytes(False, begin_s, end_s), worker.moved_bytes(True, begin_s, end_s)
            bits = [8 * down / parameters, 8 * up / parameters / len(runs)]
            before = [run.round for run in worker.runs if run.at_s < begin_s and run.round < number]
            # A worker that skipped rounds must also download their updates, so divide by the rounds
            # passed.
            bounded += [bits[0] / (number - max(before))] if before else []
            print(f"| {number} | {worker.name} | {len(runs)} | {down:,} | {bits[0]:.3f} | {up:,} | {bits[1]:.3f} | "
                  f"{sum(run.audits for run in runs)} | {sum(run.evidence_bytes for run in runs):,.0f} |")
    return bounded


def times_print(trusted: Worker, workers: list[Worker], ends: list[float]) -> None:
    for number, (end_s, next_s) in enumerate(itertools.pairwise(ends), 1):
        moved = [chunk.at_s for chunk in trusted.chunks if chunk.blobs and end_s <= chunk.at_s < next_s]
        runs = [run for worker in workers for run in worker.runs if not run.replay]
        done_s = max(run.at_s for run in runs if run.at_s < end_s)
        leased_s = min(run.at_s - run.took_s for run in runs if run.round == number + 1)
        print(f"after round {number}: {leased_s - done_s:.2f} s from the last replica's end to the next lease, "
              f"{max(moved) - end_s:.2f} s of it the outer step; the trusted worker moved "
              f"{trusted.moved_bytes(False, end_s, next_s):,} bytes down and "
              f"{trusted.moved_bytes(True, end_s, next_s):,} up")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--job", type=pathlib.Path, help="a DiLoCo job of five rounds or more, without validation")
    parser.add_argument("--replicas", type=int, default=2)
    parser.add_argument("--audits", action="store_true", help="audit as a broker does by default")
    parser.add_argument("--bound", type=float)
    parser.add_argument("--program", type=pathlib.Path, default=ROOT / "build/src/cli/gradmill")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="gradmill-bench-") as name:
        folder = pathlib.Path(name)
        (folder / "config.json").write_text(json.dumps(MODEL))
        (folder / "job.json").write_text(json.dumps(default_job(args.replicas)))
        market = Market(args.program.resolve(), folder, ["house"],
                        [*([] if args.audits else ["--audit-samples", "0"])])
        try:
            trusted = Worker(market, "house", "--no-segments")
            workers, outer_s, parameters = job_run(market, (args.job or folder / "job.json").resolve(), trusted)
        finally:
            market.close()
    ends = round_ends(trusted, workers)
    print(f"{parameters:,} trained parameters; an outer step takes {outer_s:.3f} s of CPU, "
          f"{outer_s / parameters * 1e9:.0f} ns a parameter\n")
    bounded = rounds_print(workers, ends, parameters)
    print()
    times_print(trusted, workers, ends)
    if args.bound is not None and len({run.round for run in workers[-1].runs}) < 2:
        sys.exit("wire: the newcomer took part in less than two rounds")
    if args.bound is not None and max(bounded) > args.bound:
        sys.exit(f"wire: {max(bounded):.3f} bits per parameter are more than {args.bound}")


if __name__ == "__main__":
    main()
