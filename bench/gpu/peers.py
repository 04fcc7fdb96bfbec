"""Makes one measurement of a peer for bench/gpu/run, in the current folder."""

import importlib.util
import json
import os
import runpy
import sys
import time
from argparse import Namespace
from collections.abc import Callable
from typing import Any

import subject

# Unsloth must be imported before PyTorch, so each function imports what it needs.
NEEDS = {
    "unsloth": ("unsloth", "bitsandbytes"),
    "peft": ("peft", "bitsandbytes"),
    "epoch": ("unsloth", "bitsandbytes", "trl"),
    "llama": ("torch",),
    "gpt2": ("torch",),
    "timm": ("timm",),
}
LARGE_CARD_BYTES = 60e9  # Such a card holds the 8B step's activations without recomputing them.


def device_of(args: Namespace) -> str:
    return args.device if args.device.startswith("cuda") else "cpu"


def recomputes(args: Namespace) -> bool:
    import torch

    device = device_of(args)
    return device == "cpu" or torch.cuda.get_device_properties(device).total_memory < LARGE_CARD_BYTES


def steps_time(args: Namespace, model: Any, loss_of: Callable[[], Any]) -> list[float]:
    import torch

    device = torch.device(device_of(args))
    half = device.type == "cuda" and not torch.cuda.is_bf16_supported(including_emulation=False)
    trained = [each for each in model.parameters() if each.requires_grad]
    optimizer, seconds = torch.optim.AdamW(trained, lr=1e-4, fused=True), []
    for _ in range(subject.WARM_STEPS + subject.TIMED_STEPS):
        start = time.perf_counter()
        with torch.autocast(device.type, dtype=torch.float16 if half else torch.bfloat16):
            loss = loss_of()
        loss.backward()
        torch.nn.utils.clip_grad_norm_(trained, 1.0)
        optimizer.step()
        optimizer.zero_grad()
        print("loss", loss.item())  # This waits for the GPU.
        seconds.append(time.perf_counter() - start)
    return seconds[subject.WARM_STEPS :]


def tokens_time(args: Namespace, model: Any, loss_of: Callable[[Any], Any]) -> None:
    import torch

    ids = torch.randint(256 if args.small else 50000, (args.batch, args.seq), device=device_of(args))
    subject.rate_print(ids.numel(), "tokens", steps_time(args, model, lambda: loss_of(ids)))


def unsloth_load(args: Namespace) -> tuple[Any, Any]:
    from unsloth import FastLanguageModel

    saving = {"use_gradient_checkpointing": "unsloth" if recomputes(args) else False}
    model, tokenizer = FastLanguageModel.from_pretrained(
        str(subject.model_find(args)), max_seq_length=args.seq, load_in_4bit=True, **saving
    )
    adapter = {"r": subject.RANK, "lora_alpha": 2 * subject.RANK}
    return FastLanguageModel.get_peft_model(model, **adapter, **saving).train(), tokenizer


def unsloth(args: Namespace) -> None:
    model, _ = unsloth_load(args)
    tokens_time(args, model, lambda ids: model(input_ids=ids, labels=ids, use_cache=False).loss)


def epoch(args: Namespace) -> None:
    lines = subject.records_find(args).read_text(encoding="utf-8").splitlines()
    subject.model_find(args)
    start = time.perf_counter()
    model, tokenizer = unsloth_load(args)
    import datasets
    import trl

    def text_of(record: dict[str, str]) -> dict[str, str]:
        turns = (("user", record["question"]), ("assistant", record["answer"]))
        chat = [{"role": role, "content": content} for role, content in turns]
        return {"text": tokenizer.apply_chat_template(chat, tokenize=False)}

    records = datasets.Dataset.from_list([text_of(json.loads(line)) for line in lines])
    config = trl.SFTConfig(
        "out", num_train_epochs=1, per_device_train_batch_size=8, gradient_accumulation_steps=1,
        gradient_checkpointing=recomputes(args), save_strategy="no", report_to="none",
    )  # fmt: skip
    trl.SFTTrainer(model, args=config, train_dataset=records, processing_class=tokenizer).train()
    model.save_pretrained("out")
    subject.rate_print(len(lines), "records", [time.perf_counter() - start])


def peft(args: Namespace) -> None:
    import torch
    import transformers
    from peft import LoraConfig, get_peft_model

    emulates = device_of(args) != "cpu" and not torch.cuda.is_bf16_supported(including_emulation=False)
    half = torch.float16 if emulates else torch.bfloat16
    nf4 = transformers.BitsAndBytesConfig(
        load_in_4bit=True, bnb_4bit_quant_type="nf4", bnb_4bit_compute_dtype=half
    )
    base = transformers.AutoModelForCausalLM.from_pretrained(
        subject.model_find(args), dtype=half, quantization_config=nf4, device_map={"": device_of(args)}
    )
    if recomputes(args):
        base.gradient_checkpointing_enable({"use_reentrant": False})
    config = LoraConfig(r=subject.RANK, lora_alpha=2 * subject.RANK, target_modules="all-linear")
    model = get_peft_model(base, config).train()
    tokens_time(args, model, lambda ids: model(input_ids=ids, labels=ids, use_cache=False).loss)


def llama(args: Namespace) -> None:
    import llama_torch
    import torch

    shapes = runpy.run_path(str(subject.ROOT / "scripts/seeded_model.py"))["SHAPES"]
    with torch.device(device_of(args)):
        rank = 0 if args.whole else subject.RANK
        model = llama_torch.Llama(shapes["tiny" if args.small else args.name], args.seq, rank)
    tokens_time(args, model, model)


def gpt2(args: Namespace) -> None:
    import gpt2_torch

    sys.argv[1:] = ["--batch", str(args.batch), "--length", str(args.seq)]
    sys.exit(gpt2_torch.main())  # type: ignore[no-untyped-call]


def images_make(args: Namespace) -> tuple[Any, Any, Any]:
    """Returns a model with ten classes, and a batch of images and labels for it."""
    import torch
    from timm import create_model

    model = create_model("resnet10t" if args.small else args.name, num_classes=10)
    side = 32 if args.small else 224
    images = torch.randint(256, (args.batch, 3, side, side), dtype=torch.uint8)
    return model, images, torch.randint(10, (args.batch,))


def image_loss(model: Any, image: Any, label: Any) -> Any:
    import torch

    return torch.nn.functional.cross_entropy(model(image / 255 - 0.5), label)


def timm(args: Namespace) -> None:
    import torch

    torch.backends.cudnn.benchmark = True
    model, images, labels = images_make(args)
    device, layout = device_of(args), torch.channels_last
    model.to(device, memory_format=layout)
    images = images if device == "cpu" else images.pin_memory()
    seconds = steps_time(
        args, model, lambda: image_loss(model, images.to(device, memory_format=layout), labels.to(device))
    )
    subject.rate_print(args.batch, "images", seconds)


if __name__ == "__main__":
    options = subject.options_read(NEEDS)
    if not all(map(importlib.util.find_spec, NEEDS[options.kind])):
        sys.exit(subject.NOT_INSTALLED)
    # gradmill numbers cards by their PCI addresses, and no peer may reach for the network.
    os.environ |= {"CUDA_DEVICE_ORDER": "PCI_BUS_ID", "HF_HUB_OFFLINE": "1"}
    os.environ["UNSLOTH_DISABLE_STATISTICS"] = "1"
    if options.device.startswith("cuda:"):
        os.environ["CUDA_VISIBLE_DEVICES"], options.device = options.device[5:], "cuda"
    globals()[options.kind](options)
