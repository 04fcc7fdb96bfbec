"""Compares token ids and loss masks with transformers and TRL, for every template that trl ships.

    compare_records.py FOLDER RECORD_TOKENS [--count N] [--only REGEX] [--trainers REGEX] [--verbose]

The records are seeded random conversations with tools and reasoning.

- Ids are compared with apply_chat_template.
- Masks are compared with return_assistant_tokens_mask: of the template itself if it has
  {% generation %} blocks, else of its *_training.jinja twin where both give the same text, and with
  the rendered prefixes where these are prefixes of the whole.
- Completions and preference pairs go through _prepare_dataset of SFTTrainer and DPOTrainer.

Every other id or mask is a failure, and so is a refusal for a reason that is not in REFUSALS.
"""

import argparse
import collections
import datetime
import json
import os
import pathlib
import random
import re
import subprocess
import sys
import types

import datasets
import tokenizers
import transformers
import trl
import trl.trainer.dpo_trainer
import trl.trainer.sft_trainer
from transformers.utils import chat_template_utils

TEMPLATES = pathlib.Path(trl.__file__).parent / "chat_templates"
MARK = re.compile(r"<\|[^<>\s'\"{}]+>|<[^<>\s'\"{}]+\|>|<｜[^<>]+｜>|</?[a-z_]+>|\[/?[A-Z_]+\]")
WORDS = [
    "tide",
    "buoy",
    "fog",
    "keel",
    "north",
    "42",
    "fathoms",
    "naïve",
    "灯台",
    "🌊",
    "it's",
    '"so"',
    "a&b",
    "(x)",
    "end.",
    "<b>",
]
REFUSALS = {
    "leaves out the field": "the template leaves out the tools",
    "leaves out its reasoning": "the template leaves out the reasoning of the last turn",
    'leaves out its "tool_calls"': "the template leaves out tool calls",
    'leaves out its "content"': "the template leaves out the text beside a tool call",
    "leaves out this message": "the template leaves out a message",
    "cannot tell which tokens": "the mask is ambiguous",
    "block of the chat template holds": "the mask is ambiguous",
}


class FixedDate(datetime.datetime):
    @classmethod
    def now(cls, tz=None):
        return cls(2024, 7, 26)


chat_template_utils.datetime = FixedDate


def text(draw):
    words = [*draw.choices(WORDS, k=draw.randint(1, 4)), f"w{draw.randrange(10**6)}"]
    draw.shuffle(words)
    return draw.choice(["", "", "", " ", "\n"]) + " ".join(words) + draw.choice(["", "", "", "\n"])


def answer(draw, reasons, **more):
    message = {"role": "assistant", "content": text(draw), **more}
    if reasons and draw.random() < 0.7:
        message["reasoning_content"] = text(draw)
    return message


def conversation(draw, turns, source):
    """Returns a random conversation. Tools and reasoning are rare if the template ignores them."""
    calls = draw.random() < (0.5 if "tools" in source else 0.05)
    reasons = draw.random() < (
        0.5 if re.search(r"reasoning_content|[.'\"]thinking", source) else 0.05
    )
    messages = [{"role": "system", "content": text(draw)}] if draw.random() < 0.4 else []
    for _ in range(turns):
        messages.append({"role": "user", "content": text(draw)})
        while calls and draw.random() < 0.5:
            name, key = draw.choice(["get_tide", "get_wind"]), f"{draw.randrange(10**9):09}"
            function = {"name": name, "arguments": {"port": text(draw), "days": draw.randint(1, 9)}}
            call = {"type": "function", "id": key, "function": function}
            messages.append(answer(draw, reasons, content="", tool_calls=[call]))
            messages.append(
                {"role": "tool", "name": name, "tool_call_id": key, "content": text(draw)}
            )
        messages.append(answer(draw, reasons))
    record = {"messages": messages}
    if calls:
        fields = {
            "port": {"type": "string", "description": "Where"},
            "days": {"type": "integer", "description": "How long"},
        }
        schema = {"type": "object", "properties": fields, "required": ["port"]}
        record["tools"] = [
            {
                "type": "function",
                "function": {"name": name, "description": "Looks it up", "parameters": schema},
            }
            for name in ("get_tide", "get_wind")
        ]
    if draw.random() < 0.15:
        record["chat_template_kwargs"] = {"enable_thinking": draw.random() < 0.5}
    return record


