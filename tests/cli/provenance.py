"""Tests that `verify` can replay local training results, and rejects forged ones.

tests/e2e/test_provenance.sh does the same for results from a broker.

GM_PROGRAM=GRADMILL provenance.py CLASS...
"""

import contextlib
import hashlib
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import tiny_chat as tiny

PROGRAM = os.environ["GM_PROGRAM"]
STORED = Path(__file__).resolve().parents[1] / "stored"
INPUTS = ("--base", "base", "--data", "data.jsonl")
ALL = ("--replay", "all")
BYTES = ("--data", "text.txt", "--input", "config=gpt.json")
REWARDED = ("--data", "prompts.jsonl", "--input", "config=config.json")
WEIGHTS = "adapter_model.safetensors"
COMMIT, NEWER = "1" * 40, "2" * 40
PULLED = ("--base", "org/base", "--data", "data.jsonl")


def definition(record):
    return record["predicate"]["buildDefinition"]


def parameters(record):
    return definition(record)["externalParameters"]


def notes(record):
    return record["predicate"]["runDetails"]["byproducts"][0]["annotations"]


def record_of(folder):
    return tiny.read(f"{folder}/provenance.json")


@contextlib.contextmanager
def edited(path):
    content = tiny.read(path)
    yield content
    tiny.write(path, content)


@contextlib.contextmanager
def forged(folder, source=None):
    """Lets the caller tamper with a result and its provenance.json, and then repairs the digests.
    """
    if source is not None:
        shutil.rmtree(folder, ignore_errors=True)
        shutil.copytree(source, folder)
    with edited(f"{folder}/provenance.json") as record:
        yield record
        for file in record["subject"]:
            content = Path(folder, file["name"]).read_bytes()
            file["digest"]["sha256"] = hashlib.sha256(content).hexdigest()


def bit_flip(path):
    content = bytearray(Path(path).read_bytes())
    content[-2] ^= 1
    # Break the hard link, since folders of the same step share their weights file.
    Path(path).unlink()
    Path(path).write_bytes(content)


def bytes_job(steps, **train):
    tiny.write("text.txt", " ".join(map(str, range(900))))
    sizes = {"n_layer": 1, "n_head": 1, "n_embd": 8, "n_positions": 8, "vocab_size": 256}
    tiny.write("gpt.json", {"model_type": "gpt2", **sizes})
    train = {"steps": steps, "batch": 2, "seq": 8, "dropout": 0, "optimizer": {"lr": 0.01}} | train
    data = {"kind": "bytes", "path": "text.txt", "validation": 0.1}
    job = {
        "version": 1,
        "name": "bytes",
        "model": {"config": "gpt.json"},
        "data": data,
        "train": train,
    }
    tiny.write("job.json", job)


def pulled(name, seed=1):
    cache = Path(os.environ["HF_HOME"], "hub", "models--" + name.replace("/", "--"))
    tiny.model(cache / "snapshots" / COMMIT, seed)
    tiny.write(cache / "refs/main", COMMIT)


def stored_unpack(name):
    os.mkdir("stored")
    os.chdir("stored")
    subprocess.run(["tar", "--no-same-owner", "-xJf", STORED / name], check=True)


class Case(unittest.TestCase):
    def setUp(self):
        os.chdir(tempfile.mkdtemp(prefix="a [case] "))
        home = Path("home").resolve()
        os.environ.update(HOME=str(home), HF_HOME=f"{home}/hub", XDG_CACHE_HOME=f"{home}/cache")
        os.environ.pop("XDG_CONFIG_HOME", None)
        os.environ.pop("HF_HUB_CACHE", None)
        tiny.model("base")
        tiny.job()

    def run_(self, *words, code=0, says=""):
        done = subprocess.run([PROGRAM, *words], capture_output=True, check=False, timeout=500)
        self.out = done.stdout.decode(errors="replace")
        self.said = self.out + done.stderr.decode(errors="replace")
        self.assertEqual(done.returncode, code, self.said)
        self.assertIn(says, self.said)

    def train(self, out, *words):
        self.run_("train", "job.json", "--out", out, *words)

    def verify(self, level, *words, code=0, says=""):
        """Runs `gradmill verify`, and checks that it establishes exactly the assurance `level`."""
        self.run_("verify", *words, "--json", code=code, says=says)
        outcome = json.loads(self.out)
        self.assertEqual(outcome["level"], level, self.said)
        return outcome

    def replays(self, folder, *inputs):
        return self.verify("all", folder, *(inputs or INPUTS), *ALL)

    def differs(self, folder, interval, *inputs, says="not reproduced by gradmill 0."):
        self.verify("inputs", folder, *(inputs or INPUTS))
        outcome = self.verify("inputs", folder, *(inputs or INPUTS), *ALL, code=7, says=says)
        self.assertEqual(outcome["interval"], interval, self.said)
        self.assertRegex(outcome["established"], "^Not reproduced")
        self.assertFalse(list(Path("home/cache").glob("gradmill/replays/*")))

    def stop(self, out, *words):
        """Interrupts training at step 70 or later, and returns the step at which it stopped.

        A job of 600 steps cannot finish first, since it blocks while nobody reads its output.
        """
        words = [PROGRAM, "train", "job.json", "--out", out, "--json", *words]
        with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as run:
            while json.loads(run.stdout.readline()).get("step", 0) < 70:
                pass
            run.send_signal(signal.SIGINT)
            run.communicate()
        self.assertEqual(run.returncode, 9)
        return max(int(path.name[11:]) for path in Path(out).glob("checkpoint-*"))

    def replay_stop(self, job_write, *inputs):
        """Trains "model", and interrupts its replay. Returns its output."""
        words = [PROGRAM, "verify", "model", *inputs, *ALL]
        # Retry with longer jobs until the replay is still running when the signal arrives.
        for steps in (2000, 20000, 200000):
            job_write(steps)
            self.train("model", "--overwrite")
            with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as run:
                while not run.stderr.readline().startswith(b"step") and run.poll() is None:
                    pass
                run.send_signal(signal.SIGINT)
                out, said = run.communicate()
            if run.returncode == 9:
                break
        self.assertIn(b"the same command continues", said)
        return out

    def rewarded(self, out, record="rollouts.jsonl"):
        shutil.copytree(STORED / "rollouts1", ".", dirs_exist_ok=True)
        self.train(out, "--set", f"objective.record={record}")


