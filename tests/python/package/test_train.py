import concurrent.futures
import json
import logging
import math
import os
import pathlib
import re
import shutil
import signal
import threading

import gradmill
import pytest

MANUAL = pathlib.Path(__file__).parents[3] / "docs/reference/python.md"


def steps(metrics):
    return [m["step"] for m in metrics if "loss" in m]


def test_the_manuals_example_pulls_and_equals_the_command_line(cli, monkeypatch, tmp_path):
    monkeypatch.setenv("HF_HOME", str(tmp_path / "empty-cache"))
    names = {}
    exec(re.search(r"```python\n(.*?)```", MANUAL.read_text(), re.DOTALL)[1], names)  # noqa: S102
    pathlib.Path("rows.jsonl").write_text("".join(json.dumps(r) + "\n" for r in names["dataset"]))
    by_hand = {
        "name": "bot",
        "model": {"base": "HuggingFaceTB/SmolLM2-135M-Instruct"},
        "adapter": {"rank": 16},
        "data": {"path": "rows.jsonl"},
        "version": 3,
    }
    pathlib.Path("job.json").write_text(json.dumps(by_hand))
    assert cli("train", "job.json", "--out", "by-hand")["params"] == names["run"].params
    shutil.move("bot", "moved")
    shutil.move("bot.private", "moved.private")
    assert cli("train", "moved/job.json", "--out", "again")["params"] == names["run"].params


def test_metrics_logs_and_bars(job, chats, caplog, capfd):
    seen, threads = [], set()

    def log(metrics):
        seen.append(metrics)
        threads.add(threading.current_thread())

    job["data"] = {"train": chats[:16], "test": chats[16:]}
    with caplog.at_level(logging.INFO, "gradmill"):
        run = gradmill.train(**{**job, "eval_every": 3}, out="out [1]", callback=log)
    assert steps(seen) == [1, 2, 3, 4, 5, 6]
    assert [m["step"] for m in seen if "loss_validation" in m] == [0, 3, 6]
    assert all(isinstance(value, (int, float)) for m in seen for value in m.values())
    assert (threads, run.history, run.step) == ({threading.current_thread()}, seen, 6)
    assert len(pathlib.Path("out [1].private/validation.jsonl").read_text().splitlines()) == 4
    assert caplog.records
    assert capfd.readouterr() == ("", "")
    gradmill.train(**job, out="bars", progress=True)
    assert "6/6" in capfd.readouterr().err


def test_a_job_file_with_changes(job, cli):
    first = gradmill.train(**job, out="first [1]")
    assert gradmill.train(first.job_file, out="same").params == first.params
    changes = {"epochs": 1, "lr": 0.01, "set": {"train.optimizer.eps": 1e-6}}
    changed = gradmill.train(first.job_file, **changes, out="changed")
    words = ("--set=train.epochs=1", "--set=train.optimizer.lr=0.01")
    expected = cli("train", first.job_file, *words, "--set=train.optimizer.eps=1e-6", "--out=cli")
    assert changed.params == expected["params"] != first.params
    assert cli("train", changed.job_file, "--out=again")["params"] == changed.params
    assert gradmill.dry_run(first.job_file, **changes)["steps"] == changed.step


def test_a_glob_below_a_folder_with_brackets(job, monkeypatch):
    pathlib.Path("a [1]/b").mkdir(parents=True)
    monkeypatch.chdir("a [1]")
    pathlib.Path("b/c.jsonl").write_text("".join(json.dumps(row) + "\n" for row in job["data"]))
    assert gradmill.dry_run(**{**job, "data": "**/*.jsonl"})["data"]["documents"] == 20


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        ({"epoch": 1}, 'unknown keyword "epoch", did you mean "epochs"'),
        ({"adapter": {"rnak": 1}}, '^adapter.rnak: unknown field, did you mean "rank"'),
        ({"set": {"train.sed": 1}}, "^train.sed: unknown field"),
        ({"learning_rate": 1}, 'did you mean "lr"'),
        ({"data": [__file__]}, "is a file, but a list holds rows"),
        ({"batch": 0}, "^train.batch: 0 is out of range"),
        ({"lr": math.nan}, "train.optimizer.lr: nan"),
        ({"optimizer": "sgd", "lr": 1}, '"optimizer" is not an object'),
        ({"set": {"data.kind": "bytes"}}, "rows need"),
        ({"base": None}, "base="),
        ({"device": "cpu\0"}, "null character"),
        ({"epochs": 1}, "epochs"),
    ],
)
def test_mistakes(job, mistake, message):
    with pytest.raises(gradmill.InputError, match=message):
        gradmill.train(**{**job, **mistake}, out="out")


