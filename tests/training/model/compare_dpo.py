"""Compares DPO with TRL's DPOTrainer in float64, from the preference file to the gradients.

  compare_dpo.py GRADMILL DIR

For a whole model, a new adapter and a trained one, the first loss must be ln 2, and the gradient of
each tensor within 1e-5. Steps of SGD then open the margins. Each step's loss must be within 1e-5
too, and so must the last step's gradient, which is read from the change of the weights.
"""
import json
import math
import os
import sys

import datasets
import peft
import torch
import transformers as hf
import trl
from compare_peft import off, run
from compare_transformers import CASES, model_make
from safetensors.torch import load_file

STEPS, RATE, SEQ, BETA = 3, 0.125, 56, 0.2
TEMPLATE = ("{% for m in messages %}<|im_start|>{{ m.role }}\n{{ m.content }}<|im_end|>\n{% endfor %}"
            "{% if add_generation_prompt %}<|im_start|>assistant\n{% endif %}")
PAIRS = [("Is the lamp lit?", "It is lit.", "No idea at all."), ("Tide?", "Three metres.", "Wet."),
         ("Fog?", "None today, and none tomorrow, nor on any day of the week. " * 3, "Yes.")]


def records(conversational):
    if not conversational:
        return [{"prompt": p, "chosen": " " + c, "rejected": " " + r} for p, c, r in PAIRS]
    return [{"prompt": [{"role": "user", "content": p}], "chosen": [{"role": "assistant", "content": c}],
             "rejected": [{"role": "assistant", "content": r}]} for p, c, r in PAIRS]


def base_make(at, family):
    tokenizer = hf.PreTrainedTokenizerFast(tokenizer_file="tests/foundations/text/smollm2.json", chat_template=TEMPLATE,
                                           eos_token="<|im_end|>", pad_token="<|endoftext|>")
    config = CASES[family]
    config.vocab_size = len(tokenizer)
    model_make(config, 7).float().save_pretrained(at + "/base")
    tokenizer.save_pretrained(at + "/base")
    return tokenizer


def load(folder):
    return hf.AutoModelForCausalLM.from_pretrained(folder, dtype=torch.float64)


def train(gradmill, at, out, *settings):
    run(gradmill, "train", at + "/job.json", "--out", f"{at}/{out}", "--threads", "1",
        *(word for setting in settings for word in ("--set", setting)))
    name = "adapter_model" if os.path.exists(f"{at}/{out}/adapter_config.json") else "model"
    return load_file(f"{at}/{out}/{name}.safetensors")


def trl_step(trainer, weights):
    """Returns TRL's loss and gradients at these weights."""
    named = {n.replace(".default", ""): p for n, p in trainer.model.named_parameters() if p.requires_grad}
    for name, p in named.items():
        p.data, p.grad = (p.data if weights is None else weights[name].double()), None
    loss = trainer.compute_loss(trainer.model, trainer.data_collator(list(trainer.train_dataset)))
    loss.backward()
    return loss.item(), {n: p.grad for n, p in named.items()}


def check(gradmill, at, family, method, conversational, version):
    tokenizer = base_make(at, family)
    with open(at + "/pairs.jsonl", "w", encoding="utf-8") as file:
        file.writelines(json.dumps(record) + "\n" for record in records(conversational))
    job = {"version": 1, "name": "dpo", "model": {"base": "base"}, "objective": {"name": "dpo", "beta": BETA},
           "data": {"path": "pairs.jsonl", "validation": 0},
           "train": {"steps": STEPS, "batch": len(PAIRS), "seq": SEQ, "clip_norm": 0,
                     "optimizer": {"name": "sgd", "lr": RATE}, "schedule": {"name": "constant"}}}
    job["version"] = version
    if method != "whole":
        job["adapter"] = {"from": "start"} if method == "trained" else {"rank": 4}
    if method == "trained":
        config = peft.LoraConfig(r=4, target_modules="all-linear", init_lora_weights=False, task_type="CAUSAL_LM")
        peft.get_peft_model(load(at + "/base").float(), config).save_pretrained(at + "/start")
    with open(at + "/job.json", "w", encoding="utf-8") as file:
        json.dump(job, file)
    if method == "new":
        train(gradmill, at, "start", "train.optimizer.lr=0")

    model, reference = load(at + "/base"), load(at + "/base")
    if method != "whole":
        model, reference = peft.PeftModel.from_pretrained(model, at + "/start", is_trainable=True), None
    settings = trl.DPOConfig(output_dir=at + "/trl", beta=BETA, max_length=SEQ, use_cpu=True, bf16=False,
                             gradient_checkpointing=False, report_to="none")
    trainer = trl.DPOTrainer(model, reference, settings, processing_class=tokenizer,
                             train_dataset=datasets.Dataset.from_list(records(conversational)))
    trainer.model.double()

    run(gradmill, "grad", at + "/job.json", "--out", at + "/grads")
    found = load_file(at + "/grads")
    loss, wanted = trl_step(trainer, None)
    assert abs(loss - math.log(2)) < 1e-7 and abs(found.pop("loss").item() - loss) < 1e-7
    assert set(found) == set(wanted), set(found) ^ set(wanted)
    # While LoRA's B is zero, so is the gradient of A, which needs an absolute error instead.
    first = max(off(found[n], g) if g.any() else found[n].norm().item() for n, g in wanted.items())

    before = train(gradmill, at, "before", f"train.steps={STEPS - 1}")
    after = train(gradmill, at, "after")
    with open(at + "/after/log.jsonl", encoding="utf-8") as file:
        ours = [line["loss"] for line in map(json.loads, file) if "loss" in line][-1]
    loss, wanted = trl_step(trainer, before)
    assert abs(loss - math.log(2)) > 0.02, "the margins are still closed"
    # The gradient is read from the change of the weights, so allow for each weight's f32 rounding.
    last = max((((before[n].double() - after[n].double() - RATE * g).abs() - after[n].abs() * 2.0**-24)
                .clamp(min=0).norm() / (RATE * g.norm())).item() for n, g in wanted.items())
    print(f"{family}, {method}: gradients off by {first:.1e} and {last:.1e}, loss {ours:.6f} and {loss:.6f}")
    assert max(first, last, abs(ours - loss)) <= 1e-5


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    torch.set_num_threads(1)
    torch.manual_seed(1)
    hf.utils.logging.disable_progress_bar()
    datasets.disable_progress_bars()
    for number, case in enumerate([("llama", "whole", True), ("qwen3", "whole", False), ("llama", "new", False),
                                   ("qwen3", "trained", True)]):
        for version in (1, 2):
            check(sys.argv[1], os.path.join(sys.argv[2], f"{number}-{version}"), *case, version)