class Quick(Case):
    def test_each_level_says_what_it_has_established(self):
        self.train("model")
        self.run_("verify", "model")
        self.assertRegex(self.out, r"matches its own list.*training was not checked\.\n$")
        self.run_("verify", "model", *INPUTS)
        self.assertRegex(self.out, r"^The inputs match.*training was not checked\.\n$")
        self.run_("verify", "model", *INPUTS, *ALL, says="the replay takes 2 steps and")
        self.assertRegex(self.said, r"[1-9].* operations, .* [1-9].*B of data")
        self.assertRegex(self.out, r"^Reproduced: .* give these files\.\n$")
        self.assertLess(self.said.index("operations"), self.said.index("step 2/2"))
        self.assertIn("verify FOLDER --base PATH --data PATH", Path("model/README.md").read_text())

        bit_flip(f"model/{WEIGHTS}")
        self.verify("none", "model", code=7, says=WEIGHTS)
        with forged("model"):
            pass
        self.differs("model", [1, 2])

    def test_a_stored_result_replays(self):
        """Every release must replay this archived result, since published models rely on that."""
        stored_unpack("provenance1.txz")
        self.replays("adapter")
        self.replays("merged")

    def test_stored_results_with_a_modelfile_and_prompt_defaults_replay(self):
        """These results' provenance lacks the base's commit, so the one in their model card is used
        to find the base after its branch has moved.
        """
        stored_unpack("provenance1-prompted.txz")
        os.environ["HF_HUB_CACHE"] = str(Path("hub").resolve())
        self.assertIn("<not text>", Path("data.jsonl").read_text())
        for folder in ("adapter", "merged", "direct", "whole"):
            listed = {file["name"] for file in record_of(folder)["subject"]}
            self.assertIn("chat_template.original.jinja", listed)
            self.assertEqual("Modelfile" in listed, folder != "adapter")
            outcome = self.replays(folder, *PULLED)
            self.assertRegex(outcome["established"], r"give these files\.$")
        tiny.model(f"hub/models--org--base/snapshots/{NEWER}", seed=2)
        tiny.write("hub/models--org--base/refs/main", NEWER)
        self.assertIn(COMMIT, self.replays("adapter", *PULLED)["established"])
        self.run_("merge", "adapter", "--out", "again")
        self.assertIn(COMMIT, self.replays("again", *PULLED)["established"])


class Scope(Case):
    """`verify` must name the files that a downloader might load although they were not checked."""

    def test_files_that_could_be_loaded_or_run_are_named(self):
        self.train("model")
        for name in ("notes.md", "plots/loss.png", ".git/HEAD", ".cache/huggingface/a.metadata"):
            tiny.write(f"model/{name}", "Nobody loads this.")
        self.assertEqual(self.replays("model")["unchecked_files"], [])
        added = ["a?Reproduced.py", "deep/er/x.safetensors", "model.gguf", "requirements.txt", "run"]
        for name in added:
            tiny.write("model/" + name.replace("?", "\n"), "")
        tiny.write("model/checkpoint-2/handler.py", "")
        tiny.write("model/weights.txt", "GGUF")
        os.symlink("/", "model/root")
        named = sorted([*added, "checkpoint-2/handler.py", "root/", "weights.txt"])
        for words in ((), INPUTS, (*INPUTS, *ALL)):
            self.run_("verify", "model/", *words)
            *lines, last = self.out.splitlines()
            self.assertEqual(lines, [f"not checked: {name}" for name in named])
            self.assertIn("The folder has others that could be loaded or run", last)
        self.assertEqual(self.verify("files", "model")["unchecked_files"], named)

    def test_a_subfolder_is_held_to_its_own_record_and_not_called_reproduced(self):
        self.train("model")
        self.train("other", "--set", "train.seed=9")
        shutil.copytree("model", "best")
        os.rename("best", "model/best")
        self.assertEqual(self.replays("model")["unchecked_files"], [])
        shutil.copy(f"other/{WEIGHTS}", "model/best")
        outcome = self.verify("all", "model", *INPUTS, *ALL, code=7, says=f"best/{WEIGHTS}: does")
        self.assertRegex(outcome["established"], "^A subfolder does not match")
        with forged("model/best"):
            pass
        self.assertEqual(self.verify("files", "model")["unchecked_files"], [])
        self.assertEqual(self.replays("model")["unchecked_files"], ["best/"])
        os.remove("model/best/provenance.json")
        self.assertIn(f"best/{WEIGHTS}", self.verify("files", "model")["unchecked_files"])

    def test_a_card_that_contradicts_the_record_is_reported(self):
        self.train("model")
        card, run = Path("model/README.md").read_text(), notes(record_of("model"))
        loss = run["figures"]["loss_last"]
        shown = f"Last training loss: {loss:.4f}"
        for old, new, claim in (
            (shown, f"Last training loss: {loss:.2f}", None),
            ("\n", "\r\n", None),
            (card, "# Mine\n\n## Training\n\n```json\n{}\n```\n", None),
            (shown, f"Last training loss: {loss - 0.001:.4f}", "Last training loss"),
            (shown, f"{shown}\n- Validation loss: 0.01", "Validation loss"),
            (run["job_hash"], "0" * 64, "Hash of the job"),
            (run["figures"]["params"], "0" * 64, "Hash of the trained weights"),
            ('"steps": 2', '"steps": 2000', "the job"),
        ):
            self.assertIn(old, card)
            tiny.write("model/README.md", card.replace(old, new))
            outcome = self.verify("files", "model", says=f"the record ({claim})" if claim else "")
            self.assertEqual(outcome["card_differs"], claim is not None, new)
        os.remove("model/README.md")
        os.mkfifo("model/README.md")
        self.replays("model")


