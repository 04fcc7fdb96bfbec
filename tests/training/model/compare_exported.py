"""Compares the jobs in exported/ with the results that record_exported.py got from PyTorch, and
checks what gradmill's commands say about them. It needs only Python's standard library.

  compare_exported.py GRADMILL
"""
import array
import json
import math
import os
import shutil
import struct
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from compare_recorded import error, tensors

HERE = Path(__file__).resolve().parent / "exported"
GRADMILL = Path(sys.argv[1]).resolve()
PLAIN = "train.dropout=0"


def run(*arguments, code=0):
    """Runs gradmill, and returns its standard output, and both outputs joined into one line."""
    done = subprocess.run([GRADMILL, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == code, (arguments, done.returncode, done.stderr)
    return done.stdout, " ".join((done.stdout + done.stderr).split())


def refused(code, text, *arguments):
    said = run(*arguments, code=code)[1]
    assert text in said, (arguments, said)


def sets(*settings):
    return [word for setting in settings for word in ("--set", setting)]


def recorded(name, prefix):
    found = tensors(f"{name}/recorded.safetensors")
    return {key.removeprefix(prefix): value for key, value in found.items() if key.startswith(prefix)}


def floats(tensor):
    return array.array("f", tensor[2])


def worst(found, wanted):
    assert set(found) == set(wanted) and len(wanted) > 1, set(found) ^ set(wanted)
    errors = [error(found[key], wanted[key]) for key in wanted]
    assert all(map(math.isfinite, errors))
    return max(errors)


def gradients(name, *settings, step=0):
    Path("gradients").unlink(missing_ok=True)
    run("grad", f"{name}/job.json", "--out", "gradients", "--step", str(step), *sets(*settings))
    return tensors("gradients")


def train(name, out, *settings, options=()):
    lines = run("train", f"{name}/job.json", "--out", out, "--json", *sets(*settings), *options)[0]
    return json.loads(lines.splitlines()[-1])


def npy_write(path, code, rows):
    header = str({"descr": {"B": "|u1", "i": "<i4", "I": "<u4", "f": "<f4"}[code],
                  "fortran_order": False, "shape": (len(rows), len(rows[0]))}).ljust(117) + "\n"
    values = array.array(code, [value for row in rows for value in row])
    Path(path).write_bytes(b"\x93NUMPY\1\0v\0" + header.encode() + values.tobytes())


def tiny_write(name, graph, weight, rows):
    """Writes a job with one parameter "w", whose only batch is these rows of bytes."""
    os.mkdir(name)
    graph = {"model_type": "gradmill-graph", "version": 1, "x": "u8", "y": "u8",
             "parameters": [["w", [len(weight)]]], **graph}
    header = json.dumps({"w": {"dtype": "F32", "shape": [len(weight)], "data_offsets": [0, 4 * len(weight)]}})
    Path(name, "model.safetensors").write_bytes(
        struct.pack("<Q", len(header)) + header.encode() + array.array("f", weight).tobytes())
    Path(name, "graph.json").write_text(json.dumps(graph))
    npy_write(f"{name}/x.npy", "B", rows)
    npy_write(f"{name}/y.npy", "B", [[0]] * len(rows))
    job = json.loads(Path("regressor/job.json").read_text())
    job["data"] = {"kind": "arrays", "x": "x.npy", "y": "y.npy"}
    job["train"]["batch"] = len(rows)
    Path(name, "job.json").write_text(json.dumps(job))


def test_gradients_are_those_of_pytorch_at_every_batch_size():
    for name in "tagger", "regressor":
        for shards in 1, 3, 48:
            assert worst(gradients(name, PLAIN, f"train.shards={shards}"), recorded(name, "grad.")) < 1e-5


def test_training_and_validation_are_those_of_pytorch():
    for name in "tagger", "regressor":
        done = train(name, f"{name}-plain", PLAIN, "train.shards=2")
        assert worst(tensors(f"{name}-plain/model.safetensors"), recorded(name, "trained.")) < 1e-5
        assert math.isclose(done["loss_validation"], floats(recorded(name, "result.")["loss"])[0], rel_tol=1e-5)


def test_every_byte_arrives_as_its_own_number():
    nodes = [["sum_rows", [1]], ["mul", [0, 2]], ["sum", [3]]]
    tiny_write("bytes", {"fields": [["all", "x", [256]]], "nodes": nodes, "loss": 4}, [1] * 256, [range(256)])
    assert list(floats(gradients("bytes")["w"])) == list(range(256))


def test_dropout_has_its_rate_and_draws_anew_for_each_node_shard_step_and_seed():
    count = 8192
    nodes = [["fill", [], [0], [[0, 1], count]], ["add_row", [2, 0]], ["dropout", [3], [0.2]],
             ["dropout", [4], [0.5]], ["sum", [5]]]
    tiny_write("drops", {"fields": [["none", "x", []]], "nodes": nodes, "loss": 6}, [1] * count, [[0], [1]])

    def masks(*settings, step=0):
        return list(floats(gradients("drops", *settings, step=step)["w"]))

    # The gradient is the mean of two masks, each of which is 2.5 with the probability 0.4.
    draws = [masks(), masks(step=1), masks("train.seed=2"), masks("train.shards=2")]
    for draw in draws:
        for value, share in (0, 0.36), (1.25, 0.48), (2.5, 0.16):
            # The tolerance is six standard deviations.
            assert abs(draw.count(value) / count - share) < 0.035, value
    assert len({tuple(draw) for draw in draws}) == 4 and masks() == draws[0]
    assert masks(PLAIN) == [1] * count


def test_validation_has_no_dropout():
    done = train("tagger", "still", "train.optimizer.lr=0")
    assert math.isclose(done["loss_validation"], floats(recorded("tagger", "base.")["loss"])[0], rel_tol=1e-5)
    assert not math.isclose(done["loss_first"], floats(recorded("tagger", "grad.")["loss"])[0], rel_tol=1e-5)


def test_each_profile_gives_nearly_the_gradients_of_pytorch():
    for profile in "tensor24/2", "tensor25/2", "int8/1":
        assert 1e-5 < worst(gradients("tagger", PLAIN, f"profile={profile}"), recorded("tagger", "grad.")) < 0.02
        train("tagger", profile.replace("/", "-"), f"profile={profile}")


def test_a_profile_that_spoils_a_graph_is_refused():
    assert worst(gradients("regressor", "precision=bf16"), recorded("regressor", "grad.")) > 0.5
    for setting in "precision=bf16", "profile=tensor25/2", "profile=fast/1":
        refused(3, "would spoil this model", "train", "regressor/job.json", "--out", "spoilt", *sets(setting))
        refused(3, "would spoil this model", "train", "regressor/job.json", "--dry-run", *sets(setting))
    run("train", "regressor/job.json", "--dry-run", *sets("precision=bf16", "model.weights=absent.safetensors"))
    refused(3, "int8/1 is for the matmuls with a frozen base", "train", "regressor/job.json", "--dry-run",
            *sets("profile=int8/1"))


def test_a_profile_that_changes_the_models_own_products_much_is_warned_of():
    # The two weights cancel once bf16 has rounded the first to 1.
    nodes = [["reshape", [0], [], [1, 2]], ["matmul", [1, 2], [0, 1, 0]], ["reshape", [3], [], [[0, 1]]],
             ["sum_squares", [4]]]
    tiny_write("cancels", {"fields": [["pair", "x", [2]]], "nodes": nodes, "loss": 5}, [1.003, -1], [[3, 3]] * 2)
    for options in ["--dry-run"], ["--out", "cancelled"]:
        said = run("train", "cancels/job.json", *options, *sets("precision=bf16", "train.optimizer.lr=1e-3"))[1]
        assert "warning: tensor24/2 changes the gradient of this model's first samples by 100 %" in said, said
    for name, precision in ("cancels", "f32"), ("tagger", "bf16"), ("tagger", "int8"):
        assert "changes the gradient" not in run("train", f"{name}/job.json", "--dry-run", *sets(f"precision={precision}"))[1]


def test_a_stored_export_trains_to_its_hash():
    for name in ("graph1", "graph2", "graph3"):
        with tarfile.open(HERE.parents[2] / f"stored/{name}.txz") as archive:
            os.mkdir(name)
            for member in filter(tarfile.TarInfo.isfile, archive):
                Path(member.name).write_bytes(archive.extractfile(member).read())
        assert train(name, f"stored-{name}")["params"] == Path(name, "params.txt").read_text().strip()

    # Version 3 keeps one value of a relu where version 2 keeps two.
    def peak_bytes():
        return json.loads(run("train", "graph3/job.json", "--dry-run", "--json")[0])["peak_bytes"]

    graph, less = Path("graph3/graph.json"), peak_bytes()
    graph.write_text(json.dumps(json.loads(graph.read_text()) | {"version": 2}))
    assert train("graph3", "as-version-2")["params"] == Path("graph3/params.txt").read_text().strip()
    assert peak_bytes() > less


def test_a_job_in_less_memory_or_in_two_runs_has_the_same_hash():
    plan = json.loads(run("train", "tagger/job.json", "--dry-run", "--json")[0])
    assert plan["least_bytes"] < plan["peak_bytes"]
    whole = train("tagger", "whole")["params"]
    assert train("tagger", "tight", options=["--memory", str(plan["least_bytes"])])["params"] == whole

    long = ["train.steps=1500", "train.batch=4"]
    with subprocess.Popen([GRADMILL, "train", "tagger/job.json", "--out", "halves", "--json", *sets(*long)],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        # The run prints more than the pipe can hold, so it cannot finish before it is stopped.
        next(line for line in process.stdout if b'"event":"step"' in line)
        process.terminate()
        process.stdout.read()
    assert process.returncode == 9
    assert train("tagger", "halves", *long, options=["--resume"])["params"] == train("tagger", "once", *long)["params"]


def test_early_stopping_and_sweeps_read_the_validation_arrays():
    done = train("tagger", "early", "train.steps=40", "train.eval_every=1", "train.early_stopping=2", "train.optimizer.lr=0")
    assert done["step"] == 3, done
    lines = run("train", "tagger/job.json", "--out", "sweep", "--sweep", "train.optimizer.lr=0,0.2")[0].splitlines()
    assert [line.split()[1] for line in lines if line.split()[2:3] == ["done"]] == ["lr-0.2", "lr-0"], lines


def test_a_loss_that_couples_samples_is_validated_in_whole_shards():
    shutil.copytree("tagger", "coupled")
    graph = json.loads(Path("tagger/graph.json").read_text()) | {"couples_samples": True, "notes": ["`<b>`\n# a\x1b"]}
    Path("coupled/graph.json").write_text(json.dumps(graph))
    said = run("train", "coupled/job.json", "--out", "coupled-out", *sets("train.batch=10", "train.shards=2"))[1]
    assert "sees only the 5 of one shard" in said and "of 20 samples in 4 tasks" in said and "\x1b" not in said, said
    found = evaluate("coupled-out", "coupled")
    assert (found["records"], found["samples"]) == (4, 20), found
    assert "- Unlike in PyTorch: `?<b>??# a?`\n" in Path("coupled-out/README.md").read_text()


def test_what_makes_no_sense_for_a_graph_is_refused():
    train("tagger", "result")
    refused(3, "not a model of text", "generate", "result", "--prompt", "a")
    refused(2, "load_into", "merge", "result", "--out", "merged")
    refused(2, "load_into", "merge", "result", "--gguf")
    refused(4, "has the starting weights", "train", "tagger/job.json", "--out", "tagger", "--overwrite")
    assert "model.base" not in run("train", "tagger/job.json", "--out", "result", code=4)[1]
    job = ["train", "tagger/job.json", "--out", "never"]
    refused(3, "starts from the weights that it had", *job, *sets("model.weights=null"))
    refused(3, 'tensor "query" is missing', *job, *sets("model.weights=../result/model.safetensors"))
    refused(3, "an exported model is no base", *job, *sets('model={"base": "../result"}', 'data={"path": "a.txt"}'))
    refused(3, "come as a pair", *job, *sets("data.validation_y=null"))
    refused(3, "leave one of them out", *job, *sets("data.validation=0.1"))
    refused(3, "gradmill data show", *job, *sets('data={"kind": "private", "sets": ["a"]}'))


def evaluate(*arguments):
    return json.loads(run("eval", *arguments, "--json")[0])


def test_eval_has_the_figures_of_pytorch_for_the_result_and_the_starting_weights():
    for name, metrics in ("tagger", {"loss": "loss", "token_accuracy": "accuracy"}), ("regressor", {"loss": "loss"}):
        train(name, f"{name}-scored", PLAIN)
        found = evaluate(f"{name}-scored", name, "--out", f"{name}.jsonl")
        assert set(found["metrics"]) == set(metrics) and found["samples"] == 23, found
        for metric, key in metrics.items():
            for side in "result", "base":
                wanted = floats(recorded(name, f"{side}.")[key])[0]
                assert math.isclose(found["metrics"][metric][side], wanted, rel_tol=1e-5), (name, metric, side)
    lines = [json.loads(line) for line in Path("tagger.jsonl").read_text().splitlines()]
    assert [line["index"] for line in lines] == list(range(23)) and lines[3]["result"] == {}

    train("tagger", "learned", "train.steps=150")
    said = run("eval", "learned", "tagger/job.json")[1]
    assert "better than the starting model: its token accuracy rose" in said and ", sample " in said, said
    assert evaluate("tagger-scored", "tagger", "--against", "learned")["verdict"] == "worse"
    refused(2, "--match is not for an exported model", "eval", "learned", "tagger", "--match")
    refused(2, "is no job file", "eval", "learned", "tagger/x.npy")
    refused(3, "is missing", "eval", "learned", "regressor")


def test_eval_says_when_the_job_makes_another_model_of_a_result():
    shutil.copytree("tagger", "changed")
    weights, graph = Path("changed/model.safetensors"), Path("changed/graph.json")
    weights.write_bytes(weights.read_bytes()[:-4] + bytes(4 * [1]))
    graph.write_text(graph.read_text().replace("[0.25]", "[0.5]"))
    train("tagger", "own")
    train("changed", "foreign")
    assert "This job" not in evaluate("own", "tagger", "--against", "own")["summary"]
    said = evaluate("own", "tagger", "--against", "foreign")["summary"]
    assert "than the other model's had, and its frozen ones were used" in said, said
    assert "another graph than the result's" in evaluate("foreign", "tagger")["summary"]


def test_eval_scores_the_share_that_the_result_was_not_trained_on():
    nodes = [["reshape", [0], [], [1, 2]], ["matmul", [1, 3], [0, 0, 0]], ["cross_entropy", [4, 2]]]
    tiny_write("share", {"y": "u32", "fields": [["value", "x", [1]], ["label", "y", []]], "nodes": nodes,
                         "loss": 5, "count": 5, "logits": 4, "labels": 2}, [0.01, 0], [[i] for i in range(60)])
    npy_write("share/y.npy", "B", [[i % 2] for i in range(60)])
    settings = ["train.batch=8", "train.optimizer.lr=1e-5"]
    done = train("share", "held", *settings, "train.seed=7", "data.validation=0.25")
    found = evaluate("held", "share", "--out", "held.jsonl")
    assert found["samples"] == 15 and found["metric"] == "accuracy"
    assert math.isclose(found["metrics"]["loss"]["result"], done["loss_validation"], rel_tol=1e-5)
    for line in map(json.loads, Path("held.jsonl").read_text().splitlines()):
        assert line["base"]["prediction"] == 0 and line["base"]["accuracy"] == (line["label"] == 0)
    train("share", "twin", *settings, "train.seed=7", "data.validation=0.25", "train.steps=2")
    train("share", "reseeded", *settings, "train.seed=8", "data.validation=0.25")
    assert "may have" not in found["summary"] + evaluate("held", "share", "--against", "twin")["summary"]
    assert "the other model may have been trained" in evaluate("held", "share", "--against", "reseeded")["summary"]
    shutil.copytree("share", "reversed")
    npy_write("reversed/x.npy", "B", [[59 - i] for i in range(60)])
    assert "the result may have been trained" in evaluate("held", "reversed")["summary"]
    train("share", "all", *settings)
    refused(3, "no validation samples", "eval", "all", "share")
    shutil.copy("all/model.safetensors", "share")
    assert "other starting weights" in evaluate("held", "share")["summary"]


def test_ids_and_labels_are_checked_with_their_sample_and_field():
    for column, value, text in ((1, 11, 'sample 2 has 11 in "ids", where the model takes 0 to 10'),
                                (1, -100, 'has -100 in "ids"'), (7, 5, 'has 5 in "tags", where the model takes 0 to 4'),
                                (4, -1, 'has -1 in "tags"')):
        rows = [[0] * 8 for _ in range(23)]
        rows[2][column] = value
        npy_write("tagger/bad.npy", "i", rows)
        refused(3, text, "train", "tagger/job.json", "--dry-run", *sets("data.validation_y=bad.npy"))
    npy_write("tagger/bad.npy", "I", [[0] * 4 + [0xFFFFFFFF, 4, 4, 4]] * 23)
    run("train", "tagger/job.json", "--dry-run", *sets("data.validation_y=bad.npy"))
    npy_write("tagger/bad.npy", "B", [[0] * 19] * 48)
    refused(3, "the model needs u8 (48, 20)", "train", "tagger/job.json", "--dry-run", *sets("data.x=bad.npy"))
    refused(3, "expected u8 elements", "train", "tagger/job.json", "--dry-run", *sets("data.x=../regressor/x.npy"))


if __name__ == "__main__":
    for variable in [key for key in os.environ if key.startswith("GRADMILL_")]:
        del os.environ[variable]
    os.environ["GRADMILL_THREADS"] = "1"
    with tempfile.TemporaryDirectory() as temporary:
        os.chdir(shutil.copytree(HERE, temporary, dirs_exist_ok=True))
        os.environ["XDG_CACHE_HOME"] = os.environ["XDG_CONFIG_HOME"] = temporary
        for title, test in list(globals().items()):
            if title.startswith("test_"):
                test()
                print("ok:", title)
