import concurrent.futures
import contextlib
import http.client
import http.server
import json
import shutil
import subprocess
import threading
import urllib.parse

import pytest
from conftest import CHATS, PAIRS, PUBLISHED, SMALL, Server, lines, refused, said, until

QUESTION = [said("user", "3?")]
ENDLESS = 1_000_000


def connect(server):
    return http.client.HTTPConnection(urllib.parse.urlsplit(server.url).netloc, timeout=60)


@pytest.fixture(scope="module")
def done(server):
    job = server.create(
        validation_file=server.upload(),
        seed=7,
        suffix="keeper",
        metadata={"team": "a"},
        hyperparameters={**SMALL, "learning_rate_multiplier": 20, "warmup_ratio": 0.2},
        extra_body={"gradmill": {"save_every": 1, "allow": ["leaked_validation"]}},
    )
    assert job.status == "validating_files"
    server.client.files.delete(job.training_file)
    return server.wait(job)


def test_files(server):
    files = server.client.files
    ids = [server.upload(name="../../a.jsonl") for _ in range(3)]
    assert files.wait_for_processing(ids[0]).filename == "a.jsonl"
    assert files.content(ids[0]).read() == CHATS
    assert [file.id for file in files.list(order="asc", limit=2)][-3:] == ids
    for file in files.list(purpose="fine-tune", limit=1):
        assert files.delete(file.id).deleted
    assert not list((server.folder / "files").iterdir())
    with refused(404):
        files.retrieve(ids[0])
    with refused(400, "empty"):
        server.upload(b"")
    with refused(413, "1 MiB"):
        server.upload(bytes(3 << 20))


def test_an_upload_without_a_length_is_refused_before_its_end(server):
    connection = connect(server)
    connection.putrequest("POST", "/v1/files")
    connection.putheader("Authorization", f"Bearer {server.key}")
    connection.putheader("Content-Type", "multipart/form-data; boundary=b")
    connection.putheader("Transfer-Encoding", "chunked")
    connection.endheaders()
    part = b'--b\r\nContent-Disposition: form-data; name="file"; filename="a"\r\n\r\n'
    part += bytes(2 << 20)
    connection.send(b"%x\r\n%s\r\n" % (len(part), part))
    assert connection.getresponse().status == 413
    connection.close()


def test_a_job_gives_the_weights_of_train(server, done, trained):
    settings = ("train.seed=7", "train.optimizer.lr=0.01", "train.schedule.warmup=0.2")
    assert server.weights(done) == trained(*settings)
    assert done.trained_tokens == 10 * 2 * 32
    assert done.fine_tuned_model.startswith(f"ft:{PUBLISHED}:gradmill:keeper:")
    assert server.client.models.retrieve(done.fine_tuned_model) in list(server.client.models.list())
    assert [job.id for job in server.jobs.list(metadata={"team": "a"})] == [done.id]
    with refused(400, "succeeded"):
        server.jobs.cancel(done.id)


def test_events_and_checkpoints_come_newest_first(server, done):
    events = list(server.jobs.list_events(done.id, limit=3))
    assert done.fine_tuned_model in events[0].message
    assert [e.data["step"] for e in events if "train_loss" in e.data] == list(range(10, 0, -1))
    assert not any(str(server.folder) in event.message for event in events)
    checkpoints = list(server.jobs.checkpoints.list(done.id, limit=2))
    steps = [checkpoint.step_number for checkpoint in checkpoints]
    assert steps[0] == 10 and {9, 8, 7, 6} <= set(steps) and len(steps) <= 7
    assert checkpoints[0].metrics.train_loss > 0 and checkpoints[0].metrics.valid_loss > 0
    assert len({server.weights(checkpoint) for checkpoint in checkpoints}) == len(steps)


