"""No verb replaces or deletes a user's file that has one of its names: foreign.py GRADMILL"""

import os
import pathlib
import re
import shutil
import signal
import tarfile
import unittest
import unittest.mock

from verbs import COMMANDS, SLOW, Verbs, files, model, must, ready_await, run, said, start, write

MINE = '{"step": 1, "loss": 2.5, "version": 1, "note": "a year of work"}\n'
HASH = "5" * 64
# Names that a verb uses only for a while, or for other jobs than the one of this test.
PASSING = {
    "train": "state state/notes.txt state/run.json state/states.json state/checkpoint.cbor "
    "state/blobs/notes.txt state/new/notes.txt state/old/notes.txt config.json model.safetensors "
    "tokenizer.model prompt_defaults.json base_quantization.json Modelfile model.gguf",
    "fetch": "sites.csv adapter_model.safetensors.part model.safetensors config.json",
    "worker": f"hub/models--me--mine/weights blobs/{HASH} host paused last-use bases private/mine",
    "state": f"blobs/{HASH} second.txt base.manifest",
}


class Foreign(Verbs):
    def names_of(self, case):
        self.out_make()
        must(COMMANDS[case])
        written = [name for name in os.listdir("out") if not name.startswith(".")]
        self.assertTrue(written, case)
        below = [f"{name}/notes.txt" for name in written if os.path.isdir(f"out/{name}")]
        return written + below + PASSING.get(case.split()[0], "").split()

    def spared(self, command, name):
        """Returns whether the verb has worked. If it has not, it has also changed nothing."""
        self.out_make()
        write(f"out/{name}", MINE + " " * (2 << 20 if name.startswith("hub") else 0))
        before = files()
        code = run(command)
        self.assertEqual(files()[name], before[name], said())
        if code != 0:
            self.assertIn(code, (2, 3, 4), said())
            self.assertRegex(said(), r"\bout\b")
            self.assertNotRegex(said(), r"step +1\b|(?m:^job )")
            changed = {name for name in files().keys() - before.keys() if name != "lock"}
            # A sweep keeps its record, and a broker its empty folders.
            self.assertFalse(changed and not re.search("sweep|broker", command), changed)
        return code == 0

    def test_each_verb_refuses_or_spares(self):
        outcomes = set()
        for case, command in COMMANDS.items():
            for name in self.names_of(case):
                with self.subTest(case=case, name=name):
                    outcomes.add(self.spared(command, name))
        for command in SLOW:
            self.assertFalse(self.spared(command, "file"), command)
        self.assertEqual(outcomes, {True, False})

    def test_a_project_folder_keeps_its_own_files(self):
        self.out_make()
        for name in ("state/notes.txt", "README.md", "Modelfile", "runs/mine.txt"):
            write(f"out/{name}", MINE)
        before = files()
        must(COMMANDS["train"])
        must(COMMANDS["train anew"])
        must(COMMANDS["fetch anew"])
        self.assertLessEqual(before.items(), files().items())
        self.assertEqual(os.listdir("out/state"), ["notes.txt"])

    def test_only_the_same_job_is_fetched_over_a_result(self):
        self.out_make("adapter")
        before = files()
        self.assertEqual(run(COMMANDS["fetch"]), 4)
        self.assertIn("--overwrite", said())
        self.assertEqual(files(), before)
        must(COMMANDS["fetch anew"])
        must(COMMANDS["fetch"])
        must("verify out")
        self.assertEqual(run("fetch other --step 0 --out out"), 4)

    def test_a_changed_file_of_a_result_is_the_users(self):
        for name in ("generation_config.json", "adapter_model.safetensors"):
            self.out_make("submitted")
            with open(f"out/{name}", "a") as file:
                file.write(" ")
            before = files()
            for case in ("train anew", "fetch", "fetch anew"):
                self.assertEqual(run(COMMANDS[case]), 4, case)
                self.assertIn(f"out/{name}", said())
                self.assertEqual(files(), before)

    def test_files_in_a_checkpoint_outlive_it(self):
        for name in ("scores.jsonl", "README.md", "Modelfile", "LICENSE", "tokenizer.json"):
            self.out_make("adapter")
            write(f"out/best/{name}", MINE)
            must(COMMANDS["train anew"])
            self.assertEqual(pathlib.Path(f"out/best.kept/{name}").read_text(), MINE)
            self.assertNotEqual(files().get(f"best/{name}"), files()[f"best.kept/{name}"])

    def test_a_base_s_licence_does_not_keep_a_checkpoint(self):
        shutil.copytree("base", "licensed")
        write("licensed/LICENSE", "Do as you like.")
        self.out_make()
        for _ in range(2):
            must("train job.json --out out --overwrite --set model.base=licensed --set adapter=null")
        self.assertIn("best/LICENSE", files())
        self.assertFalse([name for name in files() if ".kept" in name])

    def test_the_best_weights_come_with_the_last(self):
        for name in ("adapter_model.safetensors", "best/adapter_model.safetensors"):
            self.assertEqual(files("submitted")[name], files("adapter")[name])
        best, last = (files(f)["adapter_model.safetensors"] for f in ("adapter/best", "adapter"))
        self.assertNotEqual(best, last)

    def test_an_adapter_knows_the_base_of_its_start(self):
        shutil.copytree("base", "changing")
        must("submit job.json --workers any --set name=late --set model.base=changing --wait")
        model("changing", seed=2)
        self.out_make()
        must("fetch late --out out")
        self.assertEqual(run("generate out --prompt fog --tokens 1"), 3)
        self.assertIn("other weights", said())
        must("generate out --prompt fog --tokens 1 --base base")
        self.assertNotIn("other weights", said())

    def test_another_machine_does_not_take_its_namesake_for_the_base(self):
        for name, more in (("plain", ""), ("nf4", "--set model.quantize=nf4")):
            shutil.rmtree("namesake", ignore_errors=True)
            shutil.copytree("base", "namesake")
            sets = f"--set name={name} --set model.base=namesake {more}"
            must(f"submit job.json --workers any {sets} --wait")
            self.out_make()
            with unittest.mock.patch.dict(os.environ, XDG_CACHE_HOME=os.path.abspath("far")):
                must(f"fetch {name} --out out/right")
                must(f"fetch {name} --out out/merged --merge")
                model("namesake", seed=2)
                self.assertEqual(run("generate out/right --prompt fog --tokens 1"), 3)
                self.assertEqual(run(f"fetch {name} --out out/wrong --merge"), 3)
                self.assertIn("other weights", said())
                must(f"fetch {name} --out out/wrong")
                self.assertEqual(run("generate out/wrong --prompt fog --tokens 1"), 3)
                must("generate out/wrong --prompt fog --tokens 1 --base base")

    def test_a_resumed_run_keeps_its_options(self):
        long = "train job.json --out out --set train.steps=100000 --set train.optimizer.lr=1e-4"

        def stop_after(step, options):
            process = start(f"{long} --json {options}")
            ready_await(process, f'"step":{step},')
            process.send_signal(signal.SIGINT)
            self.assertEqual(process.wait(), 9)
            return max(int(path.name[11:]) for path in pathlib.Path("out").glob("checkpoint-*"))

        self.out_make()
        step = stop_after(8, "--keep-checkpoints 100000 --half")
        step = stop_after(step + 2, "--resume")
        self.assertIn("checkpoint-1", os.listdir("out"))
        self.assertIn(b'"BF16"', files()[f"checkpoint-{step}/adapter_model.safetensors"])
        step = stop_after(step + 2, "--resume --forget-options")
        self.assertNotIn("checkpoint-1", os.listdir("out"))
        self.assertNotIn(b'"BF16"', files()[f"checkpoint-{step}/adapter_model.safetensors"])

    def test_results_of_earlier_releases_are_recognized(self):
        with tarfile.open(pathlib.Path(__file__).parents[1] / "stored/results.txz") as archive:
            archive.extractall("earlier")
        self.assertGreaterEqual(len(os.listdir("earlier")), 6)
        for name in os.listdir("earlier"):
            self.out_make(f"earlier/{name}")
            self.assertEqual(run(COMMANDS["train"]), 4, name)
            self.assertIn("--overwrite", said())
            must(COMMANDS["train anew"])
            must("verify out")
        shutil.rmtree("earlier")


if __name__ == "__main__":
    unittest.main()
