"""Tests that no training or data is ever discarded without a message: no_silent_loss.py GRADMILL"""

import contextlib
import csv
import io
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import unittest

from tiny_chat import (
    CHATS,
    MARKS,
    PAIRS,
    WIDTH,
    job,
    model,
    read,
    said,
    tensors_read,
    tokenizer,
    write,
)

PROGRAM = os.path.abspath(sys.argv.pop(1))
STORED = pathlib.Path(__file__).resolve().parents[1] / "stored"


def table(rows):
    """Returns the rows as CSV, the way pandas writes it, with lists encoded by json.dumps."""
    text = io.StringIO()
    writer = csv.DictWriter(text, list(rows[0]))
    writer.writeheader()
    writer.writerows(map(stringified, rows))
    return text.getvalue()


def stringified(row):
    return {k: json.dumps(v) if isinstance(v, (list, dict)) else v for k, v in row.items()}


class Case(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        model("base")

    def run_(self, *words, code=0):
        """Runs gradmill. Returns its stdout, or with --json the parsed last line. `self.told` gets
        all output.
        """
        done = subprocess.run([PROGRAM, *words], capture_output=True, check=False)
        out = done.stdout.decode(errors="replace")
        self.told = " ".join((done.stderr.decode() + out).split())
        self.assertEqual(done.returncode, code, self.told)
        return json.loads(out.splitlines()[-1]) if "--json" in words and code == 0 else out

    def train(self, out, *words, code=0):
        return self.run_("train", "job.json", "--json", "--out", out, *words, code=code)

    def dry(self, code=0):
        return self.run_("train", "job.json", "--json", "--dry-run", code=code)

    def learned(self):
        samples = self.dry()["data"]["samples"]
        return {"|".join(s["text"] for s in one["spans"] if s["learned"]) for one in samples}

    def saw(self, *phrases):
        for phrase in phrases:
            self.assertIn(phrase, self.told)

    def saw_no(self, phrase):
        self.assertNotIn(phrase, self.told)

    def stop(self, out, *words):
        """Interrupts a run after its first step, while its output waits to be read."""
        command = [PROGRAM, "train", "job.json", "--json", "--out", out, *words]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as run:
            run.stdout.readline()
            run.send_signal(signal.SIGINT)
            run.communicate()
        self.assertEqual(run.returncode, 9)


def nan_write(path, tensor, index):
    data = bytearray(pathlib.Path(path).read_bytes())
    size = int.from_bytes(data[:8], "little")
    entry = next(e for name, e in json.loads(data[8 : 8 + size]).items() if tensor in name)
    at = 8 + size + entry["data_offsets"][0] + index
    data[at : at + 4] = b"\xff" * 4
    pathlib.Path(path).write_bytes(data)


class Merging(Case):
    def test_an_adapter_with_nan_is_not_merged(self):
        job()
        self.train("ours")
        os.mkdir("adapter")
        for name in ("adapter_config.json", "adapter_model.safetensors"):
            shutil.copy(f"ours/{name}", "adapter")
        nan_write("adapter/adapter_model.safetensors", "lora_B", 0)
        self.run_("merge", "adapter", "--out", "merged", code=3)
        self.saw("NaN")
        self.assertFalse(os.path.exists("merged/model.safetensors"))

    def test_a_base_with_nan_in_an_unused_row_is_not_merged_and_the_training_is_kept(self):
        job()
        nan_write("base/model.safetensors", "embed_tokens", 2 * WIDTH * 262)
        self.train("whole", "--merge", code=3)
        self.saw("embed_tokens", "NaN")
        self.assertFalse(os.path.exists("whole/model.safetensors"))
        self.assertTrue(os.path.exists("whole/adapter_model.safetensors"))


class Editing(Case):
    def test_edited_weights_of_a_checkpoint_survive_overwrite(self):
        job(train={"steps": 6, "save_every": 2})
        self.train("run")
        later = os.path.getmtime("run/checkpoint-4/checkpoint.json") + 5
        edited, touched = (f"run/checkpoint-{n}/adapter_model.safetensors" for n in (2, 4))
        mine = pathlib.Path(edited).read_bytes()[:-4] + b"mine"
        pathlib.Path(edited).write_bytes(mine)
        for path in edited, touched:
            os.utime(path, (later, later))
        self.train("run", "--overwrite", "--set", "train.seed=2")
        kept = list(pathlib.Path("run").glob("*.kept*/adapter_model.safetensors"))
        self.assertEqual([path.read_bytes() for path in kept], [mine])


class Continuing(Case):
    def test_another_quantization_is_named(self):
        job(model={"quantize": "nf4"})
        self.train("nf4")
        job()
        self.train("plain")
        for start, quantize, phrase in [
            ("nf4", None, 'set "quantize": "nf4"'),
            ("nf4", "q8", "this job's is q8"),
            ("plain", "nf4", 'trained without "quantize"'),
        ]:
            own = {"quantize": quantize} if quantize else {}
            job(adapter={"from": start}, model=own, allow="unquantized_base")
            self.dry()
            self.saw(phrase)
        job(adapter={"from": "nf4"}, model={"quantize": "nf4"})
        self.dry()
        self.saw_no("warning")

    def test_another_base_is_named_and_so_is_a_merged_one(self):
        job()
        self.train("first")
        self.run_("merge", "first", "--out", "merged")
        model("other", seed=2)
        for base, phrase in [
            ("other", "has other weights"),
            ("merged", "another adapter merged in"),
        ]:
            job(adapter={"from": "first"}, model={"base": base})
            self.run_("train", "job.json", "--out", "second", code=3)
            self.saw(phrase)
            job(adapter={"from": "first"}, model={"base": base}, allow="other_base")
            self.dry()
            self.saw(phrase)
            self.run_("generate", "first", "--base", base, "--prompt", "a", "--tokens", "1")
            self.saw(phrase)

    def test_the_adapters_tokenizer_carries_over(self):
        job()
        self.train("first")
        tokenizer("first", [*MARKS[:3], "<answer>"])
        chat = {"messages": [said("user", "Fog?"), said("assistant", "<answer>")]}
        job([chat], adapter={"from": "first"})
        answer = self.dry()["data"]["samples"][0]["spans"][-1]
        self.assertEqual((answer["text"], answer["tokens"]), ("<answer><|im_end|>\n", 3))
        self.saw("the tokenizer of first is used")
        self.train("second")
        self.run_("merge", "second", "--out", "merged")
        for folder in ("second", "merged"):
            answer = self.run_(
                "generate", folder, "--prompt", "<answer>", "--tokens", "1", "--json"
            )
            self.assertEqual(answer["prompt_tokens"], [259])

    def test_its_end_token_and_the_template_in_its_config_carry_over(self):
        job()
        self.train("first")
        tokenizer("first", eos_token="<|spare|>")
        job([{"text": "Fog."}], adapter={"from": "first"})
        self.assertEqual(self.learned(), {"og.<|spare|>"})
        template = read("base/tokenizer_config.json")["chat_template"]
        tokenizer("first", chat_template=template.replace("<|im_end|>", "<|spare|>"))
        job(CHATS[:1], adapter={"from": "first"})
        self.assertEqual(self.learned(), {"Aye, fog.<|spare|>\n"})
        write("own.jinja", template)
        job(CHATS[:1], adapter={"from": "first"}, chat_template="own.jinja")
        self.assertEqual(self.learned(), {"Aye, fog.<|im_end|>\n"})
        self.saw("another chat template")

    def test_an_adapter_of_a_pretrained_sibling_takes_the_template_and_its_end(self):
        job()
        self.train("first")
        job(adapter={"from": "first"})
        expected = self.train("expected")["params"]
        write("first/tokenizer_config.json", {"eos_token": "<|spare|>"})
        self.assertEqual(self.train("second")["params"], expected)
        self.run_("merge", "first", "--out", "merged")
        for folder in ("second", "merged"):
            self.assertEqual(*(read(f"{f}/tokenizer_config.json") for f in (folder, "base")))

    def test_overrides_add_to_the_inherited_ones(self):
        job(model={"config": {"rope_theta": 500}})
        self.train("first")
        for config, phrase in [
            ({"rope_theta": 500.0}, None),
            ({"rope_theta": 600}, "another override of rope_theta"),
            ({"use_cache": False}, "no override of use_cache"),
        ]:
            job(adapter={"from": "first"}, model={"config": config})
            self.train("second", "--overwrite")
            self.saw(phrase) if phrase else self.saw_no("override")
            self.assertEqual(
                read("second/base_config_overrides.json"), {"rope_theta": 500} | config
            )

    def test_the_same_tokenizer_in_other_bytes_changes_no_hash(self):
        job()
        self.train("first")
        job(adapter={"from": "first"})
        self.train("before")
        write("first/tokenizer.json", json.dumps(read("first/tokenizer.json"), indent=3))
        self.train("after")
        cards = [pathlib.Path(out, "README.md").read_text() for out in ("before", "after")]
        self.assertEqual(*cards)

    def test_an_adapter_as_base_and_a_finished_folder_name_the_next_step(self):
        job()
        self.train("first")
        self.train("first", code=4)
        self.saw('"adapter.from"', "--overwrite")
        self.train("first", "--resume", code=4)
        self.saw("its run is complete", "in place of --resume")
        shutil.copytree("first", "trl/checkpoint-2")
        job(adapter={"from": "trl"})
        self.dry(code=4)
        self.saw("such as a checkpoint-N")
        self.run_("merge", "trl", "--out", "merged", code=4)
        self.saw("such as a checkpoint-N")
        job(model={"base": "first"})
        self.dry(code=4)
        self.saw('"adapter.from"')
        job(adapter="first")
        self.dry(code=3)
        self.saw('"adapter.from"')
        job(adapter={"from": "base"})
        self.dry(code=4)
        self.saw('name it as "model.base"')
        self.run_("train", "job.json", "--dry-run", "--set=model.base=null", code=3)
        self.saw("model.base: is missing")


class Losses(Case):
    def kept(self, start, exact, rounded):
        start, exact, rounded = map(tensors_read, (start, exact, rounded))
        rows = [row for n in exact for row in zip(start[n], exact[n], rounded[n])]
        return sum((r - s) * (e - s) for s, e, r in rows) / sum((e - s) ** 2 for s, e, _ in rows)

    def test_rounding_says_what_is_left(self):
        files = ("base/model.safetensors", "exact/model.safetensors", "half/model.safetensors")
        for words, fields in [
            (["--merge"], {"objective": "dpo", "rows": PAIRS}),
            (["--merge"], {"train": {"steps": 20, "optimizer": {"lr": 0.02}}}),
            ([], {"adapter": None}),
        ]:
            job(**fields)
            self.assertIsNone(self.train("exact", "--overwrite", *words)["update_kept"])
            told = self.train("half", "--overwrite", "--half", *words)["update_kept"]
            self.assertAlmostEqual(told, min(self.kept(*files), 1), 4)
            self.assertEqual("warning: rounding" in self.told, "train" not in fields, told)

    def test_merge_and_the_copies_of_an_adapter_say_it_too(self):
        job(PAIRS, objective="dpo", adapter={"modules_to_save": ["lm_head"]})
        self.assertLess(self.train("rounded", "--half")["update_kept"], 0.5)
        self.train("adapter")
        self.run_("merge", "adapter", "--out", "merged", "--half")
        self.saw("warning: rounding", "without --half", "bfloat16 keeps")

    def test_quantizing_a_fine_tuned_base_is_warned_of(self):
        job()
        self.train("tuned", "--merge")
        job(model={"base": "tuned", "quantize": "nf4"})
        self.dry()
        self.saw("can undo most of its training")

    def test_a_token_that_cannot_be_learned_is_named(self):
        def zeros(rows):
            rows[258] = [0] * WIDTH

        def tiny(rows):
            rows[258] = [x / 50 for x in rows[258]]

        def alike(rows):
            rows[257:] = [[x + i / 999 for x in rows[257]] for i in range(7)]

        for head in (zeros, tiny, alike, None):
            model("base", head=head)
            job()
            self.dry(code=3 if head else 0)
            self.assertEqual("cannot learn to write <|im_end|>" in self.told, head is not None)
        model("base", head=zeros)
        self.dry(code=3)
        self.saw('"up_proj", "down_proj", "lm_head"]')
        for adapter in ({"modules_to_save": ["lm_head"]}, {"modules": ["q_proj", "lm_head"]}):
            job(CHATS[:1], adapter=adapter, train={"steps": 80, "optimizer": {"lr": 0.02}})
            self.train("out", "--overwrite")
            self.saw_no("cannot learn")
            asked = ("generate", "out", "--chat", "--prompt", "fog?", "--temperature", "0")
            self.assertEqual(self.run_(*asked), "Aye, fog.\n")

    def test_a_run_that_ends_worse_says_so(self):
        job(train={"steps": 60, "optimizer": {"lr": 0.01}}, data={"validation": 0.2})
        self.train("good")
        self.saw_no("better before")
        worse = {"adapter": {"from": "good"}, "train": {"optimizer": {"lr": 2}}}
        job(**worse, data={"validation": 0.2})
        self.run_("train", "job.json", "--out", "worse")
        self.saw("no step beat the start", "start the model was better")
        self.assertIn("no step beat the start", pathlib.Path("worse/README.md").read_text())
        job(**worse)
        self.train("unchecked")
        self.saw("may have been better")


class Resuming(Case):
    LONG = {"steps": 900, "seq": 24, "eval_every": 900}  # noqa: RUF012 - more than a pipe holds

    def test_it_says_where_it_starts_and_what_has_changed(self):
        job(train=self.LONG, data={"validation": 0.2})
        self.stop("out", "--merge")
        self.train("out", "--resume", "--set", "train.optimizer.lr=0.1", code=7)
        self.saw("train.optimizer.lr was 0.0005 and is 0.1")
        self.train("out", "--resume", "--set", 'adapter.modules=["q_proj"]', code=3)
        self.saw("adapter.modules was not set")
        job(CHATS[::-1], train=self.LONG, data={"validation": 0.2})
        self.train("out", "--resume", code=7)
        self.saw("its data or its weights have changed")
        job(train=self.LONG, data={"validation": 0.2})
        first = json.loads(pathlib.Path("out/log.jsonl").read_text().splitlines()[0])
        done = self.train("out", "--resume")
        self.saw("resuming after step")
        self.assertIn("model.safetensors", os.listdir("out"))
        self.assertEqual(done["loss_validation_first"], first["loss_validation"])

    def test_without_a_state_it_says_that_it_starts_over(self):
        job(train={"save_every": 1})
        self.train("first")
        shutil.copytree("first/checkpoint-1", "second/checkpoint-1")
        self.train("second", "--resume")
        self.saw("starts from step 0", "checkpoint-1 is not used")

    def test_stored_runs_end_as_they_would_have(self):
        for name in ("stopped-misread", "stopped-overrides", "stopped-fast", "stopped-fast4"):
            with tarfile.open(STORED / f"{name}.txz") as archive:
                archive.extractall(name)
            with contextlib.chdir(name):
                expected = pathlib.Path("params.txt").read_text().strip()
                self.assertEqual(self.train("out", "--resume")["params"], expected)
                self.saw("resuming after step")
                self.saw_no("other weights")
                self.assertEqual("an earlier release began" in self.told, "misread" in name)
                self.assertEqual("marks it as bad" in self.told, "misread" in name)

    def test_overwrite_replaces_a_result_and_nothing_else(self):
        write("own.jinja", read("base/tokenizer_config.json")["chat_template"] + "{# own #}")
        job(chat_template="own.jinja", train={"save_every": 1}, model={"quantize": "q8"})
        self.train("out")
        write("out/notes.txt", "mine")
        before = sorted(os.listdir("out"))
        for start in ("out", "out/checkpoint-1"):
            job(adapter={"from": start})
            self.train("out", "--overwrite", code=2)
        job([{"neither": 1}])
        self.train("out", "--overwrite", code=3)
        self.assertEqual([name for name in sorted(os.listdir("out")) if name != "state"], before)
        job(adapter=None)
        self.assertEqual(self.train("out", "--overwrite"), self.train("fresh"))
        self.assertEqual(set(os.listdir("out")), {"notes.txt", *os.listdir("fresh")})
        self.train("base", "--overwrite", code=4)
        job(train={"save_every": 1})
        self.train("saved")
        shutil.copytree("saved/checkpoint-2", "killed/checkpoint-2")
        job()
        self.train("killed", "--overwrite")
        self.assertNotIn("checkpoint-2", os.listdir("killed"))
        job()
        self.train("adapter")
        self.run_("merge", "adapter", "--out", "merged")
        self.run_("merge", "adapter", "--out", "merged", "--overwrite", "--half")
        for out in ("adapter", "base", "fresh"):
            self.run_("merge", "adapter", "--out", out, "--overwrite", code=4)

    def test_overwrite_knows_whose_files_it_finds(self):
        job()
        model("foreign")
        write("foreign/log.jsonl", '{"step":1,"loss":2.0,"learning_rate":0.1}')
        self.train("foreign", "--overwrite", code=4)
        self.train("own")
        mine = [
            f"own/{name}" for name in ("config.json", "tokenizer.model", "processor_config.json")
        ]
        for name in mine:
            write(name, "{}")
            self.train("own", "--overwrite", code=4)
            self.assertEqual(read(name), {})
            os.remove(name)
        shutil.copy("foreign/model.safetensors", "own")
        self.train("own", "--overwrite", code=4)
        self.saw("Gradmill did not write it")
        job()
        write("base/LICENSE", "Theirs.")
        write("out/own.jinja", read("base/tokenizer_config.json")["chat_template"])
        job(chat_template="out/own.jinja")
        for _ in range(2):
            self.train("out", "--overwrite")
            self.saw_no("is kept")
        os.remove("base/LICENSE")
        write("out/README.md", "My own words.")
        self.train("out", "--overwrite")
        self.saw("out/README.md is kept", "out/LICENSE is kept")
        job(chat_template="out/chat_template.jinja")
        self.train("out", "--overwrite", code=2)
        self.saw("starts from out/chat_template.jinja")

    def test_merge_stays_out_of_a_running_run_and_names_a_stopped_one(self):
        job()
        self.train("adapter")
        job(train=self.LONG, data={"validation": 0.2})
        command = [PROGRAM, "train", "job.json", "--json", "--out", "out"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as run:
            run.stdout.readline()
            self.run_("merge", "adapter", "--out", "out", code=6)
            run.send_signal(signal.SIGINT)
            run.communicate()
        self.run_("merge", "adapter", "--out", "out", "--overwrite", code=4)
        self.saw("holds a stopped run")
        self.run_("merge", "adapter", "--out", "merged")
        shutil.copytree("merged", "out", dirs_exist_ok=True)
        self.train("out", "--resume", code=4)
        self.saw("move it away")
        self.saw_no("--overwrite")
        shutil.rmtree("out/state")
        self.run_("merge", "adapter", "--base", "out", "--out", "out", "--overwrite", code=4)
        self.saw("the merge reads this folder")


class Records(Case):
    def sources(self, rows, **fields):
        """Writes the job three times, and yields each data file's name: for JSON Lines, for JSON
        Lines with lists as strings (as in a data frame), and for CSV.
        """
        for content, file in (
            (rows, "a.jsonl"),
            (map(stringified, rows), "b.jsonl"),
            (table(rows), "c.csv"),
        ):
            job(content, file, **fields)
            yield file

    def test_every_source_gives_the_same_samples(self):
        history = {"instruction": "Tide?", "output": "High.", "history": [["Fog?", "No."]]}
        shared = {side: {"from": "gpt", "value": side} for side in ("chosen", "rejected")}
        shared["conversations"] = [{"from": "human", "value": "Fog?"}]
        question = {"columns": {"instruction": "q", "output": "a"}}
        for rows, fields in [
            (PAIRS, {"objective": "dpo"}),
            ([{"prompt": p["prompt"], "completion": p["chosen"]} for p in PAIRS], {}),
            ([shared], {"objective": "dpo"}),
            ([history], {"train": {"seq": 96}}),
            ([{"input_ids": [5, 6, 7], "labels": [-100, 6, 7]}], {}),
            ([{"q": "2 + 2?", "a": a} for a in (4, True, 0.1)], {"data": question}),
            ([{"q": 12, "a": a} for a in (100.0, -2.5e-7, 1e22)], {"data": question}),
        ]:
            first, *others = [self.dry()["data"] for _ in self.sources(rows, **fields)]
            self.assertEqual(others, [first, first])

    def test_messages_in_other_strings_are_refused_or_counted(self):
        job([{"prompt": str(PAIRS[0]["prompt"]), "completion": "Aye."}])
        self.dry(code=3)
        self.saw("json.dumps")
        job([{"text": json.dumps(CHATS[0]["messages"])}], allow="messages_as_text")
        self.dry()
        self.saw("In 1 record, a string looks like messages")
        quoted = json.dumps(PAIRS[0]["prompt"])
        for prompt, completion in ((quoted + " Rate it:", "Good."), ("Ask in JSON:", quoted)):
            rows = [{"prompt": prompt, "completion": completion}]
            job(rows, train={"seq": 96}, allow="messages_as_text")
            self.assertEqual(self.learned(), {completion + "<|im_end|>"})
            self.saw("In 1 record, a string looks like messages")

    def test_a_bad_record_is_never_learned_in_silence(self):
        answered = [
            {"prompt": "Fog?", "completion": "No."},
            CHATS[0],
            {"instruction": "a", "output": "b"},
        ]
        marks = [("label", False), ("label", 0), ("Label", 0.0), ("kto_tag", False), ("weight", 0)]
        for record, (field, value) in zip(answered * 2, marks):
            for _ in self.sources([record | {field: not value}, record | {field: value}]):
                self.dry(code=3)
                self.assertIn(f'"{field.lower()}"', self.told.lower())
        for _ in self.sources([{"text": "Dull.", "label": 0}]):
            self.dry()
            self.saw('In 1 record, a field such as "label" is 0')
        for label in (-1, "bad"):
            for _ in self.sources([answered[0] | {"label": label}]):
                self.dry(code=3)
                self.saw("marks the answer as bad")
        for _ in self.sources([answered[0] | {"label": number} for number in range(3)]):
            self.dry()
            self.saw('not read: "label"', "In 1 record, a field such as")
        write("held.jsonl", json.dumps(answered[0] | {"label": 0}))
        job([answered[1] | {"label": 2}], data={"validation": "held.jsonl"})
        self.dry()
        for _ in self.sources([answered[0] | {"label": False}], data={"columns": {"label": None}}):
            self.dry()

    def test_strings_that_bypass_the_template_are_told_how_to_use_it(self):
        pairs = [{"q": "Fog?", "chosen": "Aye.", "rejected": "No."}]
        job(pairs, objective="dpo", data={"columns": {"prompt": "q"}})
        self.dry()
        self.saw('set "columns": {"instruction": "q"} in')
        job(pairs, objective="dpo", data={"columns": {"instruction": "q"}})
        self.assertEqual(self.learned(), {"Aye.<|im_end|>\n", "No.<|im_end|>\n"})
        for prompt in ("Fog?", "<|im_start|>user\nFog?<|im_end|>"):
            job([{"prompt": prompt, "completion": "Aye."}])
            self.dry()
            self.assertEqual('"output": "completion"}' in self.told, prompt == "Fog?")

    def test_whole_numbers_are_integers_where_the_schema_says_so(self):
        integer = {"type": "integer"}
        for schema, given, written in [
            (integer | {"default": 1.0}, 2.0, "2"),
            (integer, 2.5, "2.5"),
            ({"type": "number"}, 2.0, "2.0"),
            ({"anyOf": [{"$ref": "#/$defs/S"}]}, {"k": 3.0}, '{"k": 3}'),
            ({"anyOf": [integer, {"type": "null"}]}, -3.0, "-3"),
            ({"$ref": "#/$defs/S"}, {"k": 3.0, "other": None}, '{"k": 3}'),
            ({"prefixItems": [integer, {"type": "number"}]}, [1.0, 2.0], "[1, 2.0]"),
            ({"type": ["integer", "number"]}, 2.0, "2.0"),
            (
                {"type": "array", "items": {"properties": {"k": integer}}},
                [{"k": 1.0}],
                '[{"k": 1}]',
            ),
        ]:
            tool = {
                "name": "f",
                "parameters": {
                    "properties": {"n": schema},
                    "$defs": {"S": {"properties": {"k": integer}}},
                },
            }
            call = said("assistant", "", tool_calls=[{"name": "f", "arguments": {"n": given}}])
            job([{"messages": [said("user", "?"), call], "functions": [tool]}], train={"seq": 440})
            self.assertIn(f'{{"n": {written}}}', self.learned().pop())
            self.assertEqual("These are written as 2" in self.told, written != json.dumps(given))
            self.saw_no("1.0")

    def test_what_the_loss_lacks_or_gains_is_counted(self):
        for answer in ("<think>a</think>One.<think>b</think>Two.", "<think>a</think>Two."):
            job(
                [{"messages": [said("user", "One?"), said("assistant", answer)]}], train={"seq": 96}
            )
            self.dry(code=3 if "One." in answer else 0)
            self.assertEqual("leaves out a part of the last answer" in self.told, "One." in answer)
        longer = [*PAIRS[0]["chosen"], said("user", "Sure?"), said("assistant", "Aye.")]
        job([PAIRS[0] | {"chosen": longer}], objective="dpo", train={"seq": 96})
        self.dry(code=3)
        self.saw("in 1 of 1 records, an answer of the pair has turns of the user")

    def test_a_generation_prompt_that_no_sample_has(self):
        turns = "{% for m in messages %}<|im_start|>{{ m.role }}\n{{ m.content }}<|im_end|>\n"
        asks = "{% endfor %}{% if add_generation_prompt %}<|im_start|>assistant\n"
        for ending in ("", "<think></think>"):
            with open("own.jinja", "w", encoding="utf-8") as file:
                file.write(turns + asks + ending + "{% endif %}")
            chat = {"messages": [said("user", "One?"), said("assistant", "Two.")]}
            job([chat], train={"seq": 96}, chat_template="own.jinja")
            self.dry(code=3 if ending else 0)
            self.assertEqual("prompted otherwise than it was trained" in self.told, bool(ending))

    def test_a_column_of_reasoning(self):
        columns = {"instruction": "q", "reasoning": "why", "output": "a"}
        for _ in self.sources(
            [{"q": "Fog?", "why": "Grey.", "a": "Aye."}], data={"columns": columns}
        ):
            self.assertEqual(self.learned(), {"<think>Grey.</think>Aye.<|im_end|>\n"})
            self.saw_no("not read")

    def test_files_that_are_no_data(self):
        write("set/README.md", "# Chats of the harbour")
        job(file="set/chats.jsonl", data={"path": "set/*"})
        self.dry()
        self.saw("1 of the 2 files is learned as plain text, such as README.md")
        for path, code, phrase in [("set", 4, "FOLDER/train*"), ("org/chats", 4, "hf://datasets")]:
            job(data={"path": path})
            self.dry(code)
            self.saw(phrase)
        job("<html>Forbidden</html>", "train.parquet")
        self.dry(code=3)
        pathlib.Path("train.arrow").write_bytes(b"\xff\xff\xff\xff\x10\0\0\0")
        job(data={"path": "train.arrow"})
        self.dry(code=3)
        self.saw("gradmill init")
        job("version https://git-lfs.github.com/spec/v1\nsize 9\n", "book.txt")
        self.dry(code=3)

    def test_refusals_name_the_column_and_the_next_step(self):
        job([{"q": "Fog?", "a": None}], data={"columns": {"instruction": "q", "output": "a"}})
        self.dry(code=3)
        self.saw('"a" is null', "remove the records")
        job([{"instruction": "Sum up.", "Input": "Fog.", "output": "Grey."}])
        self.dry()
        self.saw('set "columns": {"input": "Input"} in')
        job(CHATS[:1], data={"validation": 0.5}, train={"batch": 1})
        self.dry(code=3)
        self.saw('add data, or set "validation": 0')
        job(train={"schedule": "cosine"})
        self.dry(code=3)
        self.saw('{"name": "cosine"}')
        job([{"text": "Aye.", "prompt": "Fog?"}])
        self.dry(code=3)
        self.saw('{"completion": "text"}', '{"prompt": null}')
        for count, phrase in [(1, "1 step"), (8, '"batch": 8')]:
            job(CHATS[:count])
            self.run_(
                "train", "job.json", "--dry-run", "--set=train.batch=null", "--set=train.steps=1"
            )
            self.saw(phrase)


class Configs(Case):
    def test_a_field_that_transformers_ignores_is_a_warning(self):
        job()
        plain = self.train("plain")["params"]
        rope = {"rope_type": "default", "attn_factor": 0.88}
        model("base", model_name="x", auto_map={"AutoModel": "a.B"}, rope_scaling=rope)
        self.assertEqual(self.train("out")["params"], plain)
        self.saw("model_name is ignored", "auto_map is ignored", "attention_factor")
        model("base", **{f"note_{i}": i for i in range(300)})
        job(adapter={"from": "out"}, model={"quantize": "q8"})
        self.dry()
        self.saw("more fields are ignored", 'trained without "quantize"')

    def test_a_field_that_only_gradmill_reads_is_named(self):
        os.remove("base/model.safetensors")
        config = {"model_type": "olmo3", "rope_parameters": {"rope_type": "linear", "factor": 2}}
        job(model={"config": config})
        self.dry()
        self.saw("rope_parameters names no type of layer")

    def test_a_refused_field_is_overridden_as_the_message_says(self):
        job()
        plain = self.train("plain")["params"]
        model("base", rope_scaling={"rope_type": "dynamic"})
        self.dry(code=3)
        self.saw('"config": {"rope_scaling": {"rope_type": VALUE}} in "model"')
        self.assertEqual(self.train("set", "--set=model.config.rope_scaling=null")["params"], plain)
        overrides = {"config": {"rope_scaling": {"rope_type": None}}}
        job(model=overrides)
        self.assertEqual(self.train("adapter")["params"], plain)
        job(adapter={"from": "adapter"})
        self.train("second")
        self.run_("merge", "second", "--out", "merged")
        job(model=overrides, adapter=None)
        self.train("whole")
        for folder in ("second", "merged", "whole"):
            self.run_("generate", folder, "--prompt", "a", "--tokens", "1")
        self.assertEqual(read("merged/config.json")["rope_scaling"], {})
        self.assertFalse(os.path.exists("merged/base_config_overrides.json"))

    def test_a_dry_run_does_without_shards(self):
        os.remove("base/model.safetensors")
        write(
            "base/model.safetensors.index.json", {"weight_map": {"lm_head.weight": "a.safetensors"}}
        )
        job()
        self.dry()
        self.train("out", code=4)
        self.saw("a.safetensors")

    def test_sentencepieces_file_is_carried_without_changing_a_hash(self):
        job()
        write("mine/tokenizer.model", "mine")
        self.train("mine", code=4)
        self.assertEqual(pathlib.Path("mine/tokenizer.model").read_text(), "mine")
        self.train("without")
        pathlib.Path("base/tokenizer.model").write_bytes(b"\xff\0\xfe")
        self.train("with")
        self.run_("merge", "without", "--out", "merged")
        for folder in ("with", "merged"):
            self.assertEqual(pathlib.Path(folder, "tokenizer.model").read_bytes(), b"\xff\0\xfe")
        cards = [pathlib.Path(out, "README.md").read_text() for out in ("with", "without")]
        self.assertEqual(*cards)

    def test_the_arguments_of_trl_get_hints(self):
        job()
        for setting, phrase in [
            ("train.gradient_accumulation_steps=4", '"train.shards"'),
            ("train.optimizer.adam_beta1=0.9", '"train.optimizer.betas"'),
            ("train.weight_decay=0.1", '"train.optimizer.weight_decay"'),
            ("model.load_in_4bit=true", '"nf4"'),
            ("adapter.lora_dropout=0.05", "leave it out"),
        ]:
            self.train("out", "--set", setting, code=3)
            self.saw(phrase)

    def test_top_p_narrows_the_choice(self):
        asked = ("generate", "base", "--prompt", "a", "--tokens", "20", "--json")
        greedy = self.run_(*asked, "--temperature", "0")
        self.assertEqual(self.run_(*asked, "--top-p", "0.001"), greedy)
        self.assertEqual(self.run_(*asked, "--top-p", "1"), self.run_(*asked))
        self.assertNotIn(self.run_(*asked, "--top-p", "0.5"), (greedy, self.run_(*asked)))
        self.run_(*asked, "--top-p", "1.5", code=2)


if __name__ == "__main__":
    unittest.main()
