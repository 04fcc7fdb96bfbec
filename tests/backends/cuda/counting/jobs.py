"""Writes QLoRA jobs of real sizes, and runs them with cuda_host_steps."""
import dataclasses
import json
import pathlib
import subprocess
import tempfile
import typing

MODELS = {
    "llama": {"model_type": "llama", "vocab_size": 128256, "hidden_size": 4096, "intermediate_size": 14336, "num_hidden_layers": 32,
              "num_attention_heads": 32, "num_key_value_heads": 8},
    "qwen3.5": {"model_type": "qwen3_5_text"},  # The config's defaults describe Qwen3.5 9B.
    "qwen3-moe": {"model_type": "qwen3_moe", "vocab_size": 151936, "hidden_size": 2048, "intermediate_size": 6144, "num_hidden_layers": 48,
                  "head_dim": 128, "num_attention_heads": 32, "num_key_value_heads": 4, "num_experts": 128, "num_experts_per_tok": 8,
                  "moe_intermediate_size": 768},
    "ministral3": {"model_type": "ministral3", "vocab_size": 131072, "hidden_size": 4096, "intermediate_size": 14336, "num_hidden_layers": 34,
                   "num_attention_heads": 32, "rope_parameters": {"rope_type": "yarn", "rope_theta": 1e6, "factor": 16, "llama_4_scaling_beta": 0.1,
                                                                  "original_max_position_embeddings": 16384}},
    "lfm2": {"model_type": "lfm2", "vocab_size": 65536, "hidden_size": 2048, "intermediate_size": 10752, "block_auto_adjust_ff_dim": False,
             "num_hidden_layers": 30, "num_attention_heads": 32, "full_attn_idxs": [2, 5, 9, 13, 17, 21, 24, 27]},
}
PROFILES = {"f32": "exact-f32/1", "bf16": "tensor24/2", "int8": "int8/2"}
FREE_MIB = {4: 3700, 6: 5700, 8: 7700, 12: 11700, 16: 14900, 24: 23800}
EVAL_EVERY = 4


@dataclasses.dataclass(frozen=True)
class Job:
    mode: str  # train, segments or grpo
    card_gb: int
    shards: int
    seq: int
    precision: str = "bf16"
    model: str = "llama"
    taken_mib: int = 0  # GPU memory that another program takes once the device is open
    # The memory of each CUDA graph node. The default is what the backend expects.
    node_bytes: int = 10 << 10
    cards: int = 1
    times: tuple[float, ...] = (0, 0, 0, 0)  # the milliseconds of a gradient, a reduction and an update, and the bus's bytes a second


def job_write(job: Job, folder: pathlib.Path) -> None:
    config = {**MODELS[job.model], "max_position_embeddings": 32768, "torch_dtype": "bfloat16", "tie_word_embeddings": False}
    train = {"steps": 100, "batch": job.shards, "shards": job.shards, "seq": job.seq}
    file = {"version": 1, "name": "counted", "profile": PROFILES[job.precision], "model": {"base": ".", "quantize": "nf4"}, "adapter": {"rank": 16}, "train": train}
    if job.mode == "grpo":  # Prompts take about a quarter of a row, and answers half of one.
        (folder / "prompts.jsonl").write_text("".join(json.dumps({"prompt": [1] * (job.seq // 4 + 1)}) + "\n" for _ in range(16)))
        file |= {"objective": {"name": "grpo", "answers": 8, "tokens": job.seq // 2}, "data": {"kind": "text", "path": "prompts.jsonl"}}
    else:
        (folder / "tokens.bin").write_bytes(bytes(4 << 20))
        train["eval_every"] = EVAL_EVERY
        file["data"] = {"kind": "tokens", "path": "tokens.bin", "validation": 0.1}
    (folder / "config.json").write_text(json.dumps(config))
    (folder / "job.json").write_text(json.dumps(file))


def job_run(program: str, job: Job, events: str) -> list[dict[str, typing.Any]]:
    """Returns the plan, and then a record for each event. In GRPO, each step's sampling comes before it as event d."""
    with tempfile.TemporaryDirectory() as folder:
        job_write(job, pathlib.Path(folder))
        numbers = FREE_MIB[job.card_gb], FREE_MIB[job.card_gb] - job.taken_mib, job.node_bytes, job.cards, *job.times
        command = [program, f"{folder}/job.json", f"{folder}/blobs", job.mode.replace("grpo", "train"), events, *map(str, numbers)]
        return [json.loads(line) for line in subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout.splitlines()]
