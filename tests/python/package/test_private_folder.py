"""Tests that a result's folder has none of the data, which lies in a private folder beside it."""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tarfile
import threading

import gradmill
import pytest
from conftest import SOURCES
from test_market import working

# A byte-level tokenizer spells this with the same tokens wherever it stands.
MARKER = "QZXJQZXJ"
ROWS = [{"prompt": f"{n}{MARKER}", "completion": MARKER} for n in range(12)]


def reward(completion_ids):
    return [ids[0] / 512 for ids in completion_ids]


@pytest.fixture
def sft(job):
    return job | {"data": ROWS[:8], "validation": ROWS[8:], "save_every": 2, "eval_every": 2}


@pytest.fixture
def grpo(base):
    job = {"base": base, "adapter": {"rank": 2}, "steps": 4, "batch": 4, "lr": 0.01}
    job |= {"data": [{"prompt": row["prompt"]} for row in ROWS], "reward": reward}
    return job | {"objective": {"name": "grpo", "answers": 2, "tokens": 4}}


def stop(job, out):
    cancel = threading.Event()
    with pytest.raises(gradmill.Error, match="stopped after step"):
        gradmill.train(**job, out=out, cancel=cancel, callback=lambda m: m["step"] and cancel.set())


@pytest.fixture
def leaks(base):
    """Lists a folder's files that have the marker, as text or as tokens, or a sampled answer."""
    tokenizer = json.loads((base / "tokenizer.json").read_text())
    tokens = [tokenizer["model"]["vocab"][letter] for letter in MARKER]
    forms = [b"".join(token.to_bytes(size, "little") for token in tokens) for size in (2, 4)]
    forms += [MARKER.encode(), b'"finish_reason"']

    def search(folder):
        files = [path for path in pathlib.Path(folder).rglob("*") if path.is_file()]
        assert files
        found = (path for path in files if any(form in path.read_bytes() for form in forms))
        return sorted(str(path.relative_to(folder)) for path in found)

    return search


def test_no_kind_of_result_has_the_data(market, broker, sft, grpo, leaks):
    grid, running = {"sweep": {"seed": [1, 2]}}, []
    gradmill.train(**sft, out="tuned", callback=lambda _: running.extend(leaks("tuned/state")))
    gradmill.merge("tuned", out="merged")
    gradmill.train(**grpo, out="rewarded")
    stop(sft | {"steps": 10000}, "stopped")
    stop(grpo | {"steps": 10000}, "stopped-rewarded")
    swept = gradmill.sweep(**grpo, **grid, out="swept")
    with working(market):
        broker.train(**sft, budget=1, out="bought")
        broker.train(**grpo, budget=1, out="fed")
        broker.sweep(**grpo, **grid, budget=2, out="fed-swept")

    results = ["tuned", "merged", "rewarded", "stopped", "stopped-rewarded", "swept"]
    results += ["bought", "fed", "fed-swept"]
    assert {name: leaks(name) for name in results} == {name: [] for name in results}
    assert running, "the search misses tokens"
    records = [f"{name}/rollouts.jsonl" for name in sorted(swept.runs)]
    assert {path.name: leaks(path) for path in pathlib.Path().glob("*.private")} == {
        "tuned.private": ["data.jsonl", "validation.jsonl"],
        "stopped.private": ["data.jsonl", "validation.jsonl"],
        "rewarded.private": ["data.jsonl", "rollouts.jsonl"],
        "stopped-rewarded.private": ["data.jsonl", "rollouts.jsonl"],
        "swept.private": ["data.jsonl", *records],
        "fed.private": ["rollouts.jsonl"],
        "fed-swept.private": records,
    }
    assert {path.stat().st_mode & 0o777 for path in pathlib.Path().glob("*.private")} == {0o700}
    assert gradmill.verify("rewarded")["unchecked_files"] == []


def rename(old, new):
    for suffix in ("", ".private"):
        os.renames(old + suffix, new + suffix)


def test_both_folders_can_be_renamed(grpo, cli, caplog):
    whole = gradmill.train(**grpo, out="whole")
    stop(grpo, "out")
    os.renames("out", "a [b]/moved")
    with pytest.raises(gradmill.Error, match=r"data\.jsonl"):
        gradmill.train(out="a [b]/moved", resume=True, reward=reward)
    assert "moved.private; the two must be moved together" in caplog.text
    os.rename("out.private", "a [b]/moved.private")
    assert gradmill.train(out="a [b]/moved", resume=True, reward=reward).params == whole.params

    rename("a [b]/moved", "last")
    record = "objective.record=rollouts.jsonl"
    assert cli("train", "last/job.json", "--set", record, "--out", "x")["params"] == whole.params
    assert gradmill.train("last/job.json", reward=reward, out="y").params == whole.params
    inputs = {"base": grpo["base"], "data": "last.private/data.jsonl"}
    inputs["rewards"] = "last.private/rollouts.jsonl"
    assert gradmill.verify("last", inputs=inputs, replay="all")["level"] == "all"


def test_an_evaluation_finds_the_training_rows(sft):
    gradmill.train(**sft, out="out")
    rename("out", "elsewhere/moved")
    assert gradmill.evaluate("elsewhere/moved", ROWS)["trained_on"] == 8
    shutil.rmtree("elsewhere/moved.private")
    assert gradmill.evaluate("elsewhere/moved", ROWS)["trained_on"] is None


