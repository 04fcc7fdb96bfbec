"""Tests every long-running command against every kind of temporary failure ("trouble").

Each row of TABLE has its own broker and workers, and the rows run in parallel. All commands of a
row are under way when the failure begins, and those that transfer something have moved 3/4 of it.
Each must print the message in its cell, succeed without help, and not restart its transfer.
"""

import concurrent.futures
import filecmp
import json
import pathlib
import random
import shutil
import sys
import time

from troubles_market import Link, Market, until

PROGRAM, ROOT, PORT, DATABASE, WRONG_CLOCK, *CHOSEN = sys.argv[1:]
ROOT, TESTS = pathlib.Path(ROOT), pathlib.Path(__file__).resolve().parents[1]
DATA_BYTES, MODEL_BYTES = 20 << 20, 48 << 20
OUTAGE_S = 45  # The outage is longer than a request's timeout, which these commands must survive.

SUBMITS = {"submit": [], "submit --wait": ["--wait"], "submit --out": ["--out", "trained"]}
UPLOADS = [*SUBMITS, "submit --state"]
WAITS = ["status --wait", "python wait", "fed submit"]
CLIENTS = [*UPLOADS, *WAITS, "fetch", "worker"]
SIZES = {**dict.fromkeys([*UPLOADS, "worker"], DATA_BYTES), "fetch": MODEL_BYTES}

# For each failure, the message that each command must print. An empty text means that the command
# need not wait, and a command that is left out never meets that failure. "broker away" is a restart
# of the broker.
TABLE = {
    "broker away": dict.fromkeys(CLIENTS, "cannot connect|no answer"),
    "failover": {**dict.fromkeys(CLIENTS, ""), "standby": "takes over"},
    "Hub away": dict.fromkeys([*SUBMITS, "broker", "worker"], "for the Hub .the connection failed"),
    "Hub limiting": dict.fromkeys([*SUBMITS, "broker", "worker"], "waits 5 s for the Hub .HTTP 429"),
    "broker disk full": {
        **dict.fromkeys(CLIENTS, ""),
        **dict.fromkeys([*UPLOADS, "broker", "status --wait", "python wait"], "space|is full"),
    },
    "own disk full": dict.fromkeys(["fetch", "worker"], "No space|no room"),
    "own disk small": {"worker": "no room for another"},
    "broker clock wrong": {**dict.fromkeys(CLIENTS, ""), "broker": "clock"},
    "own clock wrong": {**dict.fromkeys(CLIENTS, ""), "worker": "clock is .* ahead"},
    "own restart": {**dict.fromkeys(CLIENTS, ""), "fetch": "continues an interrupted download"},
}

PYTHON_WAIT = """
import gradmill
job = gradmill.Broker().job("awaited")
assert job.wait(on_event=lambda event: print(event.get("text", ""), flush=True))["state"] == "done"
"""


def market_make(name, number):
    return Market(PROGRAM, ROOT / name.replace(" ", "-"), f"127.0.{number}.1", int(PORT))


def job_write(name, **fields):
    job = {**json.loads((ROOT / "job.json").read_text()), "name": name.split("--")[-1], **fields}
    job["train"]["optimizer"] = {"name": "sgd", "lr": 0.01}
    (ROOT / f"{name}.json").write_text(json.dumps(job))


