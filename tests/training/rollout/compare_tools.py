"""Checks that GRPO episodes with tools equal TRL's, and that the guide works.

compare_tools.py episodes|guide

TRL is given only the turns that Gradmill has sampled. It parses the calls, runs the tools, renders
and masks their results, and takes its training step by itself.
"""

import enum
import json
import os
import pathlib
import re
import shutil
import sys
import tempfile
from typing import Any, Literal, Optional, Union

import datasets
import gradmill
import peft
import tool_model
import torch
import transformers as hf
import trl
from safetensors.torch import load_file
from transformers.utils import get_json_schema

TEMPLATES = pathlib.Path(trl.__file__).parent / "chat_templates"
GUIDE = pathlib.Path(__file__).resolve().parents[3] / "docs/guides/teach-a-model-to-use-tools.md"
ROWS = [{"prompt": [{"role": "user", "content": f"Tide at {n}?"}]} for n in range(4)]
ANSWERS, TOKENS, TURNS = 12, 280, 2


def divide(a: int, b: float = 2, exact: bool = True) -> float:
    """Divides.

    Args:
        a: The dividend.
        b: The divisor.
        exact: Whether to keep the fraction.

    Returns:
        The quotient.
    """
    return a / b if exact else a // b


def repeat(text: str, times: int):
    """Repeats a text.

    Args:
        text: The text.
        times: How often.
    """
    return {"text": f'\n "{text}" é<b>' * times} if times > 1 else f"\n {text!r}é \n"


CALLS = [
    ("divide", {"a": 7, "b": 0.1234567890123}),
    ("divide", {"a": 7, "exact": False}),
    ("divide", {"a": 1, "b": 0}),
    ("divide", {}),
    ("repeat", {"text": "75001", "times": 1}),
    ("repeat", {"text": "fog", "times": 2}),
    ("repeat", {"text": "fog", "times": 40}),  # This call's result is too long for the token limit.
    ("sound", {"depth": 3}),
]


def qwen(body, thinks):
    turns = tool_model.table([body(*call) for call in CALLS])
    turns |= {"<think>": ["Hm."], "Hm.": ["</think>"], "</think>": turns[None]}
    turns[None] = ["Hm."] if thinks == "opened" else turns[None] + ["<think>"] * bool(thinks)
    return {"turns": turns, "marks": [*tool_model.MARKS, "<think>", "</think>"]}


def json_body(name, arguments):
    return f"\n{tool_model.call(name, **arguments)}\n"


def tags_body(name, arguments):
    tags = "".join(f"<parameter={key}>\n{text}\n</parameter>\n" for key, text in arguments.items())
    return f"\n<function={name}>\n{tags}</function>\n"


def llama():
    calls = [json.dumps({"name": name, "parameters": arguments}) for name, arguments in CALLS]
    phrases = [*calls, "Aye.", "Nay.", '{"name": "Ann"}']
    special = ["<|eot_id|>", "<|begin_of_text|>", "<|start_header_id|>", "<|end_header_id|>"]
    turns = {None: phrases} | {phrase: special[:1] for phrase in phrases}
    return {"turns": turns, "special": special, "marks": [], "bos_token": special[1]}


def gemma():
    def body(name, arguments):
        """Formats a Gemma call without strings, which would need the token <|"|> inside one of the
        test model's phrases.
        """
        pairs = ",".join(f"{key}:{json.dumps(value)}" for key, value in arguments.items())
        return f"call:{name}{{{pairs}}}".replace("fog", "7").replace('"', "")

    marks = ["<|tool_call>", "<tool_call|>", "<|tool_response>", "<turn|>"]
    special = [*reversed(marks), "<bos>", "<|turn>", "<tool_response|>", '<|"|>']
    special += ["<|tool>", "<tool|>", "<|channel>", "<channel|>"]
    turns = tool_model.table([body(*call) for call in CALLS], *marks)
    return {"turns": turns, "special": special, "marks": ["<b>", "\n\n"], "bos_token": "<bos>"}


