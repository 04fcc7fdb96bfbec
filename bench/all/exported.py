"""The rows of bench/all/run for exported models: their workloads, and PyTorch's side.

Both sides train all weights with AdamW and clip the gradient. PyTorch has images with the channels
last, texts sorted by length and cut to each batch's longest, and bf16 where the CPU has it.
"""

import time
from typing import Any

import torch
from cases import MODELS, Figures, cpu_has_bf16, records_read
from torch.utils.data import TensorDataset

TOKENS, CLASSES, LR = 48, 10, 5e-5


def text_loss(model: Any, ids: Any, mask: Any, label: Any) -> Any:
    return model(input_ids=ids, attention_mask=mask, labels=label).loss


def image_loss(model: Any, image: Any, label: Any) -> Any:
    logits = model((image / 255 - 0.45) / 0.225)
    return torch.nn.functional.cross_entropy(getattr(logits, "logits", logits).float(), label)


def texts_load(source: str, path: str) -> tuple[Any, Any, Any]:
    import transformers

    records = records_read(path)
    classes = sorted({each["label"] for each in records})
    tokens = transformers.AutoTokenizer.from_pretrained(source)(
        [each["text"] for each in records],
        padding="max_length",
        truncation=True,
        max_length=TOKENS,
        return_tensors="pt",
    )
    labels = torch.tensor([classes.index(each["label"]) for each in records])
    model = transformers.AutoModelForSequenceClassification.from_pretrained(
        source, num_labels=len(classes), attention_probs_dropout_prob=0.0
    )
    return model, text_loss, TensorDataset(tokens["input_ids"], tokens["attention_mask"], labels)


def workload(name: str, texts: str) -> tuple[Any, Any, Any]:
    """Returns the model, its loss function and its dataset. The images are one batch of noise."""
    import timm
    import transformers

    transformers.logging.set_verbosity_error()
    torch.manual_seed(0)
    source, count = MODELS[name].source, MODELS[name].batch
    if name == "MiniLM":
        return texts_load(source, texts)
    if "/" in source:
        model = transformers.AutoModelForImageClassification.from_pretrained(
            source, num_labels=CLASSES, ignore_mismatched_sizes=True
        )
    else:
        model = timm.create_model(source, pretrained="." in source, num_classes=CLASSES)
    images = torch.randint(256, [count, 3, 224, 224], dtype=torch.uint8)
    return model, image_loss, TensorDataset(images, torch.randint(CLASSES, [count]))


def export(name: str, texts: str, out: str) -> Figures:
    import gradmill

    model, loss, rows = workload(name, texts)
    how = {"batch": MODELS[name].batch, "batch_norm": MODELS[name].batch_norm}
    gradmill.export(model, rows, loss=loss, out=out, progress=False, **how)
    return Figures(0)


def batches_of(name: str, rows: Any) -> list[tuple[Any, ...]]:
    if name != "MiniLM":
        images, labels = rows.tensors
        return [(images.contiguous(memory_format=torch.channels_last), labels)] * MODELS[name].steps
    ids, mask, labels = rows.tensors
    batches = []
    for chosen in mask.sum(1).argsort().split(MODELS[name].batch):
        length = int(mask[chosen].sum(1).max())
        batches.append((ids[chosen, :length], mask[chosen, :length], labels[chosen]))
    return batches


def train(name: str, texts: str, compiles: bool) -> Figures:
    """Returns the mean time of a step, after steps that have warmed up the compiler."""
    model, loss, rows = workload(name, texts)
    model.train().to(memory_format=torch.channels_last)
    for module in model.modules():
        if isinstance(module, torch.nn.BatchNorm2d) and MODELS[name].batch_norm == "frozen":
            module.eval()
    optimizer = torch.optim.AdamW(model.parameters(), lr=LR, weight_decay=0, fused=True)
    function = torch.compile(loss, dynamic=name == "MiniLM") if compiles else loss

    def step(batch: tuple[Any, ...]) -> float:
        with torch.autocast("cpu", torch.bfloat16, enabled=cpu_has_bf16()):
            value = function(model, *batch)
        value.backward()
        torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        optimizer.zero_grad()
        return float(value.detach())

    batches = batches_of(name, rows)
    losses = [step(batch) for batch in (batches if name == "MiniLM" else batches[:1])]
    start = time.monotonic()
    for batch in batches:
        step(batch)
    # The two sides begin with other texts, so only the images' first losses can be compared.
    return Figures((time.monotonic() - start) / len(batches), [] if name == "MiniLM" else losses)