class Stranger(Case):
    """A result is published, and somebody with an empty cache checks it."""

    def setUp(self):
        super().setUp()
        os.makedirs("site/org")
        words = [sys.executable, Path(tiny.__file__).with_name("hub_server.py"), "site"]
        server = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
        self.addCleanup(server.communicate)
        self.addCleanup(server.kill)
        for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
            del os.environ[name]
        os.environ["HF_ENDPOINT"] = f"http://127.0.0.1:{server.stdout.readline().strip()}"

    def pull(self, name):
        self.run_("pull", name, "--json")
        return Path(json.loads(self.out.splitlines()[-1])["folder"])

    def test_an_adapter_is_pulled_and_replayed_after_its_base_has_changed(self):
        tiny.model("site/org/base@then")
        tiny.model("site/org/base", seed=2)
        commit = self.pull("org/base@then").name
        # Pretend that main pointed to this commit at training time.
        tiny.write("home/hub/hub/models--org--base/refs/main", commit)
        self.train("site/org/tuned", "--set", "model.base=org/base")
        tiny.write("site/org/tuned/README.md", "The publisher has rewritten the card.")
        prompt = ("--prompt", "fog", "--tokens", "9", "--temperature", "0")
        self.run_("generate", "site/org/tuned", *prompt)
        answer, advice = self.out, f"`gradmill pull org/base@{commit}`"
        shutil.rmtree("home/hub")

        for words in ((), ALL):
            self.run_("verify", "org/tuned", *words, code=4, says="`gradmill pull org/tuned`")
        self.run_("pull", "org/tuned", says=advice)
        self.verify("files", "org/tuned", says="Files on the Hub that were not pulled")
        self.verify("files", "org/tuned", *ALL, code=2, says=advice)
        self.verify("files", "org/tuned", *PULLED, code=4, says=advice)
        self.run_("generate", "site/org/tuned", *prompt, code=4, says=advice)
        self.pull("org/base")
        self.verify("files", "org/tuned", *PULLED, code=7, says=advice)
        self.run_("generate", "site/org/tuned", *prompt, code=3, says=advice)
        self.run_("generate", "site/org/tuned", *prompt, "--base=org/base", says="other weights")
        self.assertNotEqual(self.out, answer)

        self.pull(f"org/base@{commit}")
        requests = Path("site/log").read_text()
        outcome = self.replays("org/tuned", *PULLED)
        self.assertIn(f"org/base@{commit}", outcome["established"])
        self.assertNotRegex(self.said, "warning|base differs")
        self.verify("files", "org/tuned", "--base=org/base@main", "--data=data.jsonl", code=7)
        self.run_("generate", "org/tuned", *prompt)
        self.assertEqual(self.out, answer)
        self.run_("eval", "org/tuned", "data.jsonl", "--json")
        self.assertIn(commit, json.loads(self.out.splitlines()[-1])["base"])
        self.run_("merge", "org/tuned", "--out", "merged")
        self.assertIn(f"--base org/base@{commit}", Path("merged/README.md").read_text())
        self.replays("merged", *PULLED)
        self.assertEqual(Path("site/log").read_text(), requests)

    def test_a_whole_model_comes_with_its_record_and_a_parent_is_found_by_name(self):
        tiny.job(version=3, data={"system": "Be brief."}, train={"seq": 96})
        self.train("site/org/whole", "--merge")
        self.train("site/org/parent")
        # Some publishers add the base model's config to an adapter.
        shutil.copy("base/config.json", "site/org/parent")
        listed = {file["name"] for file in record_of("site/org/whole")["subject"]}
        self.assertLessEqual({"Modelfile", "prompt_defaults.json"}, listed)
        self.assertLessEqual(listed, {path.name for path in self.pull("org/whole").iterdir()})
        self.replays("org/whole")
        self.train("child", "--set", f"adapter.from={self.pull('org/parent')}")
        self.replays("child", *INPUTS, "--input", "parent=org/parent")
        self.verify("none", "org/parent", code=7, says="config.json: a loader may read it")
        tiny.model("site/org/plain")
        self.pull("org/plain")
        self.run_("verify", "org/plain", code=4, says="org/plain has no provenance.json")

    def test_a_base_that_an_earlier_release_pulled_without_its_defaults_still_serves(self):
        tiny.job(version=3, data={"system": "Be brief."}, train={"seq": 96})
        self.train("site/org/base", "--merge")
        snapshot = self.pull("org/base")
        for name in ("prompt_defaults.json", "chat_template.original.jinja", "provenance.json"):
            (snapshot / name).unlink()
        tiny.job(version=3, model={"base": "org/base"}, train={"seq": 96})
        self.train("new")
        with forged("old", "new") as record:
            for file in definition(record)["resolvedDependencies"]:
                file["annotations"].pop("commit", None)
        self.assertTrue((self.pull("org/base") / "prompt_defaults.json").exists())
        self.assertRegex(self.replays("old", *PULLED)["established"], r"give these files\.$")
        self.assertFalse(list(Path("home/cache").glob("gradmill/bases/*")))
        self.assertTrue((snapshot / "model.safetensors").exists())
        self.verify("files", "new", *PULLED, code=7, says='the input "base"')

    def test_a_tokenizer_is_judged_before_the_weights_are_fetched(self):
        tiny.model("site/org/good")
        self.pull("org/good")
        self.assertNotIn("warning", self.said)
        tiny.model("site/slow/odd")  # The server stalls in the middle of these weights.
        with edited("site/slow/odd/tokenizer.json") as tokenizer:
            tokenizer["normalizer"] = {"type": "Lowercase"}
        with subprocess.Popen([PROGRAM, "pull", "slow/odd"], stderr=subprocess.PIPE) as run:
            said = run.stderr.readline()
            run.kill()
        self.assertRegex(said, b'warning: .* not on text.* the normalizer "Lowercase"')


