"""Checks that the server's messages name the API's own fields, and that it accepts the parameters
that frameworks send.
"""

import json

from conftest import PAIRS, SMALL, Server, lines, refused, said


def events(server, job):
    return " ".join(event.message for event in server.jobs.list_events(job.id, limit=100))


def test_values_and_advice_are_the_requests(server):
    method = {"type": "dpo", "dpo": {"hyperparameters": SMALL | {"context_length": 16}}}
    job = server.wait(server.create(server.upload(PAIRS), method=method))
    assert job.hyperparameters.context_length == 16
    told = events(server, server.wait(server.create(hyperparameters={"context_length": 16})))
    assert "(context_length)" in told
    assert '"seq"' not in told
    assert "step 0" not in told
    wrong = server.wait(server.create(server.upload(PAIRS)))
    assert wrong.error.message.endswith('which needs the method "dpo"')
    short = server.wait(server.create(hyperparameters={"context_length": 4}))
    assert "too long for context_length: 4, so" in short.error.message
    table = server.wait(server.create(server.upload(lines([{"steps": "a", "answer": "b"}]))))
    assert 'found "steps", "answer"; gradmill.columns can rename' in table.error.message


def test_top_p_neutral_values_and_variables(base, tmp_path):
    folder = tmp_path / "base"
    folder.mkdir()
    for path in base.iterdir():
        (folder / path.name).write_bytes(path.read_bytes())
    config = json.loads((folder / "tokenizer_config.json").read_text())
    config["chat_template"] += "{% if enable_thinking is false %}<|im_end|>{% endif %}"
    (folder / "tokenizer_config.json").write_text(json.dumps(config))
    with Server(tmp_path / "server", "--model", f"thinks={folder}") as server:

        def ask(**fields):
            asked = {"model": "thinks", "messages": [said("user", "Fog?")], "max_tokens": 8}
            answer = server.client.chat.completions.create(**asked, seed=1, **fields)
            return answer.choices[0].message.content, answer.usage.prompt_tokens

        assert ask(top_p=0) == ask(temperature=0) != ask()
        assert ask(top_p=1, tools=[], tool_choice="none", logit_bias={}) == ask()
        quiet = ask(extra_body={"chat_template_kwargs": {"enable_thinking": False}})
        assert quiet[1] == ask()[1] + 1
        with refused(400, "logit_bias"):
            ask(logit_bias={"5": 1})
        with refused(404, 'model_type="chat"'):
            server.client.responses.create(model="thinks", input="Fog?")
