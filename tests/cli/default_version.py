"""A new job without a version gets the latest, and a run that has begun keeps its own.

default_version.py GRADMILL
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import tiny_chat as tiny
from tiny_chat import said

STORED = Path(__file__).resolve().parents[1] / "stored"
LATEST = 4
REPLAY = ("--base", "base", "--data", "data.jsonl", "--replay", "all")
GENERATE = ("generate", "base", "--prompts", "prompts.jsonl", "--tokens", "4")


def run(*words, code=0):
    done = subprocess.run([sys.argv[1], *words], capture_output=True, text=True, check=False)
    assert done.returncode == code, (words, done.stderr)
    return done.stdout


def train(*words):
    return json.loads(run("train", "job.json", *words, "--json").splitlines()[-1])


def stop(*words):
    run("train", "job.json", *words, "--for", "1ms", code=75)


def weights(folder):
    return Path(folder, "adapter_model.safetensors").read_bytes()


def recorded_version(folder):
    record = tiny.read(f"{folder}/provenance.json")
    return record["predicate"]["buildDefinition"]["externalParameters"]["job"].get("version")


def test_long_answers_are_kept_whole():
    tiny.model("base", max_position_embeddings=4096)
    stories = [" ".join(map(str, range(n, n + 200))) for n in range(20)]
    chats = [{"messages": [said("user", "A story?"), said("assistant", text)]} for text in stories]
    tiny.job(chats, version=None, train=None)
    assert '"end_mark_cut":20' in run("train", "job.json", "--dry-run", "--json", "--set=version=1")
    assert '"end_mark_cut":0' in run("train", "job.json", "--dry-run", "--json")


def test_a_new_run_is_of_the_latest_version_and_says_so():
    train("--out", "named", "--set", f"version={LATEST}")
    assert weights("named") != weights("finished")
    stop("--out", "new")
    assert tiny.read("new/state/run.json")["job"]["version"] == LATEST
    train("--out", "new", "--resume")
    assert weights("new") == weights("named") and recorded_version("new") == LATEST
    assert f'"version": {LATEST}' in Path("new/README.md").read_text(encoding="utf-8")
    train("--out", "new", "--for", "1h")
    run("verify", "new", *REPLAY)


def test_a_new_run_takes_nothing_from_the_run_that_it_replaces_or_starts_from():
    train("--out", "next", "--set", 'adapter={"from": "finished"}')
    assert recorded_version("next") == LATEST
    for folder in ("finished", "stopped"):
        train("--out", folder, "--overwrite")
        assert recorded_version(folder) == LATEST


def test_a_run_keeps_a_version_that_was_set():
    stop("--out", "set", "--set", "version=1")
    train("--out", "set", "--resume")
    assert weights("set") == weights("finished")


def test_a_stored_run_resumes_as_version_1():
    planned = train("--out", "stopped", "--resume", "--dry-run")["flops"]
    assert planned == train("--out", "stopped", "--for", "1h", "--dry-run")["flops"]
    assert planned == train("--dry-run", "--set=version=1")["flops"] != train("--dry-run")["flops"]
    train("--out", "stopped", "--resume")
    assert weights("stopped") == weights("finished") and recorded_version("stopped") == 1
    run("verify", "stopped", *REPLAY)


def test_a_stored_result_replays_and_ends_a_requeued_command():
    assert recorded_version("finished") is None
    run("verify", "finished", *REPLAY)
    for folder in ("finished", "stopped"):
        train("--out", folder, "--for", "1h")
    assert weights("stopped") == weights("finished")


def test_all_jobs_of_a_sweep_have_the_version_of_its_first():
    stop("--out", "new", "--sweep", "train.seed=2,1")
    for folder, version in (("new", LATEST), ("sweep", 1)):
        train("--out", folder, "--sweep", "train.seed=2,1,3")
        assert tiny.read(f"{folder}/sweep.json")["default_job_version"] == version
        assert [recorded_version(f"{folder}/seed-{n}") for n in (1, 2, 3)] == [version] * 3
    assert weights("sweep/seed-1") == weights("finished")


def test_answers_go_on_by_the_rules_that_they_began_with():
    run(*GENERATE, "--out", "new.jsonl")
    run(*GENERATE, "--out", "set.jsonl", "--job-version", "1")
    first = {}
    for name in ("answers", "new", "set"):
        file = Path(f"{name}.jsonl")
        whole = file.read_bytes()
        file.write_bytes(whole.splitlines(keepends=True)[0])
        first[name] = tiny.read(file)
        run(*GENERATE, "--out", file, "--resume")
        assert file.read_bytes() == whole
    assert first["set"] == first["answers"] | {"job_version": 1}
    assert first["new"]["job_version"] == LATEST
    assert first["new"]["prompt_tokens"] != first["set"]["prompt_tokens"]


def main():
    home = Path.cwd()
    for name, test in list(globals().items()):
        if name.startswith("test_"):
            (home / name).mkdir()
            os.chdir(home / name)
            archive = STORED / "unversioned1.txz"
            subprocess.run(["tar", "--no-same-owner", "-xJf", archive], check=True)
            test()
            print("ok:", name)


main()
