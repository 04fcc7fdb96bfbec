"""The rows of bench/all/run: each feature on a small and a large input, with its peers."""

import csv
import dataclasses
import itertools
import json
import random
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tokenizers import Tokenizer

ROOT = Path(__file__).resolve().parents[2]
RANK, SCALE, DPO_BETA = 16, 2, 0.1
INTERFACE, OUT = "INTERFACE", "ours"  # The runner fills in the one, and removes the other.
Call = tuple[Any, ...]  # "module.function" and its arguments


@dataclasses.dataclass
class Figures:
    seconds: float
    losses: list[float] = dataclasses.field(default_factory=list)  # the first and the last
    token_s: float = 0
    peak_bytes: int = 0


@dataclasses.dataclass
class Case:
    feature: str
    size: str
    ours: Call
    peers: dict[str, Call]  # The fastest one counts.
    per_token: bool = False
    before: Call = ()  # This makes what the case needs, and is not timed.


@dataclasses.dataclass
class Exported:
    source: str  # This names a model of transformers, or one of timm's, with its weights' tag.
    batch: int
    steps: int = 2  # These are timed, after one more.
    batch_norm: str | None = None


MODELS = {
    "MiniLM": Exported("sentence-transformers/all-MiniLM-L6-v2", 32, steps=16),
    "ViT-base": Exported("google/vit-base-patch16-224", 8),
    "ResNet-18": Exported("resnet18.a1_in1k", 32, batch_norm="frozen"),
    "ResNet-50": Exported("resnet50.a1_in1k", 16, batch_norm="frozen"),
    "ResNet-18 with batch norm learning": Exported("resnet18.a1_in1k", 32, batch_norm="learn"),
    "ConvNeXt-tiny": Exported("convnext_tiny", 16),
    "MobileNetV3": Exported("mobilenetv3_large_100", 32, batch_norm="learn"),
}
INT8 = {"profile": "int8/2"}
PRECISIONS: dict[str, dict[str, Any]] = {
    "f32": {},
    "int8": INT8,
    "int8 with f32_forward": INT8 | {"f32_forward": True},
}


def cpu_has_bf16() -> bool:
    return not {"avx512_bf16", "amx_bf16", "bf16"}.isdisjoint(
        Path("/proc/cpuinfo").read_text().split()
    )


def records_read(path: str | Path) -> list[Any]:
    return [json.loads(line) for line in Path(path).read_text(encoding="utf-8").splitlines()]


def records_write(name: str, records: list[Any]) -> str:
    Path(name).write_text("".join(json.dumps(record) + "\n" for record in records))
    return name


def manual_records() -> list[dict[str, str]]:
    """Makes each paragraph of the manual the answer to the one before."""
    pages = (page.read_text(encoding="utf-8") for page in sorted((ROOT / "docs").rglob("*.md")))
    texts = [
        x for page in pages for x in page.split("\n\n") if 200 < len(x) < 500 and x[0].isalpha()
    ]
    return [{"question": a, "answer": b} for a, b in itertools.pairwise(texts)]


def texts_read(path: Path | None, records: list[dict[str, str]]) -> list[dict[str, Any]]:
    """Returns short texts with labels: a table's two columns, or else the records' beginnings."""
    if path is None:
        starts = (x["question"][: 30 + i * 7 % 90] for i, x in enumerate(itertools.cycle(records)))
        return [{"text": text, "label": i % 77} for i, text in zip(range(1000), starts)]
    with path.open(newline="", encoding="utf-8") as file:
        rows = [{"text": text, "label": label} for text, label in csv.reader(file)][1:]
    random.Random(0).shuffle(rows)
    return rows


def tokenize(model_folder: str, data: str) -> Figures:
    """The peer of a dry run: Hugging Face's tokenizers on all threads, with no template to run."""
    start = time.monotonic()
    tokenizer = Tokenizer.from_file(f"{model_folder}/tokenizer.json").compile()
    turn = "<|im_start|>{role}\n{content}<|im_end|>\n"
    texts = ["".join(map(turn.format_map, each["messages"])) for each in records_read(data)]
    tokenizer.encode_batch(texts)
    return Figures(time.monotonic() - start)


