"""Uses transformers to measure the reward margin of a DPO run on an NF4 base, before and after
merging. The merged model must keep 95 % of the margin.

reward_margin.py START ADAPTER MERGED PAIRS
"""

import json
import pathlib
import sys

import peft
import torch
import transformers as hf
from bitsandbytes import functional

BETA = 0.1
start, adapter, merged, pairs = sys.argv[1:]
tokenizer = hf.AutoTokenizer.from_pretrained(merged)
torch.set_grad_enabled(False)


def adapted(folder):
    name = peft.PeftConfig.from_pretrained(folder).base_model_name_or_path
    base = hf.AutoModelForCausalLM.from_pretrained(name, dtype="bfloat16")
    for layer in base.model.modules():
        if isinstance(layer, torch.nn.Linear):
            codes = functional.quantize_4bit(layer.weight, quant_type="nf4")
            layer.weight.copy_(functional.dequantize_4bit(*codes))
    base = base.float()
    base.model.rotary_emb = type(base.model.rotary_emb)(base.config)
    return peft.PeftModel.from_pretrained(base, folder)


def log_probability(model, prompt, answer):
    asked = tokenizer.apply_chat_template(prompt, add_generation_prompt=True).input_ids
    ids = torch.tensor(tokenizer.apply_chat_template(prompt + answer).input_ids)
    each = model(ids[None, :-1]).logits[0].double().log_softmax(-1).gather(1, ids[1:, None])
    return each[len(asked) - 1 :].sum().item()


def preference(model):
    rows = [json.loads(line) for line in pathlib.Path(pairs).read_text().splitlines()]
    sides = {
        side: sum(log_probability(model, row["prompt"], row[side]) for row in rows)
        for side in ("chosen", "rejected")
    }
    return BETA * (sides["chosen"] - sides["rejected"]) / len(rows)


reference = preference(adapted(start))
trained = preference(adapted(adapter)) - reference
kept = preference(hf.AutoModelForCausalLM.from_pretrained(merged)) - reference
print(f"reward margin: {trained:.5f} with the adapter, {kept:.5f} merged")
assert trained > 0.005, "too little was learned to tell"
assert 0.95 <= kept / trained <= 1.05