@pytest.mark.parametrize("out", [".", "./", "../real/", "../link", "../link/."])
def test_every_spelling_of_a_folder_has_one_private_folder(out, grpo, cli, leaks):
    gradmill.train(**grpo, out="first")
    os.mkdir("real")
    os.symlink("real", "link")
    os.chdir("real")
    cli("train", "../first/job.json", "--set", "objective.record=rollouts.jsonl", "--out", out)
    gradmill.train(**grpo, out=out, overwrite=True)
    os.chdir("..")
    assert sorted(os.listdir()) == ["first", "first.private", "link", "real", "real.private"]
    assert (leaks("real"), leaks("real.private")) == ([], ["data.jsonl", "rollouts.jsonl"])


def test_a_name_need_not_be_unicode(sft):
    gradmill.train(**sft, out=os.fsdecode(b"\xff"))
    assert sorted(os.listdir(b".")) == [b"\xff", b"\xff.private"]


def test_a_job_file_called_sweep_json_makes_no_sweep(sft):
    pathlib.Path("sweep.json").write_text('{"version": 3}')
    gradmill.train(**sft, out="out")
    assert os.path.exists("out.private/data.jsonl")


def test_another_folder_of_that_name_is_left_alone(grpo):
    os.mkdir("out.private")
    pathlib.Path("out.private/notes.txt").write_text("mine")
    with pytest.raises(gradmill.Error, match=r"out\.private is needed .* is something else"):
        gradmill.train(**grpo, out="out", overwrite=True)
    assert (os.listdir("out.private"), os.listdir("out")) == (["notes.txt"], [])

    os.remove("out.private/notes.txt")
    gradmill.train(**grpo, out="out")
    assert os.stat("out.private").st_mode & 0o777 == 0o700
    record = pathlib.Path("out.private/rollouts.jsonl").read_bytes()
    os.rename("out", "kept")
    for option in ("overwrite", "resume"):
        with pytest.raises(gradmill.Error, match="a result that was moved or removed"):
            gradmill.train(**grpo | {"data": "out.private/data.jsonl", option: True}, out="out")
    assert pathlib.Path("out.private/rollouts.jsonl").read_bytes() == record


def test_a_run_without_rows_or_rollouts_leaves_no_private_folder(grpo, job):
    with pytest.raises(gradmill.InputError):
        gradmill.train(**job | {"data": [{"neither": 1}]}, out="out")
    assert os.listdir() == ["out"]
    gradmill.train(**grpo, out="out")
    pathlib.Path("rows.jsonl").write_text("".join(json.dumps(row) + "\n" for row in ROWS))
    gradmill.train(**job | {"data": "rows.jsonl"}, out="out", overwrite=True)
    assert sorted(os.listdir()) == ["out", "rows.jsonl"]


def refusal(*wrapper):
    """Runs a stored GRPO job into "out" behind a wrapper, and returns its error output."""
    job = SOURCES / "tests/stored/rollouts1/job.json"
    if shutil.which(wrapper[0]) is None or subprocess.call([*wrapper, "true"]) != 0:
        pytest.skip(f"{wrapper[0]} does not work here")
    words = [os.environ["GM_PROGRAM"], "train", job, "--set", "objective.record=rollouts.jsonl"]
    ended = subprocess.run([*wrapper, *words, "--out", "out"], capture_output=True, check=False)
    assert ended.returncode != 0 and os.listdir() == ["out"]
    return ended.stderr.decode()


def test_a_parent_that_cannot_be_written_is_named(tmp_path):
    os.mkdir("out")
    tmp_path.chmod(0o555)
    said = refusal(*["setpriv", "--bounding-set=-dac_override"] if os.getuid() == 0 else ["env"])
    tmp_path.chmod(0o755)
    assert "out.private" in said and "ermission denied" in said and "name a subfolder" in said


def test_a_volume_gets_no_private_folder_outside_it():
    os.mkdir("out")
    said = refusal("unshare", "-rm", "sh", "-c", 'mount -t tmpfs none out && exec "$@"', "sh")
    assert "top of a file system" in said


def test_an_earlier_layout_is_resumed_in_place_and_not_written_anew(grpo, leaks):
    whole = gradmill.train(**grpo, out="whole")
    stop(grpo, "out")
    for name in ("data.jsonl", "rollouts.jsonl"):
        os.rename(f"out.private/{name}", f"out/{name}")
    shutil.rmtree("out.private")
    os.remove("out/.gradmill-id")
    assert gradmill.train(**grpo, out="out", resume=True).params == whole.params
    assert leaks("out") == ["data.jsonl", "rollouts.jsonl"] and not os.path.exists("out.private")
    gradmill.train(**grpo, out="out", overwrite=True)
    assert (leaks("out"), leaks("out.private")) == ([], ["data.jsonl", "rollouts.jsonl"])


def test_the_stored_pair_is_resumed():
    with tarfile.open(SOURCES / "tests/stored/private1.txz") as sample:
        sample.extractall(**({"filter": "data"} if sys.version_info >= (3, 12) else {}))
    run = gradmill.train(out="stopped", resume=True, reward=reward)
    assert run.history[0]["step"] > 1 and run.params == pathlib.Path("params").read_text()
    assert len(pathlib.Path("stopped.private/rollouts.jsonl").read_text().split("\n")) == 4 * 4 + 1
