"""Tests the output of `gradmill price` for one report and for many, parsed as an operator's tools
would.
"""

import csv
import io
import itertools
import json
import math
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

GRADMILL, MADE_REPORT = sys.argv[1:]
PREFIXES = {"": 1, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12}
RATE = r"([\d.]+) (\w?)FLOP/s +proven"


def make(path, lease, profile=0, cpus=0, gpu=0, throttle=0, name="GPU"):
    words = [str(word) for word in (path, lease, profile, cpus, gpu, throttle, name)]
    done = subprocess.run([MADE_REPORT, *words], stdout=subprocess.PIPE, text=True, check=False)
    assert done.returncode in (0, 3)
    return done.stdout.strip()


def run(*words, code=0):
    done = subprocess.run([GRADMILL, *words], capture_output=True, text=True, check=False)
    assert done.returncode == code, done
    return done


def price(*words, code=0):
    return run("price", "--trust", BROKER, *words, code=code)


def csv_rows(text):
    return list(csv.DictReader(io.StringIO(text), strict=True))


def close(a, b, tolerance=1e-9):
    assert a > 0 and math.isclose(a, b, rel_tol=tolerance), (a, b)


def one_report_check(path, policy):
    """Checks that a report's prices add up in both text and JSON. Returns the JSON and the proven
    rate.
    """
    one = json.loads(price(path, *policy, "--json").stdout)
    assert " ".join(one) == (
        "key per_hour per_verified_exaflop per_tflops_hour rests_on policy devices"
    )
    rate = sum(
        d["priced_by"]["flops_per_s"] if d["priced_by"] else d["exact_flops_per_s"]
        for d in one["devices"]
        if d["priced_by"] or d["exact_flops"] == "proven"
    )
    close(one["per_tflops_hour"] * rate / 1e12, one["per_hour"])
    close(one["per_verified_exaflop"] * rate * 3600 / 1e18, one["per_hour"])
    close(sum(d["per_hour"] for d in one["devices"]), one["per_hour"])

    text = price(path, *policy).stdout
    shown = 0
    for device in text.split("\n\n")[1:-1]:
        found = re.search(RATE + ", and the price follows", device) or re.search(RATE, device)
        shown += float(found[1]) * PREFIXES[found[2]] if found else 0
    last = re.search(r"([\d.]+) credits per hour, ([\d.]+) per proven TFLOPS-hour", text)
    close(float(last[2]) * shown / 1e12, float(last[1]), 0.01)
    return one, rate


def rates_check():
    paths = []
    for profile in itertools.count():
        if not make(f"{profile}.report", 4 * profile + 10, profile):
            break
        paths.append(f"{profile}.report")
    for memory in (0, 7):
        Path("policy").write_text(json.dumps({"per_tflops_hour": 5e4, "per_gib_hour": memory}))
        policy = ("--policy", "policy")
        rows = json.loads(price(*paths, *policy, "--json").stdout)["machines"]
        cells = csv_rows(price(*paths, *policy, "--csv").stdout)
        lines = price(*paths, *policy).stdout.split("\n\n")[0].splitlines()[2:]
        assert sorted(row["report"] for row in rows) == sorted(paths)
        assert [row["rank"] for row in rows] == list(range(1, len(paths) + 1))
        assert all(a["per_hour"] >= b["per_hour"] for a, b in itertools.pairwise(rows))
        assert len(rows) == len(cells) == len(lines)
        for row, cell, line in zip(rows, cells, lines):
            one, rate = one_report_check(row["report"], policy)
            # With memory free of charge, only proven operations cost anything, so their price is
            # the policy's.
            if memory == 0:
                close(one["per_tflops_hour"], 5e4)
            for fields in (row, cell):
                close(float(fields["per_hour"]), one["per_hour"])
                close(float(fields["proven_flops_per_s"]), rate)
                close(float(fields["per_tflops_hour"]) * rate / 1e12, one["per_hour"])
                native = row["profiles"][0].startswith("tensor")
                close(float(fields["claimed_flops_per_s"]), 4e9 if native else 2e9)
            _, hour, unit, tflops, *_, name = line.split()
            assert name == row["report"] == cell["report"]
            close(float(unit) * float(tflops), float(hour), 1e-3)
            close(float(hour), one["per_hour"], 1e-5)
        priced_by = {row["profiles"][0] for row in rows}
        tensor = set(one["devices"][0]["tensor_flops_per_s"]) - {"int8/1", "int8/2"}
        assert priced_by == tensor | {"exact-f32/1"}, priced_by