def test_dpo(base):
    pairs = [{"prompt": f"{n}", "chosen": " yes", "rejected": " no"} for n in range(20)]
    run = gradmill.train(base=base, data=pairs, objective="dpo", steps=2, seq=16, out="out")
    assert run.result["loss_first"] == pytest.approx(math.log(2), abs=1e-4)
    assert "rewards_margin" in run.history[-1]


@pytest.mark.parametrize("stop", [KeyboardInterrupt, ZeroDivisionError, gradmill.CancelledError])
def test_a_stopped_run_resumes_to_the_same_hash(job, stop):
    cancel = threading.Event()

    def at_step_3(metrics):
        if steps([metrics]) != [3]:
            return
        if stop is KeyboardInterrupt:
            os.kill(os.getpid(), signal.SIGINT)
            threading.Event().wait(60)
        if stop is ZeroDivisionError:
            raise stop
        cancel.set()

    # Restore the SIGINT handler, since a shell's background jobs ignore that signal.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(stop):
        gradmill.train(**job, out="out", callback=at_step_3, cancel=cancel)
    assert list(pathlib.Path("out").glob("checkpoint-[34]"))
    resumed = gradmill.train(out="out", resume=True)
    assert steps(resumed.history)[0] > 3
    assert resumed.params == gradmill.train(**job, out="whole").params


def test_a_folder_has_one_run_at_a_time(job):
    def intrude(metrics):
        if steps([metrics]) == [2]:
            with pytest.raises(gradmill.Error, match="another run is using"):
                gradmill.train(out="out", resume=True)

    run = gradmill.train(**job, out="out", callback=intrude)
    assert run.params == gradmill.train(**job, out="alone").params


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_forked_child_is_refused_instead_of_hanging(base):
    with gradmill.Model(base, threads=2) as model:
        child = os.fork()
        if child == 0:
            try:
                signal.alarm(60)
                model.generate("a", tokens=1)
            except gradmill.InputError:
                model.close()
                os._exit(0)
            finally:
                os._exit(1)
        assert os.waitpid(child, 0)[1] == 0
        assert model.generate("a", tokens=1)["tokens"]


def test_sigint_while_the_library_computes(job):
    def at_step_1(metrics):
        if steps([metrics]) == [1]:
            threading.Timer(0.05, os.kill, (os.getpid(), signal.SIGINT)).start()

    signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        gradmill.train(**{**job, "steps": 100_000}, out="out", callback=at_step_1)
    [checkpoint] = pathlib.Path("out").glob("checkpoint-*")
    gradmill.Model(checkpoint).close()


def test_an_earlier_run_keeps_its_files(job, chats):
    run = gradmill.train(**job, out="out")
    before = {path: path.read_bytes() for path in run.out.rglob("*") if path.is_file()}
    with pytest.raises(gradmill.Error) as caught:
        gradmill.train(**{**job, "data": chats[:10]}, out="out")
    assert caught.value.status == "EXISTS"
    assert {path: path.read_bytes() for path in run.out.rglob("*") if path.is_file()} == before


def test_generation(base, cli):
    pieces, cancel = [], threading.Event()
    with gradmill.Model(base) as model:
        answer = model.chat("灯?", tokens=12, seed=1, on_text=pieces.append)
        expected = cli("generate", base, "--chat", "--prompt=灯?", "--tokens=12", "--seed=1")
        assert answer["text"] == "".join(pieces) == expected["text"]
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            texts = pool.map(lambda _: model.generate("the", tokens=20)["text"], range(8))
            assert len(set(texts)) == 1
        with pytest.raises(gradmill.CancelledError) as caught:
            model.generate("the", tokens=50, cancel=cancel, on_text=lambda _: cancel.set())
        assert len(caught.value.result["tokens"]) < 50
        assert model.generate("the", tokens=9, on_text=lambda _: model.close())["text"]
    with pytest.raises(gradmill.InputError, match="closed"):
        model.generate("the")


def test_init_writes_a_job_that_trains_as_its_keywords(base, chats, caplog):
    written = gradmill.init(base, chats, steps=2, name="7")
    assert written["job"]["version"] == 4 and written["seconds"] > 0
    same = {"base": base, "data": chats, "adapter": {}, "steps": 2}
    run = gradmill.train(out="keywords", **same)
    assert gradmill.train(written["path"], out="file").params == run.params
    for data in (chats, "job.data.jsonl"):
        with pytest.raises(gradmill.Error, match="exists"):
            gradmill.init(base, data)
    assert not caplog.records
    gradmill.dry_run(**same, version=1)
    (warning,) = caplog.records
    assert warning.levelname == "WARNING" and "version=4" in warning.message
