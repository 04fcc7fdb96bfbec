"""Runs the manual's examples with the real DSPy and LiteLLM. Only clients.sh collects this file."""

import os
import pathlib
import re
import subprocess

import pytest
from conftest import CHATS, Server

SOURCES = pathlib.Path(__file__).parents[3]
MANUAL = (SOURCES / "docs/reference/openai-api.md").read_text()


@pytest.mark.parametrize("client", ["dspy", "litellm"])
def test_a_framework_fine_tunes_and_asks_the_result(client, tmp_path):
    blocks = re.findall(r"```python\n(.*?)```", MANUAL, re.DOTALL)
    (recipe,) = [block for block in blocks if f"import {client}\n" in block]
    (model,) = re.findall(r"--model (gpt-4\S+) &", MANUAL)
    (tmp_path / "chats.jsonl").write_bytes(CHATS)
    asked = {"dspy": 'tuned.model, base("Fog?")', "litellm": "answer.model, answer.usage"}[client]
    with Server(tmp_path / "server", "--model", model) as server:
        environment = os.environ | {
            "OPENAI_BASE_URL": server.url,
            "OPENAI_API_KEY": server.key,
            # Without this, LiteLLM would download a price list.
            "LITELLM_LOCAL_MODEL_COST_MAP": "True",
            "DSPY_CACHEDIR": str(tmp_path / "cache"),
        }
        command = [SOURCES / "build-clients/bin/python", "-c", f"{recipe}print({asked})"]
        output = subprocess.check_output(command, cwd=tmp_path, env=environment, timeout=300)
        (job,) = server.jobs.list().data
    assert job.status == "succeeded"
    assert job.fine_tuned_model.encode() in output.splitlines()[-1]