FAMILIES = [
    ("qwen3", qwen(json_body, thinks=True), {}),
    ("qwen3", qwen(json_body, thinks=False), {"enable_thinking": False}),
    ("qwen2_5", qwen(json_body, thinks=False), {}),
    ("qwen3_5_think", qwen(tags_body, thinks="opened"), {}),
    ("qwen3_5_nothink", qwen(tags_body, thinks=False), {}),
    ("llama3_1", llama(), {}),
    ("llama3_2", llama(), {"date_string": "1 May 2026"}),
    ("gemma4", gemma(), {}),
    ("gemma4_v5", gemma(), {}),
    ("gemma4_v10", gemma(), {}),
]


def reward(completions):
    said = [message["content"].strip() for completion in completions for message in completion[-1:]]
    return [len(completion) + 0.5 * ("Aye" in text) for completion, text in zip(completions, said)]


def mask_of(line):
    spans = line["tool_spans"]
    return [int(not any(a <= i < b for a, b in spans)) for i in range(len(line["tokens"]))]


class Replaying(trl.GRPOTrainer):
    """A trainer that replays Gradmill's turns. It looks each up by all preceding tokens, so these
    must equal Gradmill's.
    """

    turns = ()
    episodes = ()

    def _generate_single_turn(self, prompt_ids, *_, **__):
        found = [self.turns.pop([before for before, _ in self.turns].index(i)) for i in prompt_ids]
        return [turn for _, turn in found], None, None

    def _generate(self, prompts):
        generated = super()._generate(prompts)
        self.episodes = list(zip(generated[1], generated[2], generated[3]))
        return generated


def turns_of(record, prompts):
    for line in record:
        tokens, spans = line["tokens"], line["tool_spans"]
        for begin, end in zip([0] + [b for _, b in spans], [a for a, _ in spans] + [len(tokens)]):
            yield prompts[line["index"]] + tokens[:begin], tokens[begin:end]


def trl_step(record, variables):
    model = hf.AutoModelForCausalLM.from_pretrained("base", dtype=torch.float64)
    model = peft.PeftModel.from_pretrained(model, "start", is_trainable=True).double()
    tokenizer = hf.PreTrainedTokenizerFast.from_pretrained("base")
    before = {k: v.clone() for k, v in peft.get_peft_model_state_dict(model).items()}
    config = trl.GRPOConfig(
        "trl",
        max_steps=1,
        per_device_train_batch_size=len(record),
        num_generations=ANSWERS,
        max_completion_length=TOKENS,
        max_tool_calling_iterations=TURNS,
        chat_template_kwargs=variables,
        optim="sgd",
        learning_rate=1.0,
        max_grad_norm=0,
        bf16=False,
        use_cpu=True,
        report_to=[],
        save_strategy="no",
        logging_steps=1,
        disable_tqdm=True,
    )
    trainer = Replaying(
        model,
        lambda completions, **_: reward(completions),
        config,
        datasets.Dataset.from_list(ROWS),
        processing_class=tokenizer,
        tools=[divide, repeat],
    )
    trainer.remove_callback(hf.PrinterCallback)
    prompts = trainer._tokenize_prompts([row["prompt"] for row in ROWS])[0]
    trainer.turns = list(turns_of(record, prompts))
    trainer.train()
    assert not trainer.turns
    return trainer, {k: v - before[k] for k, v in peft.get_peft_model_state_dict(model).items()}


def brief(completion):
    return [(m["role"], m["content"].strip(), m.get("tool_calls")) for m in completion]