class Cases:
    """Writes the inputs into the current folder."""

    def __init__(self, model: str, records: list[dict[str, str]], texts: list[Any]) -> None:
        self.model, self.records, self.texts = model, records, texts
        self.tokenizer = Tokenizer.from_file(f"{model}/tokenizer.json")
        self.half = "BF16" if cpu_has_bf16() else "F16"

    def ids(self, text: str) -> list[int]:
        return list(self.tokenizer.encode(text).ids)

    def samples(self, count: int) -> str:
        rows = []
        for record in self.records[:count]:
            asked, answer = self.ids(record["question"] + "\n"), self.ids(record["answer"])
            rows.append({"input_ids": asked + answer, "labels": [-100] * len(asked) + answer})
        return records_write(f"samples-{count}.jsonl", rows)

    def pairs(self, count: int) -> str:
        rows = [
            {"prompt": a["question"] + "\n", "chosen": a["answer"], "rejected": b["answer"]}
            for a, b in itertools.pairwise(self.records[: count + 1])
        ]
        return records_write(f"pairs-{count}.jsonl", rows)

    def job(self, name: str, data: str, steps: int, whole: bool = False, **top: Any) -> str:
        lr = 2e-5 if whole or "objective" in top else 5e-4
        train = {"epochs": steps, "batch": len(records_read(data)), "optimizer": {"lr": lr}}
        job = {
            "version": 3,
            "name": "bench",
            "objective": "sft",
            "model": {"base": self.model, **top.pop("model", {})},
            "data": {"path": data, "validation": 0},
            "train": {**train, "schedule": {"name": "constant"}, **top.pop("train", {})},
            **({} if whole else {"adapter": {"rank": RANK, "alpha": RANK * SCALE}}),
            **top,
        }
        Path(f"{name}.json").write_text(json.dumps(job))
        return f"{name}.json"

    def training(self) -> Iterator[Case]:
        kinds: list[tuple[str, dict[str, Any]]] = [("LoRA", {}), ("all weights", {"whole": True})]
        for (count, steps), (name, how) in itertools.product([(2, 2), (8, 3)], kinds):
            data, size = self.samples(count), f"{steps} steps of {count} samples"
            plain = self.job(f"{name}-{count}", data, steps, **how)
            int8 = self.job(f"{name}-{count}-int8", data, steps, profile="int8/2", **how)
            for precision, job in ("f32", plain), ("int8", int8):
                ours = ("ours.train", INTERFACE, job, OUT)
                yield Case(f"{name} in {precision}", size, ours, pytorch("loop.train", plain))
        for count in 1, 4:
            job = self.job(f"dpo-{count}", self.pairs(count), 2, objective="dpo")
            ours = ("ours.train", INTERFACE, job, OUT)
            yield Case("DPO", f"2 steps of {count} pairs", ours, pytorch("loop.train", job))
        job = self.job("saved", self.samples(2), 2, whole=True, train={"save_every": 1})
        ours, peers = ("ours.train", INTERFACE, job, OUT), {"PyTorch": ("loop.train", job, False)}
        yield Case("all weights with checkpoints", "2 steps of 2 samples", ours, peers)

    def replays(self) -> Iterator[Case]:
        """A replay's peer is the same replay of a job in f32."""
        for count in 1, 3:
            data = self.samples(count)
            jobs = {x: self.job(f"{x}-{count}", data, 1, precision=x) for x in ("bf16", "f32")}
            trainings = [("ours.train", "command", jobs[x], f"{x}-{count}") for x in jobs]
            ours = ("ours.replay", INTERFACE, f"bf16-{count}", self.model, data)
            peers = {"our f32": ("ours.replay", "command", f"f32-{count}", self.model, data)}
            yield Case("replay of bf16", f"a step of {count}", ours, peers, before=tuple(trainings))

    def adapter(self, quantize: str = "") -> tuple[str, Call]:
        """Returns a result's folder, and the call that trains it."""
        name = f"adapter-{quantize}"
        job = self.job(name, self.samples(1), 1, model={"quantize": quantize} if quantize else {})
        return name, (("ours.train", "command", job, name),)

    def decoding(self) -> Iterator[Case]:
        """Gradmill computes an adapter beside a quantized base, and llama.cpp only the base."""
        text = " ".join(record["answer"] for record in self.records[:100])
        types = [("bf16", "", self.half), ("Q8", "q8", "Q8_0"), ("NF4", "nf4", "Q4_0")]
        for (name, quantize, kind), length in itertools.product(types, [16, 1000]):
            model, before = self.adapter(quantize) if quantize else (self.model, ())
            prompt = self.tokenizer.decode(self.ids(text)[:length]) + " 1, 2, 3, 4, 5, 6, 7,"
            ours: Call = ("ours.generate", INTERFACE, model, prompt, 64)
            peers = {
                f"llama.cpp {kind}": ("llama.generate", self.model, kind, [self.ids(prompt)], 64)
            }
            size = f"64 tokens after {length}"
            yield Case(f"a token in {name}", size, ours, peers, per_token=True, before=before)
            yield Case(f"an answer in {name}", size, ours, peers, before=before)
        for count in 4, 32:
            prompts = [self.ids(record["question"])[:16] for record in self.records[:count]]
            path = records_write(f"prompts-{count}.jsonl", [{"input_ids": x} for x in prompts])
            ours = ("ours.answer", INTERFACE, self.model, path, 32, 32 * count)
            peers = {
                f"llama.cpp {self.half}": ("llama.generate", self.model, self.half, prompts, 32)
            }
            yield Case("generate --prompts", f"{count} answers of 32 tokens", ours, peers)

    def evaluation(self) -> Iterator[Case]:
        shared = self.tokenizer.decode(
            self.ids(" ".join(x["answer"] for x in self.records[-20:]))[:500]
        )
        for count in 4, 32:
            data, size = self.samples(count), f"{count} records"
            ours: Call = ("ours.evaluate", INTERFACE, self.model, data, {})
            yield Case("eval", size, ours, pytorch("loop.evaluate", self.model, data))
            prompts = [f"{shared}\n{x['question'][:80]}\nAnswer:" for x in self.records[:count]]
            rows = [{"prompt": prompt, "completion": " yes"} for prompt in prompts]
            data = records_write(f"match-{count}.jsonl", rows)
            ours = ("ours.evaluate", INTERFACE, self.model, data, {"match": True, "tokens": 4})
            peer = ("llama.match", self.model, self.half, list(map(self.ids, prompts)), 4)
            size += " after 500 shared tokens"
            yield Case("eval --match", size, ours, {f"llama.cpp {self.half}": peer})

    def files(self) -> Iterator[Case]:
        adapter, before = self.adapter()
        peers: dict[str, Call] = {"PyTorch": ("loop.merge", self.model, adapter)}
        yield Case(
            "merge", "all layers", ("ours.merge", INTERFACE, adapter, OUT), peers, before=before
        )
        for count in 1000, 30000:
            rows = []
            for number, record in zip(range(count), itertools.cycle(self.records)):
                turns = ("user", f"{number}. {record['question']}"), ("assistant", record["answer"])
                rows.append({"messages": [{"role": a, "content": b} for a, b in turns]})
            data = records_write(f"chats-{count}.jsonl", rows)
            job = self.job(f"plan-{count}", data, 1, train={"batch": 8})
            peers = {"tokenizers": ("cases.tokenize", self.model, data)}
            yield Case("dry run", f"{count} chats", ("ours.plan", INTERFACE, job), peers)

    def exported(self) -> Iterator[Case]:
        count = MODELS["MiniLM"].batch * MODELS["MiniLM"].steps
        texts = records_write("texts.jsonl", self.texts[:count])
        for number, (name, model) in enumerate(MODELS.items()):
            before = (("exported.export", name, texts, f"exported-{number}"),)
            peers = pytorch("exported.train", name, texts)
            for precision, settings in PRECISIONS.items():
                if "f32_forward" in settings and not name.startswith("ResNet"):
                    continue
                job = f"exported-{number}/job.json"
                ours = ("ours.step", INTERFACE, job, OUT, model.steps, settings)
                size = f"a step of {model.batch} samples"
                yield Case(f"exported {name} in {precision}", size, ours, peers, before=before)

    def __iter__(self) -> Iterator[Case]:
        parts = self.training, self.replays, self.decoding, self.evaluation, self.files
        return itertools.chain.from_iterable(part() for part in (*parts, self.exported))


def pytorch(*call: Any) -> dict[str, Call]:
    return {"eager PyTorch": (*call, False), "compiled PyTorch": (*call, True)}