def tokenizer_make(folder, sources):
    """Builds a byte-level tokenizer with some merges that cross turn boundaries, and the templates'
    markers as special tokens.
    """
    alphabet = sorted(tokenizers.pre_tokenizers.ByteLevel.alphabet())
    merges = [("Ċ", "Ċ"), ("Ġ", "t"), ("Ġ", "f"), ("Ġ", "w"), ("e", "n"), ("Ġ", "Ċ")]
    vocab = {token: i for i, token in enumerate(alphabet + [a + b for a, b in merges])}
    core = tokenizers.Tokenizer(tokenizers.models.BPE(vocab, merges))
    core.pre_tokenizer = tokenizers.pre_tokenizers.ByteLevel(add_prefix_space=False)
    core.decoder = tokenizers.decoders.ByteLevel()
    marks = sorted({mark for source in sources for mark in MARK.findall(source)} - {"<b>"})
    core.add_special_tokens(["<BOS>", "<EOS>", *marks])
    core.post_processor = tokenizers.processors.TemplateProcessing(
        single="<BOS> $A", special_tokens=[("<BOS>", core.token_to_id("<BOS>"))]
    )
    core.save(str(folder / "tokenizer.json"))
    names = {"bos_token": "<BOS>", "eos_token": "<EOS>"}
    (folder / "tokenizer_config.json").write_text(json.dumps(names))
    return transformers.PreTrainedTokenizerFast(tokenizer_object=core, **names)


def shown(tokenizer, ids, mask):
    parts = [
        f"⟦{tokenizer.decode([i])}⟧" if m else tokenizer.decode([i]) for i, m in zip(ids, mask)
    ]
    return repr("".join(parts).replace("⟧⟦", ""))