def family_check(name, model, variables):
    tool_model.write("base", template=(TEMPLATES / f"{name}.jinja").read_text(), **model)
    job = {"base": "base", "steps": 1, "overwrite": True, "threads": 1}
    # Train one step first, so that LoRA's A and B are both nonzero and both have a gradient.
    texts = {"data": ["Hello there."] * 3, "seq": 8, "batch": 1, "validation": 0, "version": 1}
    gradmill.train(**job, **texts, adapter={"rank": 4}, lr=1e-3, out="start")
    run = gradmill.train(
        **job,
        version=3,
        data=ROWS,
        chat_template_kwargs=variables,
        adapter={"from": "start"},
        objective={"name": "grpo", "answers": ANSWERS, "tokens": TOKENS},
        reward=reward,
        tools=[divide, repeat],
        tool_turns=TURNS,
        batch=ANSWERS * len(ROWS),
        clip_norm=0,
        optimizer={"name": "sgd", "lr": 1.0},
        out="ours",
    )
    private = run.out.with_suffix(".private")
    record = [json.loads(line) for line in (private / "rollouts.jsonl").open()]
    assert {len(line["tool_spans"]) for line in record} == {0, 1, 2}
    assert {"stop", "tool_calls"} <= {line["finish_reason"] for line in record}
    trainer, theirs = trl_step(record, variables)
    episodes = [(line["tokens"], mask_of(line), brief(line["completion"])) for line in record]
    for tokens, mask, completion in trainer.episodes:
        episodes.remove((tokens, mask, brief(completion)))
    assert not episodes
    for figure in ("tools/call_frequency", "tools/failure_frequency"):
        assert abs(run.history[0][figure] - trainer.state.log_history[0][figure]) < 1e-6, figure
    start, ours = (load_file(f"{out}/adapter_model.safetensors") for out in ("start", "ours"))
    errors = torch.cat([(ours[k].double() - start[k] - theirs[k]).flatten() for k in theirs])
    update = torch.cat([theirs[k].flatten() for k in ours])
    error = float(errors.norm() / update.norm())
    print(f"{name} {variables}: an update of {update.norm():.3f} differs by {error:.1e}")
    assert update.norm() > 0.001 and error < 1e-5


class Unit(enum.Enum):
    METRE = "m"
    FOOT = 1


class Harbour:
    def berth(
        self,
        ship: str,
        size: tuple[float, int],
        unit: Unit,
        crew: list[Union[str, int]],  # noqa: UP007 - both spellings are in use
        flags: dict[str, list[bool]],
        side: Literal["port", "starboard"] = "port",
        *,
        pilot: Optional[str] = None,  # noqa: UP045 - both spellings are in use
        cargo: list[str] | int | None = None,
        note: Any = None,
        day: str = "",
        rest: dict | tuple = (),
    ) -> list[int]:
        """Finds a berth.

        It may take a while.

        Args:
            ship (str): Its name,
                as registered: in capitals.

                note: Never its number.
            size: Length and draught.
            unit:
                Of both.
            crew: Names or numbers.
            flags: By mast.
            side: To the quay.
            pilot: If any.
            cargo: What it carries.
            note: Anything.
            day: When (choices: [" Mon", "Tue"])
            rest: The rest.

        Returns:
            The berths,
            best first.

        Raises:
            ValueError: There is none.
        """

    def close(self) -> Unit | set:
        """Closes it. Returns: nothing."""


def episodes_check():
    for function in (divide, repeat, Harbour().berth, Harbour().close):
        assert json.dumps(gradmill.tool_schema(function)) == json.dumps(get_json_schema(function))
    for family in FAMILIES:
        family_check(*family)
    for name in ("llama3", "gemma3", "smollm2", "glm4moe"):
        tool_model.write("base", template=(TEMPLATES / f"{name}.jinja").read_text(), **llama())
        try:
            gradmill.dry_run(base="base", data=ROWS, objective="grpo", tools=[divide])
        except gradmill.Error as failure:
            assert "tools need another" in failure.message, failure
        else:
            raise AssertionError(f"{name} was taken")


def guide_check():
    shutil.copy(TEMPLATES / "qwen3.jinja", "qwen3.jinja")
    names = {}
    for block in re.findall(r"^```python\n(.*?)^```", GUIDE.read_text(), re.MULTILINE | re.DOTALL):
        exec(block, names)  # noqa: S102 - the guide's own code
    result = names["run"].result
    first, last = result["reward_validation_first"], result["reward_validation"]
    print(f"exact answers went from {first:.2f} to {last:.2f}")
    assert last >= first + 0.15


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        {"episodes": episodes_check, "guide": guide_check}[sys.argv[1]]()