def test_chat(server, done):
    def chat(model=done.fine_tuned_model, **fields):
        fields = {"messages": QUESTION, "max_tokens": 12, "seed": 1, **fields}
        return server.client.chat.completions.create(model=model, **fields)

    def streamed(**fields):
        *chunks, last = chat(stream=True, stream_options={"include_usage": True}, **fields)
        assert chunks[-1].choices[0].finish_reason and last.usage.prompt_tokens > 0
        return "".join(chunk.choices[0].delta.content or "" for chunk in chunks)

    answer = chat()
    text = answer.choices[0].message.content
    assert (answer.usage.completion_tokens, answer.choices[0].finish_reason) == (12, "length")
    assert streamed() == text
    stop = text[4:7]
    assert streamed(stop=[stop]) == text[: text.index(stop)]
    assert chat(stop=stop).choices[0].finish_reason == "stop"
    assert chat("tiny").choices == chat(PUBLISHED).choices != answer.choices
    with refused(400, "window"):
        chat(messages=[said("user", "tide " * 100)], stream=True)
    with refused(400, "presence_penalty: it is not supported"):
        chat(presence_penalty=0.5)
    with chat(stream=True, max_tokens=ENDLESS, temperature=0) as abandoned:
        next(abandoned)
    assert chat().choices == answer.choices


def test_dpo(server, trained):
    method = {"type": "dpo", "dpo": {"hyperparameters": {"beta": 0.3, "n_epochs": 2}}}
    job = server.wait(server.create(server.upload(PAIRS), method=method))
    assert job.method.dpo.hyperparameters.beta == 0.3
    objective = 'objective={"name": "dpo", "beta": 0.3}'
    assert server.weights(job) == trained(objective, "train.epochs=2", data=PAIRS)


@pytest.mark.parametrize("lora", [True, False])
def test_a_result_is_trained_further_and_deleted(server, lora):
    first = server.wait(server.create(hyperparameters={"lora": lora, "n_epochs": "auto"}))
    assert (first.hyperparameters.n_epochs, first.hyperparameters.batch_size) == (3, 8)
    second = server.wait(server.create(model=first.fine_tuned_model, hyperparameters={}))
    assert server.weights(second) != server.weights(first)
    assert server.client.models.delete(second.fine_tuned_model).deleted
    with refused(404):
        server.weights(second)


@pytest.mark.parametrize("param", ["training_file", "validation_file"])
def test_a_bad_file_is_named_with_its_line(server, param):
    files = {"training_file": server.upload(), "validation_file": server.upload()}
    files[param] = server.upload(CHATS + b'{"messages": [}\n', "no suffix")
    job = server.wait(server.jobs.create(model="tiny", **files))
    assert (job.status, job.error.code, job.error.param) == ("failed", f"invalid_{param}", param)
    assert job.error.message.startswith(f"{param}, line 21")


def test_a_request_cannot_name_a_path(server, base):
    for model in (str(base), "../" * 9 + str(base), "other/model"):
        with refused(404, "no model"):
            server.create(model=model)
        with refused(404, "no model"):
            server.client.chat.completions.create(model=model, messages=QUESTION)
    with refused(404, "no file"):
        server.create(str(base / "config.json"))
    for field in ("chat_template", "data", "set", "adapter"):
        with refused(400, f"gradmill.{field}"):
            server.create(extra_body={"gradmill": {field: str(base / "config.json")}})
    with refused(400, "did you mean context_length"):
        server.create(hyperparameters={"max_seq_length": 64})
    with refused(400, "lora_dropout"):
        server.create(hyperparameters={"lora_dropout": 0.1})
    with refused(400, "need it to be true"):
        server.create(hyperparameters={"lora": False}, extra_body={"gradmill": {"quantize": "q8"}})


def test_only_the_health_check_needs_no_key(server):
    def status(method, path):
        with contextlib.closing(connect(server)) as connection:
            connection.request(method, path)
            return connection.getresponse().status

    assert (status("GET", "/healthz"), status("HEAD", "/healthz?probe")) == (200, 200)
    assert status("POST", "/healthz") == 401
    for path in ("/", "/v1/files", "/v1/healthz", "/healthz/", "/healthz/../v1/files", "/docs"):
        assert status("GET", path) == 401, path


