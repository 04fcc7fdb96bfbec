"""Checks that one GRPO update equals TRL's on the same answers, and that the guide works.

compare_trl.py update|guide
"""

import json
import os
import pathlib
import re
import sys
import tempfile

import datasets
import gradmill
import peft
import torch
import transformers as hf
import trl
from safetensors.torch import load_file

MODEL = "HuggingFaceTB/SmolLM2-135M-Instruct"
GUIDE = pathlib.Path(__file__).resolve().parents[3] / "docs/guides/train-with-rewards.md"
QUESTIONS = ["Name a colour.", "What is 2+2? Answer with one word.", "Say hello!"]
ROWS = [{"prompt": [{"role": "user", "content": question}]} for question in QUESTIONS]


def reward(prompts, completions, **_):
    """Gives all answers to the greeting the same reward, so that the batch has a group without a
    gradient.
    """
    return [
        1.0 if "hello" in prompt[0]["content"] else float(len(completion[0]["content"]) % 7)
        for prompt, completion in zip(prompts, completions)
    ]


def brevity(completion_ids, **_):
    return [-float(len(ids)) if ids[0] % 3 else None for ids in completion_ids]


def trl_update(base, adapter, record, temperature, recipe):
    model = hf.AutoModelForCausalLM.from_pretrained(base, dtype=torch.float64)
    model = peft.PeftModel.from_pretrained(model, adapter, is_trainable=True).double()
    tokenizer = hf.AutoTokenizer.from_pretrained(base)
    before = {k: v.clone() for k, v in peft.get_peft_model_state_dict(model).items()}

    def recorded(prompts, _trainer):
        left = list(record)
        taken = [left.pop([ROWS[r["index"]]["prompt"] for r in left].index(p)) for p in prompts]
        ids = [
            tokenizer.apply_chat_template(p, add_generation_prompt=True, return_dict=False)
            for p in prompts
        ]
        return {"prompt_ids": ids, "completion_ids": [r["tokens"] for r in taken], "logprobs": None}

    config = trl.GRPOConfig(
        "trl",
        max_steps=1,
        per_device_train_batch_size=len(record),
        num_generations=4,
        temperature=temperature,
        reward_weights=[0.5, 2] if recipe else None,
        mask_truncated_completions=recipe,
        optim="sgd",
        learning_rate=1.0,
        max_grad_norm=0,
        bf16=False,
        use_cpu=True,
        report_to=[],
        save_strategy="no",
    )
    trl.GRPOTrainer(
        model,
        [reward, brevity] if recipe else reward,
        config,
        datasets.Dataset.from_list(ROWS),
        processing_class=tokenizer,
        rollout_func=recorded,
    ).train()
    return {k: v - before[k] for k, v in peft.get_peft_model_state_dict(model).items()}


def update_compare(base, temperature, recipe=False):
    # Train one step first, so that LoRA's A and B are both nonzero and both have a gradient.
    texts = {"data": ["Hello there."] * 3, "seq": 8, "batch": 1, "validation": 0, "version": 1}
    gradmill.train(
        base=base, **texts, adapter={"rank": 4}, steps=1, lr=1e-3, out="start", overwrite=True
    )
    start = load_file("start/adapter_model.safetensors")
    run = gradmill.train(
        version=1,
        base=base,
        data=ROWS,
        adapter={"from": "start"},
        objective={"name": "grpo", "answers": 4, "tokens": 14, "temperature": temperature},
        reward=[reward, brevity] if recipe else reward,
        reward_weights=[0.5, 2] if recipe else None,
        mask_truncated=recipe,
        steps=1,
        batch=12,
        shards=4,
        clip_norm=0,
        optimizer={"name": "sgd", "lr": 1.0},
        out=f"at-{temperature}-{recipe}",
    )
    private = pathlib.Path(f"{run.out}.private")
    record = [json.loads(line) for line in (private / "rollouts.jsonl").open()]
    theirs = trl_update(base, "start", record, temperature, recipe)
    ours = load_file(run.out / "adapter_model.safetensors")
    assert ours.keys() == theirs.keys()
    errors = torch.cat([(ours[k].double() - start[k] - theirs[k]).flatten() for k in ours])
    update = torch.cat([theirs[k].flatten() for k in ours])
    error = float(errors.norm() / update.norm())
    print(f"temperature {temperature}: an update of {update.norm():.3f} differs by {error:.1e}")
    assert update.norm() > 0.01
    assert error < 1e-5
    return record


def update_check(base):
    """Compares GRPO updates with TRL's. Rounding in f32 alone causes an error of about 1e-5 in this
    model's gradients (bench/results/accuracy.md), and 1.4e-5 at a temperature of 0.7. That
    temperature is therefore compared on only the first four layers.
    """
    record = update_compare(base, 1)
    assert {r["finish_reason"] for r in record} == {"stop", "length"}
    update_compare(base, 1, recipe=True)
    hf.AutoModelForCausalLM.from_pretrained(base, num_hidden_layers=4).save_pretrained("shallow")
    hf.AutoTokenizer.from_pretrained(base).save_pretrained("shallow")
    update_compare(pathlib.Path("shallow").absolute(), 0.7)


def guide_check(_base):
    """Follows the guide, with rows of GSM8K's shape."""
    with open("gsm8k.jsonl", "w") as file:
        for n in range(320):
            a, b = 2 + n % 16, 2 + n // 16
            question = f"A ferry takes {a} cars, and crosses {b} times a day. How many cars is that?"
            answer = f"It takes {a} * {b} = <<{a}*{b}={a * b}>>{a * b} cars.\n#### {a * b}"
            print(json.dumps({"question": question, "answer": answer}), file=file)
    page = GUIDE.read_text()
    names = {}
    for block in re.findall(r"^```python\n(.*?)^```", page, re.MULTILINE | re.DOTALL):
        exec(block, names)  # noqa: S102 - the guide's own code
    run = names["run"]
    first, last = run.result["reward_validation_first"], run.result["reward_validation"]
    print(f"the validation reward went from {first:.2f} to {last:.2f}")
    assert last >= first + 0.5  # The measured reward rises from 0.69 to 1.50, out of at most 3.
    assert names["bought"].params == run.params
    record = {"objective.record": "solver.private/rollouts.jsonl"}
    assert gradmill.train("solver/job.json", set=record, out="again").params == run.params


def main():
    try:
        base = gradmill.pull(MODEL)["folder"]
    except gradmill.Error:
        print(f"SKIPPED: {MODEL} cannot be pulled")
        sys.exit(77)
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        {"update": update_check, "guide": guide_check}[sys.argv[1]](pathlib.Path(base))


if __name__ == "__main__":
    main()