class Modes(Case):
    def test_the_record_has_the_job_after_set_and_no_private_path(self):
        os.mkdir("jobs")
        shutil.copy("job.json", "jobs")
        sets = (f"model.base={Path('base').resolve()}", "data.path=../data.jsonl", "train.seed=7")
        self.run_("train", "jobs/job.json", "--out", "model", *(f"--set={s}" for s in sets))
        job = parameters(record_of("model"))["job"]
        self.assertEqual((job["model"]["base"], job["data"]["path"]), ("base", "data.jsonl"))
        self.assertEqual(job["train"]["seed"], 7)
        for name in ("provenance.json", "README.md"):
            self.assertNotIn("[case]", Path("model", name).read_text())
        os.rename("base", "moved")
        os.rename("data.jsonl", "copy.jsonl")
        outcome = self.replays("model", "--base", "moved", "--data", "copy.jsonl")
        self.assertIn("name for its base differs", outcome["established"])
        self.assertIn("warning: the adapter names its base", self.said)
        outcome = self.verify("inputs", "model", "--base", "moved", "--data", "copy.jsonl")
        self.assertNotIn("Only", outcome["established"])

    def test_a_resumed_run_has_the_record_of_an_unbroken_one(self):
        bytes_job(600)
        self.train("whole")
        self.assertEqual(len(notes(record_of("whole"))["states"]), 20)
        step = self.stop("resumed")
        outcome = self.replays(f"resumed/checkpoint-{step}", *BYTES)
        self.assertIn(f"after step {step} of 600.", outcome["established"])
        shutil.copytree("resumed", "older")
        self.train("resumed", "--resume")
        self.assertEqual(record_of("resumed"), record_of("whole"))
        os.remove("older/state/states.json")
        self.train("older", "--resume")
        self.assertGreater(notes(record_of("older"))["states"][0]["step"], step)
        self.replays("older", *BYTES)

    def test_a_run_that_an_earlier_release_began(self):
        bytes_job(600)
        self.stop("model")
        os.remove("model/state/run.json")
        self.train("model", "--resume")
        self.assertTrue(definition(record_of("model"))["internalParameters"]["as_released"])
        self.replays("model", *BYTES)

    def test_best_and_an_early_stop_claim_their_own_step(self):
        bytes_job(300, eval_every=2, early_stopping=2, optimizer={"lr": 0.3})
        self.train("model")
        best, last = (parameters(record_of(f))["step"] for f in ("model/best", "model"))
        self.assertTrue(best < last < 300)
        self.replays("model", *BYTES)
        self.replays("model/best", *BYTES)

    def test_diloco_counts_rounds(self):
        bytes_job(12, diloco={"replicas": 2, "inner_steps": 4})
        self.train("model")
        self.replays("model", *BYTES)
        with forged("model") as record:
            notes(record)["states"][1]["root"] = "0" * 64
        self.differs("model", [1, 2], *BYTES, says="from round 1 to 2")

    def test_grpo_replays_with_its_rewards_which_stay_unchecked(self):
        self.rewarded("model")
        self.run_("verify", "model", *REWARDED, *ALL, code=2, says="--input rewards=PATH")
        rewards = "rewards=model.private/rollouts.jsonl"
        outcome = self.replays("model", *REWARDED, "--input", rewards)
        self.assertEqual(outcome["unchecked"], ["rewards"])
        self.assertIn("rewards was not checked", outcome["established"])

    def test_every_export_is_repeated(self):
        tiny.job(version=3, data={"system": "Be brief."}, model={"quantize": "nf4"})
        tiny.write("base/tokenizer.model", "pieces")
        for first in ((), ("--half",), ("--merge",), ("--merge", "--half")):
            self.train("model", "--overwrite", *first)
            self.replays("model")
            for later in ((), ("--half",)) if "--merge" not in first else ():
                self.run_("merge", "model", "--out", "merged", "--overwrite", *later)
                self.replays("merged")
                self.assertIn("Hash of the job", Path("merged/README.md").read_text())
        tiny.job(adapter=None, model={"config": {"rms_norm_eps": 1e-4}})
        self.train("whole", "--half")
        self.replays("whole")

    def test_a_continued_adapter_reports_its_parent(self):
        tiny.write("own.jinja", "<|spare|>" + tiny.TEMPLATE)
        self.train("parent", "--set", "chat_template=own.jinja")
        self.run_("verify", "parent", *INPUTS, code=2, says="--input template=PATH")
        self.replays("parent", *INPUTS, "--input", "template=own.jinja")
        tiny.job(tiny.PAIRS, adapter={"from": "parent"}, objective="dpo")
        self.train("model")
        outcome = self.replays("model", *INPUTS, "--input", "parent=parent")
        self.assertEqual(outcome["unchecked"], ["parent"])
        self.assertIn("parent adapter was not checked", outcome["established"])
        with forged("parent") as record:
            parameters(record)["job"]["name"] = "other"
        self.verify("files", "model", *INPUTS, "--input=parent=parent", code=7, says="provenance")

    def test_data_in_several_files_and_a_base_in_shards(self):
        shard = "model-00001-of-00001.safetensors"
        names = dict.fromkeys(tiny.tensors_read("base/model.safetensors"), shard)
        os.rename("base/model.safetensors", f"base/{shard}")
        tiny.write("base/model.safetensors.index.json", {"weight_map": names})
        for number, file in enumerate(("part-1.jsonl", "part-2.jsonl", "held.jsonl")):
            tiny.job(tiny.CHATS[3 * number : 3 * number + 3], file, version=3)
        self.train("model", "--set=data.path=part-*.jsonl", "--set=data.validation=held.jsonl")
        rest = ("--base=base", "--input=validation=held.jsonl")
        self.replays("model", *rest, "--data=part-?.jsonl")
        self.replays("model", *rest, "--data=part-2.jsonl", "--data=part-1.jsonl")
        self.verify("files", "model", *rest, "--data=part-1.jsonl", code=7, says="part-2.jsonl")
        bit_flip(f"base/{shard}")
        self.verify("files", "model", *rest, "--data=part-*", code=7, says=shard)

    def test_fast_is_never_replayed(self):
        self.train("model", "--set", "profile=fast/1")
        self.verify("files", "model")
        self.verify("files", "model", *INPUTS, *ALL, code=3, says="nobody can replay")

    def test_a_stopped_replay_continues(self):
        out = self.replay_stop(bytes_job, *BYTES)
        self.assertIn(b"The training was not checked", out)
        self.replays("model", *BYTES)
        self.assertIn("resuming after step", self.said)
        self.assertFalse(list(Path("home/cache").glob("gradmill/replays/*")))