def conditions_check():
    make("cpus", 0, cpus=0.43)
    make("gpu", 0, gpu=1)
    make("hot", 0, throttle=2)
    make("old", 0, cpus=-1, gpu=-1, throttle=-1)
    make("unseen", 0, gpu=-1)
    cells = csv_rows(price("quiet", "cpus", "gpu", "hot", "old", "unseen", "--csv").stdout)
    assert {c["report"]: (c["throttled"], c["disturbed"]) for c in cells} == {
        "quiet": ("no", "no"),
        "cpus": ("no", "yes"),
        "gpu": ("no", "yes"),
        "hot": ("yes", "no"),
        "old": ("", ""),
        "unseen": ("no", ""),
    }
    assert all((c["per_tflops_hour"] != "") == (c["report"] == "quiet") for c in cells)
    assert all(float(c["claimed_flops_per_s"]) == 2e9 for c in cells)
    text = price("hot", "old").stdout
    assert re.search(r" yes +no +hot\n.* unknown +unknown +old\n", text), text
    assert "cuda was throttled (too hot)" in text and "cuda has no proof" in text
    for verb in (["price"], ["bench", "--show"]):
        assert "other programs used 43 % of the CPUs" in run(*verb, "cpus").stderr
        assert "other programs used cuda during 100 %" in run(*verb, "gpu").stderr
        assert run(*verb, "quiet").stderr == run(*verb, "old").stderr == ""
    for path, shares in (("cpus", (0.43, 0)), ("gpu", (0, 1)), ("old", (None, None))):
        shown = json.loads(run("bench", "--show", path, "--json").stdout)
        assert (shown["others_cpu_share"], shown["devices"][0]["others_share"]) == shares
        assert shown["figures"] == []
    assert b"conditions: others on the CPUs, per s" in Path("cpus").read_bytes()
    assert b"conditions: others on device 0, per s" in Path("gpu").read_bytes()


def problems_check():
    whole = Path("quiet").read_bytes()
    Path("cut").write_bytes(whole[:300])
    Path("forged").write_bytes(whole[:-1] + bytes([whole[-1] ^ 1]))
    Path("empty").mkdir()
    shutil.copy("quiet", "copy")
    make("renamed", 1, name="Another GPU")
    bad = ["forged", "cut", "none", "empty", "quiet", "copy", "renamed"]
    for form in ([], ["--json"], ["--csv"]):
        done = price("quiet", *bad, "hot", *form, code=7)
        assert re.findall(r"price: (\S+) is not ranked: \w", done.stderr) == bad, done.stderr
    cells = csv_rows(done.stdout)
    assert [c["rank"] for c in cells] == ["1", "2"] + [""] * len(bad)
    assert [c["report"] for c in cells if c["problem"] and not c["per_hour"]] == bad
    assert "copy is not ranked: it repeats quiet" in price("quiet", "copy").stderr
    assert "it repeats a proof of quiet" in price("quiet", "renamed").stderr
    Path("command").write_text('{"command": ["sh", "-c", "grep -q Another && echo 2.5"]}')
    rows = json.loads(price("hot", "renamed", "--policy", "command", "--json", code=3).stdout)
    assert [(r["report"], r["per_hour"]) for r in rows["machines"]] == [
        ("renamed", 2.5),
        ("hot", None),
    ]


def names_check():
    names = {
        '=1+1,"x"': "'=1+1,\"x\"",
        " +1": " '+1",
        "-1": "'-1",
        "@a;=b": "'@a;'=b",
        "größe-1": "größe-1",
        "a\n\x1b[2J\tb": "a??[2J?b",
    }
    for number, name in enumerate(names):
        make(name, 0, cpus=number / 100, name=f"=cmd|'{number}'!A1")
    cells = csv_rows(price("--csv", "--", *names).stdout)
    assert [c["report"] for c in cells] == list(names.values())
    assert all(c["devices"].startswith("'=cmd") and None not in c for c in cells)
    done = price("--", *names, "\x1b[2Jnone", "\udcff", code=4)
    assert "\x1b" not in done.stdout + done.stderr


def fleet_check():
    Path("fleet").mkdir()
    # This is more reports than the command line accepts as separate arguments.
    for number in range(70):
        make(f"fleet/{number}", 0, name=f"GPU {number}")
    assert [c["rank"] for c in csv_rows(price("fleet", "--csv").stdout)] == [
        str(rank) for rank in range(1, 71)
    ]
    assert "name their folder" in price(*map(str, Path("fleet").iterdir()), code=2).stderr
    Path("fleet/.DS_Store").write_text("Bud1")
    Path("fleet/prices.csv").touch()
    os.mkfifo("fleet/queue")
    said = price("fleet", code=3).stderr
    assert "prices.csv is not ranked: it is not a report" in said, said
    assert "queue is not ranked: it is not a file" in said and "DS_Store" not in said, said


BROKER = make("quiet", 1)
rates_check()
conditions_check()
problems_check()
names_check()
fleet_check()
