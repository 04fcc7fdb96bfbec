"""Tests the templates for cloud services in examples/cloud/.

cloud.py check NAME      reads a template with its service's own parser, which must be installed
cloud.py command NAME    prints the shell commands that a rented machine with the id NAME-7 runs
"""

import http.server
import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile
import threading
import types

EXAMPLES = pathlib.Path(__file__).resolve().parents[2] / "examples" / "cloud"
# Each cloud service puts the rented machine's id in this environment variable. The service's own
# tool takes that id to shut the machine down.
ID_VARIABLES = {
    "skypilot": "SKYPILOT_MANAGED_JOB_ID",
    "dstack": "DSTACK_RUN_NAME",
    "vast": "CONTAINER_ID",
    "salad": "SALAD_INSTANCE_ID",
}


def yaml_read(name):
    import yaml

    return yaml.safe_load((EXAMPLES / name).read_text())


def vast_run(folder, **environment):
    """Runs vast.sh with the `vastai` program in `folder`, and returns its output."""
    environment = {**os.environ, **environment, "PATH": f"{folder}:{os.environ['PATH']}"}
    command = [EXAMPLES / "vast.sh", "0.2", "17"]
    return subprocess.check_output(command, env={**environment, "IMAGE": "image"}, text=True)


def vast_command():
    """Returns the environment variable, entry point and arguments of vast.sh's container."""
    with tempfile.TemporaryDirectory() as folder:
        stand_in = pathlib.Path(folder, "vastai")
        stand_in.write_text("#!/bin/sh\nprintf '%s\\n' \"$@\"\n")
        stand_in.chmod(0o755)
        words = vast_run(folder).splitlines()
    _, variable = shlex.split(words[words.index("--env") + 1])
    entry_point = words[words.index("--entrypoint") + 1]
    return [variable, entry_point, *words[words.index("--args") + 1 :]]


def command_get(name):
    if name == "skypilot":
        task = yaml_read("skypilot.yaml")
        return ["bash", "-ec", task["setup"] + task["run"]]
    if name == "dstack":
        return ["/bin/sh", "-i", "-c", *yaml_read("dstack.yml")["commands"]]
    if name == "salad":
        group = json.loads((EXAMPLES / "salad.json").read_text())
        return group["container"]["command"]
    return vast_command()


def request_record(send):
    """Calls `send` with a local server's URL, and returns the path and JSON body of its request."""
    requests = []

    class Service(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            requests.append((self.path, json.loads(body)))
            self.send_response(200)
            self.end_headers()
            self.wfile.write(b'{"success": true, "new_contract": 1}')

    with http.server.HTTPServer(("127.0.0.1", 0), Service) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        send(f"http://127.0.0.1:{server.server_port}")
        server.shutdown()
    (request,) = requests
    return request


def skypilot_check():
    import sky
    from sky.jobs.recovery_strategy import StrategyExecutor
    from sky.skylet.constants import MANAGED_JOB_ID_ENV_VAR

    pathlib.Path("gradmill.tar.gz").touch()
    secrets = [("INVITATION", os.environ["INVITATION"])]
    task = sky.Task.from_yaml_config(yaml_read("skypilot.yaml"), secrets_overrides=secrets)
    assert task.resources and all(x.use_spot for x in task.resources)
    assert ID_VARIABLES["skypilot"] == MANAGED_JOB_ID_ENV_VAR
    for resources in task.resources:
        job = types.SimpleNamespace(
            **resources.job_recovery, restart_cnt_on_failure=0, runtime_restart_cnt_on_failure=0
        )
        restarts = [StrategyExecutor.should_restart_on_failure(job, [x]) for x in [75, 5] * 4]
        assert restarts == [True] * 7 + [False]


def dstack_check():
    from dstack._internal.core.models.configurations import parse_run_configuration

    task = parse_run_configuration(yaml_read("dstack.yml"))
    assert task.type == "task" and task.idle_duration == 0 and task.resources.gpu.memory.min == 24
    assert task.resources.gpu.vendor.value == "nvidia"
    # Without an entry point or a shell, dstack runs the command as command_get() assumes. It kills
    # the command 10 s after SIGINT.
    assert task.image and task.entrypoint is None and task.shell is None
    words = shlex.split(*task.commands)
    assert int(words[words.index("--grace") + 1].removesuffix("s")) < 10


def vast_check():
    tools = pathlib.Path(sys.executable).parent
    path, body = request_record(lambda url: vast_run(tools, VAST_URL=url, VAST_API_KEY="none"))
    assert "/asks/17/" in path and body["runtype"] == "args" and body["price"] == 0.2, body
    variable = f"GRADMILL_JOIN={body['env']['GRADMILL_JOIN']}"
    assert body["disk"] == 100, body
    assert [variable, body["onstart"], *body["args"]] == vast_command(), body


def salad_check():
    from salad_cloud_sdk.models import ContainerGroupCreationRequest

    group = json.loads((EXAMPLES / "salad.json").read_text())
    request = ContainerGroupCreationRequest._unmap(group)
    parts = (request, request.container, request.container.resources)
    assert not any(part._kwargs for part in parts), "a field is unknown"
    assert request._map() == group


if sys.argv[1] == "check":
    globals()[f"{sys.argv[2]}_check"]()
else:
    service = sys.argv[2]
    print(f"exec env {ID_VARIABLES[service]}={service}-7", shlex.join(command_get(service)))