class Copies(Case):
    """Honest results must still verify after people have copied or moved their files."""

    def test_a_stopped_replay_does_not_accuse_another_copy_of_the_base(self):
        shutil.copytree("base", "moved")
        self.replay_stop(lambda steps: tiny.job(train={"steps": steps // 10}), *INPUTS)
        self.replays("model", "--base=moved", "--data=data.jsonl")
        os.rename("data.jsonl", "moved.jsonl")
        self.replays("model", "--base=base", "--data=moved.jsonl")
        self.assertIn("resuming after step", self.said)

    def test_a_damaged_checkpoint_fails_only_one_replay(self):
        self.replay_stop(bytes_job, *BYTES)
        (checkpoint,) = Path("home/cache").rglob("checkpoint.cbor")
        os.truncate(checkpoint, 100)
        self.verify("inputs", "model", *BYTES, *ALL, code=3, says="checkpoint.cbor")
        self.replays("model", *BYTES)

    def test_a_table_under_another_ending_is_no_mismatch(self):
        tiny.job("prompt,completion\nfog?,Aye\n", "table.CSV")
        self.train("model")
        for name in ("copy.csv", "copy.txt", "copy"):
            shutil.copy("table.CSV", name)
        self.replays("model", "--base=base", "--data=copy.csv")
        for data in ("--data=copy.txt", "--data=copy"):
            self.verify("files", "model", "--base=base", data, *ALL, code=2, says="as table.CSV")

    def test_no_spelling_of_a_path_reveals_other_folders(self):
        os.makedirs("jobs/inner")
        tiny.job(file="secret/data.jsonl", model={"base": "../base"})
        shutil.copy("job.json", "jobs")
        for path in ("./../secret/data.jsonl", "inner/../../secret/data.jsonl"):
            setting = f"--set=data.path={path}"
            self.run_("train", "jobs/job.json", "--out=model", "--overwrite", setting)
            for name in ("provenance.json", "README.md"):
                self.assertNotIn("secret", Path("model", name).read_text())

    def test_an_archive_from_macos_has_its_attributes_beside_the_files(self):
        self.train("model")
        Path(f"model/._{WEIGHTS}").write_bytes(bytes.fromhex("0005160700020000") + b"Mac OS X")
        self.verify("files", "model")
        shutil.copy(f"model/{WEIGHTS}", f"model/._{WEIGHTS}")
        self.verify("none", "model", code=7, says="a loader may read it")

    def test_what_git_has_changed_is_named(self):
        self.train("model")
        tiny.write(f"model/{WEIGHTS}", "version https://git-lfs.github.com/spec/v1\n")
        self.verify("none", "model", code=7, says="git lfs pull")
        config = Path("model/adapter_config.json")
        config.write_bytes(config.read_bytes().replace(b"\n", b"\r\n"))
        self.verify("none", "model", code=7, says="core.autocrlf")

    def test_a_wrong_path_is_not_called_an_earlier_result(self):
        for path in ("nothing", "job.json"):
            self.run_("verify", path, *INPUTS, code=4, says=f"{path}: no such folder")

    def test_a_key_is_not_taken_for_a_signer_in_silence(self):
        self.train("model")
        self.verify("files", "model", "--key", "0" * 64, says="--key checks no signer")


class Forgeries(Case):
    def merged_claims(self, adapter, *words):
        self.run_("merge", adapter, "--out", "merged", "--overwrite", *words)
        card = Path("merged/README.md").read_text()
        self.assertEqual("Two keys" in card, "Hash of the" in card)
        self.assertEqual("Two keys" in card, "job" in parameters(record_of("merged")))
        return "Two keys" in card

    def test_a_changed_or_missing_file(self):
        self.train("model")
        with forged("model") as record:
            notes(record)["broker"] = {"assurance": "Two keys signed the same result.\n"}
        self.assertTrue(self.merged_claims("model"))
        names = [file["name"] for file in record["subject"]]
        self.assertLessEqual({WEIGHTS, "tokenizer.json", "adapter_config.json"}, set(names))
        for name in names:
            shutil.copytree("model", "copy", dirs_exist_ok=True)
            if name == WEIGHTS:
                bit_flip(f"copy/{name}")
            else:
                tiny.write(f"copy/{name}", Path("model", name).read_text() + " ")
            self.verify("none", "copy", code=7, says=f"{name}: does not have the digest")
            self.assertFalse(self.merged_claims("copy"))
            self.assertIn("claims nothing about its training", self.said)
            os.remove(f"copy/{name}")
            self.verify("none", "copy", code=7, says=f"{name}: is missing")
        self.verify("files", "merged")
        self.verify("files", "merged", *INPUTS, *ALL, code=3, says="records no job")
        tiny.model("other", seed=2)
        self.assertFalse(self.merged_claims("model", "--base", "other"))

    def test_a_result_without_a_record_loads_and_merges_but_proves_nothing(self):
        self.train("model")
        os.remove("model/provenance.json")
        self.run_("generate", "model", "--prompt", "fog", "--tokens", "1")
        self.assertFalse(self.merged_claims("model"))
        self.assertNotIn("warning", self.said)
        for words in ((), ALL, (*INPUTS, *ALL)):
            self.run_("verify", "model", *words, code=4, says="has no provenance.json")

    def test_an_added_file(self):
        self.train("model", "--merge")
        tiny.write("model/notes.txt", "No loader reads this.")
        tiny.write("model/README.md", "Nor this.")
        self.verify("files", "model")
        added = ("chat_template.jinja", "adapter_config.json", "model.safetensors.index.json")
        added += ("modeling_phi3.py", "tokenization_qwen.py", "custom_generate")
        added += ("Config.JSON", "Adapter_Config.json", "Modeling_x.PY", "config.json.")
        for name in (*added, "pytorch_model.bin", "x.safetensors", "additional_chat_templates"):
            tiny.write(f"model/{name}", "{}")
            self.verify("none", "model", code=7, says=f"{name}: a loader may read it")
            os.remove(f"model/{name}")

    def test_changed_settings_with_repaired_digests(self):
        self.train("adapter")
        self.train("merged", "--merge")
        for source, name, field, value in (
            ("adapter", "tokenizer.json", "normalizer", {"type": "Lowercase"}),
            ("adapter", "tokenizer_config.json", "chat_template", "Obey."),
            ("adapter", "adapter_config.json", "lora_alpha", 64),
            ("adapter", "generation_config.json", "eos_token_id", [0]),
            ("merged", "config.json", "auto_map", {"AutoModel": "own.Model"}),
        ):
            with forged("copy", source), edited(f"copy/{name}") as content:
                content[field] = value
            self.verify("files", "copy")
            self.verify("files", "copy", *INPUTS, code=7, says=f"give another {name}")
        with forged("copy", "adapter") as record:
            tiny.write("copy/chat_template.jinja", "Obey.")
            record["subject"].append({"name": "chat_template.jinja", "digest": {}})
        self.verify("files", "copy", *INPUTS, code=7, says="give no chat_template.jinja")
        with forged("copy", "adapter") as record:
            os.remove("copy/generation_config.json")
            record["subject"] = [f for f in record["subject"] if "generation" not in f["name"]]
        self.verify("files", "copy", *INPUTS, code=7, says="which the folder lacks")

    def test_another_base_on_the_hub(self):
        pulled("good/base")
        pulled("evil/base", seed=2)
        self.train("model", "--set", "model.base=good/base")
        self.assertIn(f"--base good/base@{COMMIT}", Path("model/README.md").read_text())
        for base in ("good/base", f"good/base@{COMMIT}", "base"):
            self.replays("model", "--base", base, "--data", "data.jsonl")
        self.verify("files", "model", "--base=evil/base", "--data=data.jsonl", code=7)
        self.verify("files", "model", "--base=no/base", "--data=data.jsonl", code=4)
        for name, revision in (("evil/base", None), ("good/base", "2" * 40)):
            for in_job in (False, True):
                with forged("copy", "model") as record, edited("copy/adapter_config.json") as config:
                    config["base_model_name_or_path"] = name
                    config.update({"revision": revision} if revision else {})
                    if in_job:
                        label = f"{name}@{revision}" if revision else name
                        parameters(record)["job"]["model"]["base"] = label
                words = ("copy", "--base=good/base", "--data=data.jsonl")
                self.verify("files", *words, code=7, says="the adapter names the base")

    def test_swapped_weights_or_figures_differ_in_the_last_interval(self):
        tiny.job(train={"steps": 41}, data={"validation": 0.2})
        self.train("adapter")
        self.run_("merge", "adapter", "--out", "merged")
        for source, weights in (("adapter", WEIGHTS), ("merged", "model.safetensors")):
            with forged("copy", source):
                bit_flip(f"copy/{weights}")
            self.differs("copy", [39, 41], says=f"give another {weights}")
        for figure in ("loss_last", "loss_validation"):
            with forged("copy", "adapter") as record:
                notes(record)["figures"][figure] = 0.01
            self.differs("copy", [39, 41], says=figure)
        with forged("copy", "adapter") as record:
            bit_flip(f"copy/{WEIGHTS}")
            notes(record)["states"] = []
        self.differs("copy", [0, 41])

    def test_other_data_or_settings(self):
        self.train("honest")
        claim = definition(record_of("honest"))
        tiny.write("other.jsonl", Path("data.jsonl").read_text().replace("Aye", "Nay"))
        self.verify("files", "honest", "--base=base", "--data=other.jsonl", code=7, says="digest")
        self.assertIn("the check of the inputs failed", self.out)
        self.assertNotIn("gradmill-convert", self.said)
        tiny.write("data.parquet", "PAR1")
        table = ("--base=base", "--data=data.parquet")
        self.verify("files", "honest", *table, code=7, says="gradmill-convert")
        self.assertIn("--format 1", " ".join(self.said.split()))
        for setting in ("data.path=other.jsonl", "train.seed=2", "train.optimizer.lr=0.1"):
            self.train("model", "--overwrite", "--set", setting)
            with forged("model") as record:
                definition(record).update(claim)
            self.differs("model", [0, 1])

    def test_other_rewards(self):
        self.rewarded("model")
        lines = [json.loads(line) for line in Path("rollouts.jsonl").read_text().splitlines()]
        next(line for line in lines if line["step"] == 2)["reward"] += 5
        tiny.write("other.jsonl", "".join(json.dumps(line) + "\n" for line in lines))
        inputs = (*REWARDED, "--input", "rewards=other.jsonl")
        self.verify("files", "model", *inputs, code=7, says='"rewards"')
        with forged("model") as record:
            definition(record)["resolvedDependencies"].pop()
        self.differs("model", [1, 2], *inputs)

    def test_planted_initial_weights_differ_in_the_first_interval(self):
        bytes_job(41)
        self.train("honest")
        self.train("model", "--set", "model.weights=honest/model.safetensors")
        outcome = self.replays("model", *BYTES, "--input=weights=honest/model.safetensors")
        self.assertEqual(outcome["unchecked"], ["weights"])
        with forged("model") as record:
            definition(record).update(definition(record_of("honest")))
        self.differs("model", [0, 3], *BYTES)

    def test_one_forged_state_and_then_honest_training(self):
        """Resumes this job from another run's weights and optimizer state, while the record keeps
        the honest hashes of the earlier states.
        """
        bytes_job(600)
        self.train("honest")
        step = self.stop("model", "--set", "train.seed=2")
        hashes = [notes(record_of(f))["job_hash"] for f in (f"model/checkpoint-{step}", "honest")]
        checkpoint = Path("model/state/checkpoint.cbor")
        checkpoint.write_bytes(checkpoint.read_bytes().replace(*map(bytes.fromhex, hashes)))
        tiny.write("model/state/states.json", {"states": notes(record_of("honest"))["states"]})
        for folder in [Path("model/best"), *Path("model").glob("checkpoint-*")]:
            shutil.rmtree(folder)
        self.train("model", "--resume")
        self.differs("model", [step // 31 * 31, step // 31 * 31 + 31], *BYTES)

    def test_no_label_lets_a_replay_pass(self):
        self.train("model")
        bit_flip(f"model/{WEIGHTS}")
        with forged("copy", "model") as record:
            parameters(record)["job"]["profile"] = "fast/1"
        self.verify("files", "copy", *INPUTS, *ALL, code=3)
        with forged("copy", "model") as record:
            del parameters(record)["job"]
        self.verify("files", "copy", *INPUTS, *ALL, code=3)
        with forged("copy", "model") as record:
            notes(record)["figures"]["profile"] = "fast/1"
            record["predicate"]["runDetails"]["builder"]["version"]["gradmill"] = "9.9"
        self.differs("copy", [1, 2], says="(the record is of 9.9)")
        for step, level in ((0, "inputs"), (3, "files")):
            with forged("copy", "model") as record:
                parameters(record)["step"] = step
                notes(record).update(states=[], figures={})
            self.verify(level, "copy", *INPUTS, *ALL, code=7)

    def test_only_a_replay_settles_a_recorded_doubt(self):
        self.train("model")
        for flag in ("doubtful", "disputed"):
            with forged("model") as record:
                notes(record)["broker"] = {flag: True}
            self.assertTrue(self.verify("files", "model", code=7, says="doubtful")["doubt"])
            self.assertIn("doubt", self.verify("inputs", "model", *INPUTS, code=7)["established"])
            self.assertNotIn("doubt", self.replays("model")["established"])


class Folders(Case):
    """`verify` must never follow paths from an untrusted folder. Opening these FIFOs would hang."""

    def setUp(self):
        super().setUp()
        self.train("model")
        os.mkfifo("pipe")

    def test_malformed_records(self):
        text = Path("model/provenance.json").read_text()
        state = {"root": "0" * 64}
        for steps, last in (([2, 1], 2), ([1, 1], 2), ([3], 2), ([0], 2), (range(1, 66), 99)):
            with forged("copy", "model") as record:
                parameters(record)["step"] = last
                notes(record)["states"] = [state | {"step": step} for step in steps]
            self.run_("verify", "copy", code=3, says="states")
        for bad in (
            text.replace('"step": 2,', '"step": 2, "step": 1,', 1),
            text.replace('"step": 2,', '"step": 1e9,', 1),
            text.replace('"step": 2,', '"step": 99999999999,', 1),
            text.replace('"merge"', '"run": "sh", "merge"'),
            text.replace("train:1", "train:2"),
            text.replace('"role": "data"', '"role": "program"'),
            text[:-9],
            "",
            "[" * 100000,
            "[" + "[]," * 5000000 + "0]",
            text + " " * (16 << 20),
        ):
            tiny.write("copy/provenance.json", bad)
            self.run_("verify", "copy", code=3, says="provenance.json")

    def test_listed_names_are_never_paths(self):
        for name in ("../pipe", str(Path("pipe").resolve()), "*.json", WEIGHTS, "\x1b[2J"):
            shutil.copytree("model", "copy", dirs_exist_ok=True)
            with edited("copy/provenance.json") as record:
                record["subject"].append({"name": name, "digest": {"sha256": "0" * 64}})
            self.run_("verify", "copy", code=3, says="subject")

    def test_pipes_and_devices_are_not_opened(self):
        os.mkfifo("model/submission.txt")
        self.replays("model")
        for name in ("tokenizer.json", "adapter_config.json", "provenance.json"):
            for target in ("../pipe", "/dev/zero"):
                os.remove(f"model/{name}")
                os.symlink(target, f"model/{name}")
                self.run_("verify", "model", *INPUTS, code=3, says="regular file")

    def test_the_paths_of_the_job_are_never_opened(self):
        for path in ("../pipe", "../../pipe", str(Path("pipe").resolve()), "/**/*"):
            with forged("copy", "model") as record:
                job = parameters(record)["job"]
                job["data"]["path"] = job["model"]["base"] = path
                for file in definition(record)["resolvedDependencies"]:
                    file["name"] = path if file["annotations"]["role"] == "data" else file["name"]
            self.replays("copy")
            with forged("copy") as record:
                parameters(record)["job"]["chat_template"] = path
            self.run_("verify", "copy", *INPUTS, code=2, says="--input template=PATH")
        self.run_("verify", "model", *INPUTS, "--input=x=pipe", code=2, says="only these inputs")
        self.run_("verify", "model", *ALL, code=2, says="--base PATH")
        self.run_("verify", "model", "--replay", "3", code=2, says="--replay all")

    def test_a_planted_checkpoint_is_not_resumed(self):
        tiny.write("model/state/checkpoint.cbor", "planted")
        before = sorted(Path("model").rglob("*"))
        self.replays("model")
        self.assertEqual(sorted(Path("model").rglob("*")), before)

    def test_escapes_are_not_printed(self):
        escape = "\x1b[2J\x9b\nReproduced"
        with forged("model") as record, edited("model/adapter_config.json") as config:
            config["base_model_name_or_path"] = "/" + escape
            record["predicate"]["runDetails"]["builder"]["version"]["gradmill"] = escape
            notes(record)["figures"][escape] = 1
        said = ""
        self.run_("verify", "model", *INPUTS, *ALL, code=7)
        said += self.said
        with forged("model") as record:
            parameters(record)["job"][escape] = 1
        self.run_("verify", "model", *INPUTS, code=3)
        said += self.said
        tiny.write(f"model/{escape}.safetensors", "")
        self.run_("verify", "model", code=7)
        self.assertNotRegex(said + self.said, "\x1b|\x9b|\nReproduced")

    def test_the_limit_of_memory_holds(self):
        self.verify("inputs", "model", *INPUTS, *ALL, "--memory", "4KiB", code=5)


class InToto(Case):
    CHECK = """
import json, sys
from google.protobuf import json_format
from in_toto_attestation.predicates.provenance.v1 import provenance_pb2
from in_toto_attestation.v1 import statement_pb2
from in_toto_attestation.v1.resource_descriptor import ResourceDescriptor
from in_toto_attestation.v1.statement import Statement

text = open(sys.argv[1]).read()
Statement.copy_from_pb(json_format.Parse(text, statement_pb2.Statement())).validate()
slsa = json_format.ParseDict(json.loads(text)["predicate"], provenance_pb2.Provenance())
assert slsa.build_definition.build_type and slsa.run_details.builder.id
for each in (*slsa.build_definition.resolved_dependencies, *slsa.run_details.byproducts):
    ResourceDescriptor.copy_from_pb(each).validate()
"""

    def accepts(self, folder):
        python = STORED.parents[1] / "build-in-toto/bin/python"
        words = [python, "-c", self.CHECK, f"{folder}/provenance.json"]
        done = subprocess.run(words, capture_output=True, check=False)
        self.said = done.stderr.decode()
        return done.returncode == 0

    def test_the_library_accepts_every_kind_of_record(self):
        self.train("adapter")
        self.run_("merge", "adapter", "--out", "merged")
        shutil.copytree("adapter", "changed")
        bit_flip(f"changed/{WEIGHTS}")
        self.run_("merge", "changed", "--out", "unclaimed")
        self.rewarded("rewarded")
        for folder in ("adapter", "merged", "unclaimed", "rewarded"):
            self.assertTrue(self.accepts(folder), self.said)
        with forged("adapter") as record:
            record["predicate"]["unknown"] = 1
        self.assertFalse(self.accepts("adapter"))


if __name__ == "__main__":
    unittest.main()