class Comparison:
    def __init__(self, options, path):
        self.options, self.path = options, path
        self.source = path.read_text()
        twin = path.with_name(path.stem + "_training.jinja")
        self.twin = twin.read_text() if twin.exists() else None
        self.marked = re.search(r"{%-?\s*generation\s*-?%}", self.source) is not None
        self.tokenizer = tokenizer_make(options.folder, [self.source, self.twin or ""])
        self.tokenizer.chat_template = self.source
        self.counts = collections.Counter()

    def ours(self, records, objective):
        lines = "".join(json.dumps(record) + "\n" for record in records)
        command = [self.options.program, self.options.folder, self.path, objective]
        done = subprocess.run(
            command, input=lines.encode(), stdout=subprocess.PIPE, check=True, timeout=300
        )
        return [json.loads(line) for line in done.stdout.splitlines()]

    def apply(self, record, count=None, source=None, **more):
        """Applies the chat template with transformers, and returns None if it refuses the record.
        """
        try:
            return self.tokenizer.apply_chat_template(
                record["messages"][:count],
                tools=record.get("tools"),
                chat_template=source,
                **record.get("chat_template_kwargs", {}),
                **more,
            )
        except Exception:  # noqa: BLE001 (templates raise whatever Python does)
            return None

    def count(self, outcome, *details):
        self.counts[outcome] += 1
        if self.counts[outcome] == 1 and details and (self.options.verbose or "FAILED" in outcome):
            print(f"{self.path.stem}: {outcome}", *details, sep="\n    ")

    def refused(self, record, result, theirs):
        if "error" not in result:
            return False
        why = next((why for part, why in REFUSALS.items() if part in result["error"]), None)
        # This refusal is valid only if transformers' text really loses something too.
        if why and "leaves out" in why:
            whole = self.tokenizer.decode([i for ids in theirs for i in ids])
            said = re.findall(r"w\d+|Looks it up", json.dumps(record, ensure_ascii=False))
            why = None if all(word in whole for word in said) else why
        self.count(f"refused: {why}" if why else "FAILED: refused", result["error"])
        return True

    def masks(self, outcome, ids, ours, theirs, differs="FAILED: other mask"):
        if ours == theirs:
            self.count(outcome)
        else:
            self.count(
                differs, shown(self.tokenizer, ids, ours), shown(self.tokenizer, ids, theirs)
            )

    def prefix_mask(self, record, ids):
        """Derives the loss mask by rendering each prefix of the conversation.

        Returns None unless the tokens of every prefix are a prefix of the whole.
        """
        mask = [0] * len(ids)
        for i, message in enumerate(record["messages"]):
            if message["role"] != "assistant":
                continue
            ends = [self.apply(record, i, add_generation_prompt=True), self.apply(record, i + 1)]
            if None in ends or any(
                end["input_ids"] != ids[: len(end["input_ids"])] for end in ends
            ):
                return None
            begin, end = (len(end["input_ids"]) for end in ends)
            mask[begin:end] = [1] * (end - begin)
        return mask

    def twin_compare(self, record, ids, mask):
        twin = self.twin and self.apply(record, source=self.twin, return_assistant_tokens_mask=True)
        if not twin or twin["input_ids"] != ids:
            return False
        # TRL's training templates disagree on whether white space and special tokens around a turn
        # count in the loss.
        theirs = twin["assistant_masks"]
        other = self.tokenizer.decode(
            [i for i, a, b in zip(ids, mask, theirs) if a != b], skip_special_tokens=True
        )
        differs = (
            "twin: other mask"
            if other.strip()
            else "twin: differs in white space or special tokens"
        )
        reasoning = " ".join(message.get("reasoning_content", "") for message in record["messages"])
        if any(word not in reasoning for word in re.findall(r"w\d{3,}", other)):
            differs = "FAILED: the twin learns other messages"
        self.masks("twin: same mask", ids, mask, theirs, differs)
        return True

    def conversation_compare(self, record, result):
        expected = self.apply(record, return_assistant_tokens_mask=self.marked)
        if expected is None:
            self.count(
                "refused by both" if "error" in result else "taken, though transformers refuses"
            )
            return
        if self.refused(record, result, [expected["input_ids"]]):
            return
        ids, mask = result["ids"][0], result["mask"][0]
        if ids != expected["input_ids"]:
            self.other_ids(record, ids, expected["input_ids"])
        elif self.marked:
            self.masks(
                "same ids, and mask of the generation blocks",
                ids,
                mask,
                expected["assistant_masks"],
            )
        else:
            twinned, prefixes = self.twin_compare(record, ids, mask), self.prefix_mask(record, ids)
            if prefixes is not None:
                self.masks("same ids, and mask of the prefixes", ids, mask, prefixes)
            else:
                self.unstable_compare(record, ids, mask, twinned)

    def other_ids(self, record, ids, theirs):
        """Judges ids that differ from transformers'. They are accepted if transformers drops texts
        or tool calls, which we keep by converting them to the form that the template takes.
        """
        texts = [self.tokenizer.decode(each) for each in (ids, theirs)]
        if texts[1] == texts[0] + "<|start_header_id|>assistant<|end_header_id|>\n\n":
            self.count("same ids, without the generation prompt that the template always appends")
            return
        words = [set(re.findall(r"w\d+", each)) for each in texts]
        adapted = words[0] > words[1]
        self.count(
            "adapted, where transformers loses a part" if adapted else "FAILED: other ids",
            *map(repr, texts),
        )

    def unstable_compare(self, record, ids, mask, twinned):
        """Without a reference mask, checks that the loss covers the assistant's words and no
        others.
        """
        learned = self.tokenizer.decode([i for i, m in zip(ids, mask) if m])
        whole = self.tokenizer.decode(ids)
        right = all(
            (word in learned) == (message["role"] == "assistant")
            for message in record["messages"]
            for word in re.findall(r"w\d{4,}\b", json.dumps(message, ensure_ascii=False))
            if word in whole
        )
        outcome = "same ids, prefixes unstable, " + (
            "has a twin" if twinned else "only the assistant's words learned"
        )
        self.count(
            outcome if right else "FAILED: other messages learned", shown(self.tokenizer, ids, mask)
        )

    def conversations(self, draw):
        records = [
            conversation(draw, draw.randint(1, 3), self.source) for _ in range(self.options.count)
        ]
        records.append(conversation(draw, 20, self.source))
        for record, result in zip(records, self.ours(records, "sft"), strict=True):
            self.conversation_compare(record, result)

    def prepared(self, record):
        """Returns the ids and masks that TRL's trainer makes of one record, or None."""
        trainer = types.SimpleNamespace(
            _tokenizer=self.tokenizer, chat_template=None, completion_only_loss=True
        )
        args = types.SimpleNamespace(
            dataset_num_proc=None,
            max_length=None,
            dataset_text_field="text",
            assistant_only_loss=False,
            shuffle_dataset=False,
        )
        data = datasets.IterableDataset.from_generator(
            lambda: iter([json.loads(json.dumps(record))])
        )
        try:
            if "chosen" in record:
                row = next(
                    iter(trl.DPOTrainer._prepare_dataset(trainer, data, self.tokenizer, args, ""))
                )
                answers = [row["chosen_ids"], row["rejected_ids"]]
                return (
                    [row["prompt_ids"] + each for each in answers],
                    [[0] * len(row["prompt_ids"]) + [1] * len(each) for each in answers],
                )
            row = next(
                iter(
                    trl.SFTTrainer._prepare_dataset(
                        trainer, data, self.tokenizer, args, False, None, ""
                    )
                )
            )
            return [row["input_ids"]], [[int(label != -100) for label in row["labels"]]]
        except Exception:  # noqa: BLE001
            return None

    def trainers(self, draw):
        record = conversation(draw, draw.randint(1, 2), self.source)
        *prompt, good = record.pop("messages")
        bad, start, ends = answer(draw, False), text(draw), [text(draw), text(draw)]
        pairs = [
            {**record, "prompt": prompt, "chosen": [good], "rejected": [bad]},
            {**record, "chosen": [*prompt, good], "rejected": [*prompt, bad]},
            {"prompt": start, "chosen": ends[0], "rejected": ends[1]},
            {"chosen": start + ends[0], "rejected": start + ends[1]},
        ]
        completions = [{**record, "prompt": prompt, "completion": [good]}]
        for name, records in (("dpo", pairs), ("sft", completions)):
            for each, result in zip(records, self.ours(records, name), strict=True):
                expected = self.prepared(each)
                if expected is None:
                    self.count(f"{name}: TRL refuses")
                elif self.refused(each, result, expected[0]):
                    continue
                elif result["ids"] != expected[0]:
                    self.other_ids(each, result["ids"][0], expected[0][0])
                elif result["mask"] == expected[1]:
                    self.count(f"{name}: same ids and masks as the trainer")
                else:
                    self.masks(
                        "FAILED: other mask", result["ids"][0], result["mask"][0], expected[1][0]
                    )


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("program")
    parser.add_argument("--count", type=int, default=4, help="conversations for each template")
    parser.add_argument("--only", default="", help="templates whose name matches")
    parser.add_argument("--trainers", default="", help="of these, those to try with TRL's trainers")
    parser.add_argument("--verbose", action="store_true")
    options = parser.parse_args()
    os.environ["TOKENIZERS_PARALLELISM"] = "false"
    transformers.logging.set_verbosity_error()
    trl.trainer.sft_trainer.logger = trl.trainer.dpo_trainer.logger = types.SimpleNamespace(
        warning_once=lambda *_: None
    )
    totals, where = collections.Counter(), collections.defaultdict(list)
    paths = [
        path for path in sorted(TEMPLATES.glob("*.jinja")) if re.search(options.only, path.stem)
    ]
    for path in paths:
        comparison, draw = Comparison(options, path), random.Random(path.stem)
        comparison.conversations(draw)
        if re.search(options.trainers, path.stem):
            comparison.trainers(draw)
        totals += comparison.counts
        for outcome in comparison.counts:
            where[outcome].append(path.stem)
    print(
        f"{len(paths)} templates of trl {trl.__version__}, transformers {transformers.__version__}"
    )
    for outcome, count in sorted(totals.items()):
        names = where[outcome]
        listed = ": " + " ".join(names) if len(names) <= 40 else ""
        print(f"{count:6} {outcome} ({len(names)} templates{listed})")
    return not paths or any("FAILED" in outcome for outcome in totals)


if __name__ == "__main__":
    sys.exit(main())