def files_make():
    """Makes what all rows share: jobs with large datasets, a saved job, a large model and a base."""
    for seed, name in enumerate([*UPLOADS, "awaited"]):
        (ROOT / f"{seed}.txt").write_text(random.Random(seed).randbytes(DATA_BYTES // 2).hex())
        job_write(name, data={"kind": "bytes", "path": f"{seed}.txt", "validation": 0})
    config = json.loads((ROOT / "config.json").read_text())
    (ROOT / "wide.json").write_text(json.dumps({**config, "n_embd": 256, "n_layer": 16}))
    job_write("large", model={"config": "wide.json"})
    with market_make("shared", 100) as market:
        for key in ("worker", "other", "absent"):
            market.run("key", "new", ROOT / f"{key}.key")
        market.run("train", "../job.json", "--out", "base")
        market.broker("broker", market.host).says("ready")
        market.worker("house", "--no-segments")
        for name in ("large", "submit --state"):
            job_begin(market, name, "absent")
        market.run("fetch", "large", "--step", "0", "--out", "large")
        market.run("fetch", "state", "--state", "--out", "saved")


def job_begin(market, name, worker):
    job = market.run("submit", f"../{name}.json", "--workers", f"../{worker}.key.pub")["job"]
    until(lambda: "go on from step 0" in market.run("status", job)["text"], f"{name} to begin")


def commands_start(market, names):
    """Starts the commands so that no job can end yet: the worker of the job "awaited" is held up,
    and the other jobs' worker starts later.
    """
    other = ["--workers", "../other.key.pub"]
    fed = [TESTS / "stored/rollouts1/job.json", "--set", "objective.record=rollouts.jsonl"]
    fed += ["--set", "verify.replicate=0.01"]  # like the other jobs, since it has one worker
    commands = {
        **{name: ["submit", f"../{name}.json", *more, *other] for name, more in SUBMITS.items()},
        "submit --state": ["submit", "--state", "saved", *other],
        "fed submit": ["submit", *fed, "--out", "fed", *other],
        "status --wait": ["status", "awaited", "--wait"],
        "python wait": ["-c", PYTHON_WAIT],
        "fetch": ["fetch", "large", "--step", "0", "--out", "fetch"],
    }
    shutil.copytree(ROOT / "shared/saved", market.dir / "saved")
    for name in names:
        hold = 0.75 * SIZES.get(name, float("inf"))
        if name == "worker":
            market.worker(name, "--max-traffic", "10GB", hold=hold)
        else:
            program = sys.executable if name == "python wait" else None
            market.start(name, *commands[name], program=program, hold=hold)
    for name in names:
        link = market.links[name]
        if name in SIZES:
            until(lambda link=link: link.bytes >= link.hold, f"the transfer of {name}")
        else:
            market.processes[name].says("in segments|as long as it is fed")


def trouble_strike(market, trouble, names):
    """Causes the failure, and returns a function that ends it."""
    broker = market.processes["broker"]
    if trouble == "broker away":
        broker.kill()
        return lambda: (time.sleep(OUTAGE_S), broker.start())
    if trouble.endswith("disk full"):
        disks = names if trouble.startswith("own") else ["broker"]
        for name in disks:
            market.disk_resize(name, full=True)
        return lambda: [market.disk_resize(name, full=False) for name in disks]
    if trouble.endswith("clock wrong"):
        (market.dir / trouble).touch()
        return (market.dir / trouble).unlink
    if trouble == "failover":
        broker.kill()
    for name in names if trouble == "own restart" else []:
        market.processes[name].kill()
        market.processes[name].start()
    return lambda: None


def brokers_start(market, trouble):
    """Starts the row's brokers. Returns the relay to the standby, whose address clients learn from
    the first broker.
    """
    standby = Link(market.host + "0", market.port)
    shared = ["--standby", "--store", DATABASE, "--others"]
    options = [*shared, standby.address] if trouble == "failover" else []
    market.broker("broker", market.host, *options, GM_WRONG_CLOCK="broker clock wrong").says("ready")
    if trouble == "failover":
        first = market.env["GRADMILL_BROKER"]
        market.broker("standby", market.host + "0", *shared, first).says("standby: ")
    return standby


def transfers_check(market, trouble, cells):
    names = [name for name in cells if name in CLIENTS]
    if "clock" in trouble:
        market.env.update(LD_PRELOAD=WRONG_CLOCK, GM_WRONG_CLOCK="own clock wrong")
    for name in ("broker", "worker", "fetch") if "disk" in trouble else ():
        market.disk(name)
    standby = brokers_start(market, trouble)
    market.worker("house", "--no-segments")
    job_begin(market, "large", "absent")
    job_begin(market, "awaited", "worker")
    commands_start(market, names)

    trouble_end = trouble_strike(market, trouble, names)
    for name in names:
        market.links[name].open.set()
    for name, words in cells.items():
        market.processes[name].says(words)
    trouble_end()

    market.run("status", "awaited", "--wait")
    for name in {"submit", "submit --state", "fetch"} & set(names):
        market.processes[name].succeeds()
    assert standby.bytes < 0.7 * sum(SIZES.values()), f"the standby has moved {standby.bytes} bytes"
    market.worker("other", GRADMILL_BROKER=f"{market.env['GRADMILL_BROKER']},{standby.address}")
    for name in names:
        if name != "worker":
            market.processes[name].succeeds()
        moved = market.links[name].bytes
        assert name not in SIZES or moved < 1.6 * SIZES[name], f"{name} has moved {moved} bytes"
    weights = "model.safetensors"
    assert filecmp.cmp(ROOT / "shared/large" / weights, market.dir / "fetch" / weights, False)
    worker_restart(market)


def worker_restart(market):
    """Checks that the failure left nothing in the worker's folder to mislead its next run."""
    worker = market.processes["worker"]
    worker.child.terminate()
    worker.succeeds()
    worker.start()
    market.run("submit", "../job.json", "--workers", "../worker.key.pub", "--wait")
    reset_s = market.run("top", "--dir", "worker")["traffic"]["reset"]
    assert reset_s < time.time() + 32 * 86400, "the monthly cap follows a wrong clock"


def hub_check(market, trouble, cells):
    """Tests outages of the Hugging Face Hub. The buyer's fake Hub works, while the broker's and the
    worker's fail the first requests for each model.
    """
    org, hubs = "away" if trouble == "Hub away" else "paused", {}
    for owner in ("buyer", "broker", "worker"):
        for number in range(len(SUBMITS)):
            repository = f"{owner}-hub/{'good' if owner == 'buyer' else org}/m{number}"
            shutil.copytree(ROOT / "shared/base", market.dir / repository)
        server = [TESTS / "cli/hub_server.py", f"{owner}-hub"]
        hub = market.start(f"{owner}-hub", *server, program=sys.executable)
        hub.says("\n")
        hubs[owner] = f"http://127.0.0.1:{hub.log.read_text().split()[0]}"
    market.env["HF_ENDPOINT"] = hubs["buyer"]
    market.broker("broker", market.host, "--hub", hubs["broker"]).says("ready")
    market.worker("house", "--no-segments")
    worker = market.worker("worker", "--hub", hubs["worker"])
    for number, (name, more) in enumerate(SUBMITS.items()):
        market.run("pull", f"good/m{number}")
        cache = market.dir / "hf/hub"
        (cache / f"models--good--m{number}").rename(cache / f"models--{org}--m{number}")
        job_write(f"{org}{number}", model={"base": f"{org}/m{number}"}, adapter={"rank": 1})
        submit = market.start(name, "submit", f"../{org}{number}.json", *more)
        submit.succeeds()
        submit.says("from the Hub, so its .* are not uploaded")
    for name, words in cells.items():
        market.processes[name].says(words)
    assert "comes from the broker" not in worker.log.read_text()


def small_disk_check(market, trouble, cells):
    """Checks that a worker does not begin a download that would only fill its owner's disk."""
    brokers_start(market, trouble)
    market.worker("house", "--no-segments")
    market.disk("worker", 2 * DATA_BYTES)
    worker = market.worker("worker")
    worker.says("slot 0")
    (market.dir / "worker/film").write_bytes(bytes(3 * DATA_BYTES // 2))
    job_begin(market, "awaited", "worker")
    worker.says(cells["worker"])
    assert market.links["worker"].bytes < DATA_BYTES // 8
    (market.dir / "worker/film").unlink()
    market.run("status", "awaited", "--wait")


def row_check(number, trouble):
    with market_make(trouble, number) as market:
        special = hub_check if "Hub" in trouble else small_disk_check if "small" in trouble else None
        (special or transfers_check)(market, trouble, TABLE[trouble])


def main():
    files_make()
    with concurrent.futures.ThreadPoolExecutor(5) as pool:
        rows = {name: pool.submit(row_check, n, name) for n, name in enumerate(CHOSEN or TABLE, 1)}
        for trouble, row in rows.items():
            print(f"{trouble}: {row.exception()!r}" if row.exception() else f"ok: {trouble}")
    sys.exit(any(row.exception() for row in rows.values()))


if __name__ == "__main__":
    main()
