"""Times the QLoRA step of an 8B model in `gradmill train`, or in PEFT with bitsandbytes.

    python3 bench/gpu/qlora.py --gradmill PROGRAM [--profile tensor24/2]
    python3 bench/gpu/qlora.py

It prints one line, with the median tokens/s of the steps. Both train a LoRA of rank 16 on all
linear layers of an NF4 base, with matmuls in bf16, on 2 sequences of 2,048 tokens per step, which
is the size in torchtune's published benchmark. PEFT uses gradient checkpointing, as its QLoRA
recipe does, and fp16 on a card without bf16. The model is 16 GB, and is downloaded unless --model names a folder. With --device cpu
and a tiny model, the whole procedure can be tried without a GPU.
"""
import argparse
import json
import os
import pathlib
import runpy
import statistics
import subprocess
import sys
import tempfile

ADAPTER = runpy.run_path(str(pathlib.Path(__file__).resolve().parents[1] / "compare/adapter"))


def peft_steps(args: argparse.Namespace) -> None:
    """Trains with PEFT and prints a line after each step, until the reader closes the pipe."""
    import peft
    import torch
    import transformers

    emulates = args.device != "cpu" and not torch.cuda.is_bf16_supported(including_emulation=False)
    half = torch.float16 if emulates else torch.bfloat16
    nf4 = transformers.BitsAndBytesConfig(
        load_in_4bit=True, bnb_4bit_quant_type="nf4", bnb_4bit_compute_dtype=half)
    base = transformers.AutoModelForCausalLM.from_pretrained(
        args.model, dtype=half, quantization_config=nf4, device_map={"": args.device})
    base.gradient_checkpointing_enable({"use_reentrant": False})
    rank = ADAPTER["RANK"]
    config = peft.LoraConfig(r=rank, lora_alpha=2 * rank, target_modules="all-linear", task_type="CAUSAL_LM")
    adapted = peft.get_peft_model(base, config).train()
    optimizer = torch.optim.AdamW([p for p in adapted.parameters() if p.requires_grad], lr=1e-4, fused=True)
    ids = torch.randint(0, base.config.vocab_size, (args.batch, args.seq), device=args.device)
    while True:
        optimizer.zero_grad(set_to_none=True)
        with torch.autocast(ids.device.type, dtype=half):
            loss = adapted(input_ids=ids, labels=ids, use_cache=False).loss
        loss.backward()
        optimizer.step()
        print('"step"', loss.item(), flush=True)  # item() waits for the GPU to finish the step.


def train_command(args: argparse.Namespace, folder: pathlib.Path) -> list[str]:
    if not os.path.isdir(args.model):
        subprocess.run([args.gradmill, "pull", args.model], check=True, stdout=subprocess.DEVNULL)
    path = ADAPTER["job_write"](folder, args.model, args.batch, args.seq)
    job = json.loads(path.read_text())
    job["model"]["quantize"] = "nf4"
    job["profile"] = args.profile
    path.write_text(json.dumps(job))
    return [args.gradmill, "train", str(path), "--device", args.device, "--json", "--out", str(folder / "out")]


def main() -> None:
    parser = argparse.ArgumentParser(description="The QLoRA step of an 8B model.")
    parser.add_argument("--gradmill", help="the program; without it PEFT is measured")
    parser.add_argument("--profile", default="tensor24/2")
    parser.add_argument("--model", default="NousResearch/Meta-Llama-3.1-8B")
    parser.add_argument("--device", default="cuda")
    parser.add_argument("--batch", type=int, default=2)
    parser.add_argument("--seq", type=int, default=2048)
    parser.add_argument("--steps", type=int, default=10)
    parser.add_argument("--peft-steps", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_args()
    if args.peft_steps:
        peft_steps(args)
    with tempfile.TemporaryDirectory() as folder:
        theirs = [sys.executable, *sys.argv, "--peft-steps"]
        command = train_command(args, pathlib.Path(folder)) if args.gradmill else theirs
        seconds, _ = ADAPTER["steps_time"](command, args.steps, dict(os.environ))
    tokens = args.batch * args.seq
    print(f"{args.profile if args.gradmill else 'PEFT'} QLoRA step {args.model}, {args.batch} x {args.seq} "
          f"{tokens / statistics.median(seconds):.1f} tokens/s "
          f"({tokens / max(seconds):.1f} to {tokens / min(seconds):.1f})")


if __name__ == "__main__":
    main()
