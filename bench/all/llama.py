"""llama.cpp's side of bench/all/run, through the library that llama-cpp-python builds for this CPU."""

import ctypes
import os
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import llama_cpp
import numpy as np
from cases import ROOT, Figures

THREADS = len(os.sched_getaffinity(0))


def gguf_find(model_folder: str, kind: str) -> str:
    """Returns the model in one of llama.cpp's types, which is converted once."""
    folder = ROOT / "build-bench/gguf" / Path(model_folder).name
    whole, wanted = folder / "BF16.gguf", folder / f"{kind}.gguf"
    draft = folder / "draft.gguf"
    folder.mkdir(parents=True, exist_ok=True)
    if not whole.exists():
        writer = ROOT / "bench/all/write_gguf.py"
        subprocess.run([sys.executable, writer, model_folder, draft], check=True)
        draft.rename(whole)
    if not wanted.exists():
        settings = llama_cpp.llama_model_quantize_default_params()
        settings.ftype = getattr(llama_cpp, f"LLAMA_FTYPE_MOSTLY_{kind}")
        if llama_cpp.llama_model_quantize(bytes(whole), bytes(draft), ctypes.byref(settings)) != 0:
            sys.exit(f"llama.cpp cannot convert the model to {kind}")
        draft.rename(wanted)
    return str(wanted)


class Decoder:
    """Decodes sequences greedily side by side. Each keeps what it shares with its last prompt."""

    def __init__(self, gguf: str, sequences: int, length: int) -> None:
        self.model = llama_cpp.llama_model_load_from_file(
            gguf.encode(), llama_cpp.llama_model_default_params()
        )
        settings = llama_cpp.llama_context_default_params()
        settings.n_ctx = settings.n_batch = sequences * length
        settings.n_seq_max, settings.n_threads, settings.n_threads_batch = (
            sequences,
            THREADS,
            THREADS,
        )
        self.context = llama_cpp.llama_init_from_model(self.model, settings)
        self.batch = llama_cpp.llama_batch_init(sequences * length, 0, 1)
        self.vocab = llama_cpp.llama_vocab_n_tokens(llama_cpp.llama_model_get_vocab(self.model))
        self.held: list[list[int]] = [[] for _ in range(sequences)]

    def next_tokens(self, texts: list[list[int]]) -> list[int]:
        batch: Any = self.batch
        batch.n_tokens, ends = 0, []
        for sequence, text in enumerate(texts):
            shared = len(os.path.commonprefix([self.held[sequence], text[:-1]]))
            memory = llama_cpp.llama_get_memory(self.context)
            if shared < len(self.held[sequence]):
                llama_cpp.llama_memory_seq_rm(memory, sequence, shared, -1)
            for position in range(shared, len(text)):
                at = batch.n_tokens
                batch.token[at], batch.pos[at], batch.n_seq_id[at] = text[position], position, 1
                batch.seq_id[at][0], batch.logits[at] = sequence, position == len(text) - 1
                batch.n_tokens += 1
            self.held[sequence] = list(text)
            ends.append(batch.n_tokens - 1)
        if llama_cpp.llama_decode(self.context, batch) != 0:
            sys.exit("llama.cpp cannot decode")
        rows = (llama_cpp.llama_get_logits_ith(self.context, end) for end in ends)
        return [int(np.ctypeslib.as_array(row, [self.vocab]).argmax()) for row in rows]

    def extend(self, texts: list[list[int]], count: int) -> None:
        for _ in range(count):
            for text, token in zip(texts, self.next_tokens(texts), strict=True):
                text.append(token)


def generate(model_folder: str, kind: str, prompts: list[list[int]], tokens: int) -> Figures:
    """Answers all prompts at once. `seconds` includes loading."""
    gguf = gguf_find(model_folder, kind)
    start = time.monotonic()
    decoder = Decoder(gguf, len(prompts), max(map(len, prompts)) + tokens)
    decoder.extend(prompts, 1)
    first = time.monotonic()
    decoder.extend(prompts, tokens - 1)
    return Figures(
        time.monotonic() - start, token_s=(time.monotonic() - first) / max(tokens - 1, 1)
    )


def match(model_folder: str, kind: str, prompts: list[list[int]], tokens: int) -> Figures:
    """Answers one prompt after the other, so that their shared prefix is computed once."""
    gguf = gguf_find(model_folder, kind)
    start = time.monotonic()
    decoder = Decoder(gguf, 1, max(map(len, prompts)) + tokens)
    for prompt in prompts:
        decoder.extend([prompt], tokens)
    return Figures(time.monotonic() - start)