def test_other_users_of_the_machine_get_nothing(tmp_path):
    for name in ("files", "jobs"):  # An earlier release has left these open.
        (tmp_path / name).mkdir()
        (tmp_path / name).chmod(0o755)
    (tmp_path / "server.sqlite").touch()
    with Server(tmp_path, "--model", f"a invitation c0ffee={tmp_path}") as server:
        first, file = server.key, server.upload()
        with refused(401):
            server.client.with_options(api_key="any").files.list()
        assert "a invitation c0ffee" in [model.id for model in server.client.models.list()]
        with open(f"/proc/{server.process.pid}/cmdline", "rb") as arguments:
            shown = arguments.read()
        assert b"c0ffee" not in shown and b"--max-upload" in shown
        server.kill()
        server.start()
        assert server.key == first == (tmp_path / "server.token").read_text()
        assert server.client.files.retrieve(file).id == file
    for name in ("files", "jobs", "tmp", "server.token"):
        assert (tmp_path / name).stat().st_mode & 0o077 == 0, name


def test_jobs_take_turns_and_can_be_cancelled(server):
    first = server.wait(server.create(steps=ENDLESS), "running")
    second, third = server.create(steps=ENDLESS), server.create(steps=2)
    assert (first.status, server.wait(third, "queued").status) == ("running", "queued")
    for job in (second, first, first):
        assert server.jobs.cancel(job.id).status == "cancelled"
    assert server.wait(third).status == "succeeded"
    assert server.jobs.list_events(second.id, limit=1).data[0].message == "The job was cancelled."


