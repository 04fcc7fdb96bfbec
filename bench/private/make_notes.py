"""Generates synthetic clinical notes, and the files for a small language model of them.

A note names one complaint that the patient has and one that the patient denies, in either order,
and ends with the ward that the patient is sent to. The words alone therefore do not give away the
ward: the model must know which complaint is denied.
"""

import json
import pathlib
import random
import string
import struct

WARDS = {"cardiology": ("palpitations", "angina", "fainting", "oedema"),
         "pulmonology": ("cough", "wheezing", "sputum", "dyspnoea"),
         "neurology": ("headache", "numbness", "tremor", "seizures"),
         "gastroenterology": ("nausea", "heartburn", "bloating", "jaundice")}
ORGANS = dict(zip(("heart", "lungs", "nerves", "stomach"), WARDS, strict=True))
COMPLAINTS = [complaint for some in WARDS.values() for complaint in some]
WHO = ("young man", "young woman", "old man", "old woman", "child", "patient")
HAS = ("reports", "has", "comes with", "complains of")
HAS_NOT = ("denies", "has no", "is without")
SINCE = ("", "today", "since yesterday", "for weeks", "at night")
TOKENS = 16  # the length of the longest note

END, SPACE = "<|endoftext|>", "\u0120"  # spelled as in GPT-2's tokenizer
WORDS = sorted(set(" ".join([*WARDS, *ORGANS, *COMPLAINTS, *WHO, *HAS, *HAS_NOT, *SINCE, "and ward finding"]).split()))
# Each word is one token. The single letters are only there because the tokenizer needs them.
VOCAB = {token: number for number, token in
         enumerate([END, *(SPACE + word for word in WORDS), SPACE, *string.ascii_lowercase])}


def note(complaint: str, among: list[str]) -> list[str]:
    denied = random.choice([other for other in among if other != complaint])
    parts = [f"{random.choice(HAS)} {complaint} {random.choice(SINCE)}", f"{random.choice(HAS_NOT)} {denied}"]
    random.shuffle(parts)
    return f"{random.choice(WHO)} {' and '.join(parts)}".split()


def clinic_write(path: pathlib.Path, patients: int, speciality: int = 0, share: float = 0) -> None:
    """Writes a clinic's notes, one to three for each patient.

    The fraction `share` of the patients goes to ward number `speciality`, and the rest to random
    wards.
    """
    with path.open("w") as file:
        for patient in range(patients):
            ward = list(WARDS)[speciality] if random.random() < share else random.choice(list(WARDS))
            for _ in range(random.randint(1, 3)):
                words = note(random.choice(WARDS[ward]), COMPLAINTS)
                print(json.dumps({"person": patient, "prompt": " ".join(["", *words, "ward"]), "completion": f" {ward}"}),
                      file=file)


def public_note() -> list[str]:
    """Returns a note of the public pretraining data.

    It teaches an organ's ward, or which complaint is the finding, but never a complaint's ward.
    """
    if random.random() < 0.5:
        organ = random.choice(list(ORGANS))
        return [*note(organ, list(ORGANS)), "ward", ORGANS[organ]]
    complaint = random.choice(COMPLAINTS)
    return [*note(complaint, COMPLAINTS), "finding", complaint]


def language_write(folder: pathlib.Path) -> None:
    tokens: list[int] = []
    for _ in range(50_000):
        row = [VOCAB[SPACE + word] for word in public_note()]
        tokens += row + [VOCAB[END]] * (TOKENS - len(row))
    (folder / "language.bin").write_bytes(struct.pack(f"<{len(tokens)}H", *tokens))
    (folder / "config.json").write_text(json.dumps(
        {"model_type": "gpt2", "vocab_size": len(VOCAB), "n_positions": TOKENS, "n_embd": 32, "n_layer": 2, "n_head": 4,
         "eos_token_id": VOCAB[END], "resid_pdrop": 0, "embd_pdrop": 0, "attn_pdrop": 0}))


def tokenizer_write(path: pathlib.Path) -> None:
    by_bytes = {"type": "ByteLevel", "add_prefix_space": False, "use_regex": True}
    path.write_text(json.dumps(
        {"version": "1.0", "added_tokens": [{"id": VOCAB[END], "content": END, "special": True}],
         "pre_tokenizer": by_bytes, "decoder": by_bytes,
         "model": {"type": "BPE", "ignore_merges": True, "vocab": VOCAB, "merges": []}}))
