"""Loads a LoRA adapter in PEFT and prints its greedy answer.

readme.py FOLDER QUESTION BASE CHATS. Fails unless its loss on the chats is far below its base's.
"""

import json
import pathlib
import sys

import torch
from peft import PeftModel
from transformers import AutoModelForCausalLM, AutoTokenizer

folder, question, base, chats = sys.argv[1:]
tokenizer = AutoTokenizer.from_pretrained(folder)
model = PeftModel.from_pretrained(
    AutoModelForCausalLM.from_pretrained(base, dtype=torch.float32), folder
)


def ids_of(messages, **options):
    return tokenizer.apply_chat_template(messages, return_tensors="pt", **options)["input_ids"]


def answer_loss(of):
    losses = []
    for line in pathlib.Path(chats).read_text().splitlines()[:8]:
        messages = json.loads(line)["messages"]
        ids = ids_of(messages)
        labels = ids.clone()
        labels[:, : ids_of(messages[:-1], add_generation_prompt=True).shape[1]] = -100
        labels[:, -1] = -100  # The newline after the answer's end token is not trained on.
        losses.append(of(ids, labels=labels).loss.item())
    return sum(losses) / len(losses)


with torch.no_grad():
    before = answer_loss(AutoModelForCausalLM.from_pretrained(base, dtype=torch.float32))
    after = answer_loss(model)
    print(f"loss in transformers: {before:.3f} before, {after:.3f} after", file=sys.stderr)
    assert after < before / 2
    prompt = ids_of([{"role": "user", "content": question}], add_generation_prompt=True)
    said = model.generate(prompt, max_new_tokens=24, do_sample=False)[0, prompt.shape[1] :]
print(tokenizer.decode(said, skip_special_tokens=True))