def test_a_lost_answer_makes_one_job(server):
    answers = []

    class Relay(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            connection = connect(server)
            connection.request("POST", self.path, body, dict(self.headers))
            answers.append(connection.getresponse().read())
            connection.close()
            if len(answers) > 1:
                self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n")
                self.wfile.write(answers[-1])

    file = server.upload()
    with http.server.HTTPServer(("127.0.0.1", 0), Relay) as relay:
        threading.Thread(target=relay.serve_forever, args=(0.01,), daemon=True).start()
        client = server.client.with_options(base_url=f"http://127.0.0.1:{relay.server_port}/v1")
        job = client.fine_tuning.jobs.create(model="tiny", training_file=file)
        relay.shutdown()
    assert len(answers) == 2
    assert [job.id] == [job.id for job in server.jobs.list() if job.training_file == file]
    assert server.jobs.create(model="tiny", training_file=file).id != job.id


def test_an_idempotency_key_makes_one_job(server):
    file, key = server.upload(), {"Idempotency-Key": "order-1"}
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        assert (
            len(set(pool.map(lambda _: server.create(file, extra_headers=key).id, range(4)))) == 1
        )
    with refused(400, "different request"):
        server.create(file, seed=2, extra_headers=key)


def test_it_refuses_to_start(server):
    for words, text in ([], "another server"), (["--token-file", "/dev/null"], "at least 16"):
        ended = subprocess.run(
            [*server.words, *words], capture_output=True, timeout=60, check=False
        )
        assert ended.returncode != 0 and text in ended.stderr.decode()


def test_a_job_survives_sigterm_and_sigkill(tmp_path, trained):
    def newest_step():
        return max(event.data.get("step", 0) for event in server.jobs.list_events(job.id).data)

    expected = trained("train.steps=1002")
    with Server(tmp_path / "server", token="sixteen-characters") as server:
        with refused(401):
            server.client.with_options(api_key="sixteen-character").models.list()
        short = server.wait(server.create())
        job = server.create(steps=1002)
        server.wait_for_step(job)
        server.process.terminate()
        server.process.wait(60)
        server.kill()
        assert list((server.folder / "jobs" / job.id / "model/state").iterdir())
        server.start()
        step = newest_step()
        until(lambda: newest_step() > step)
        server.kill()
        assert not (server.folder / "jobs" / job.id / "model/adapter_model.safetensors").exists()
        server.rewind(short, "running")
        server.start()
        retry = {"x-stainless-retry-count": "1"}
        assert server.create(job.training_file, steps=1002, extra_headers=retry).id == job.id
        assert server.weights(server.wait(job)) == expected
        assert server.wait(short).gradmill == short.gradmill
        events = server.jobs.list_events(job.id, limit=500)
        assert [e.data["step"] for e in events if e.data] == list(range(1002, 0, -2))


def test_the_base_of_an_adapter_cannot_be_deleted(server):
    whole = server.wait(server.create(steps=1, hyperparameters={"lora": False})).fine_tuned_model
    adapter = server.wait(server.create(steps=1, model=whole)).fine_tuned_model
    with refused(409, adapter):
        server.client.models.delete(whole)
    assert server.client.models.delete(adapter).deleted
    assert server.client.models.delete(whole).deleted


def test_early_stopping_names_the_best_checkpoint(server):
    extra = {"gradmill": {"steps": 200, "eval_every": 1, "early_stopping": 1}}
    extra["gradmill"]["allow"] = ["leaked_validation"]
    fields = {"hyperparameters": {**SMALL, "learning_rate": 1}, "extra_body": extra}
    job = server.wait(server.create(validation_file=server.upload(), **fields))
    message = server.jobs.list_events(job.id).data[1].message
    assert message.startswith("Early stopping")
    assert server.client.models.retrieve(message.split()[-1]).id != job.fine_tuned_model


def test_refusals_say_what_to_do(server, done):
    with refused(404, "tiny"):
        server.create(model="gpt-4o")
    with refused(404, "/v1"):
        server.client.with_options(base_url=server.url.removesuffix("/v1")).models.list()
    with refused(404, "not supported"):
        server.jobs.pause(done.id)
    with refused(400, "expires_after"):
        expiry = {"anchor": "created_at", "seconds": 3600}
        server.client.files.create(file=("a", CHATS), purpose="fine-tune", expires_after=expiry)
    job = server.wait(server.create(method={"type": "dpo"}))
    assert '"preferred_output" and "non_preferred_output"' in job.error.message


def test_a_request_can_ask_for_version_2(server):
    old, new = (
        server.wait(server.create(hyperparameters={}, extra_body={"gradmill": {"version": v}}))
        for v in (1, 2)
    )
    assert new.status == "succeeded" and new.trained_tokens < old.trained_tokens


def test_the_version_is_the_operators_or_that_of_a_continued_model(tmp_path):
    def trained(model=PUBLISHED, **extra):
        extra_body = {"gradmill": {"steps": 1, **extra}}
        job = own.wait(own.create(model=model, hyperparameters={}, extra_body=extra_body))
        assert job.status == "succeeded", job.error
        settings = json.loads((tmp_path / "jobs" / job.id / "job.json").read_text())
        return settings["version"], job.fine_tuned_model

    with Server(tmp_path, "--job-version", "1") as own:
        assert trained()[0] == 1
        version, model = trained(version=2)
        assert version == trained(model)[0] == 2
        assert trained(model, version=3)[0] == 3


def test_long_answers_are_kept_whole(tmp_path, base):
    long = shutil.copytree(base, tmp_path / "long")
    config = json.loads((long / "config.json").read_text()) | {"max_position_embeddings": 4096}
    (long / "config.json").write_text(json.dumps(config))
    answer = said("assistant", "9 8 " * 300)
    chats = lines({"messages": [said("user", f"{n}?"), answer]} for n in range(20))
    with Server(tmp_path / "server", "--model", f"long={long}") as own:
        for version, is_cut in (({"version": 1}, True), ({}, False)):
            fields = {"model": "long", "hyperparameters": {"batch_size": 1}}
            extra_body = {"gradmill": {"steps": 1, **version}}
            job = own.wait(own.create(own.upload(chats), **fields, extra_body=extra_body))
            assert job.status == "succeeded", job.error
            events = own.jobs.list_events(job.id, limit=100)
            assert any(" cut" in event.message for event in events) == is_cut


def test_a_stored_job_without_a_version_has_version_1(tmp_path, trained):
    with Server(tmp_path / "server") as own:
        job = own.wait(own.create())
        own.kill()
        own.rewind(job, "running")
        folder = own.folder / "jobs" / job.id
        settings = json.loads((folder / "job.json").read_text())
        assert settings.pop("version") == 4
        (folder / "job.json").write_text(json.dumps(settings))
        latest = (folder / "model/adapter_model.safetensors").read_bytes()
        shutil.rmtree(folder / "model")
        own.start()
        done = own.wait(job)
        weights = (folder / "model/adapter_model.safetensors").read_bytes()
        assert weights == trained("version=1") != latest
        child = own.wait(own.create(model=done.fine_tuned_model, steps=1, hyperparameters={}))
        assert json.loads((own.folder / "jobs" / child.id / "job.json").read_text())["version"] == 4
