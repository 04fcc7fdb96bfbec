#!/usr/bin/env python3
"""Fakes `systemctl --user` on a machine without the Debian package (see lib.sh).

It runs the unit's own command with the unit's own environment. systemd.sh checks that the real
systemd agrees, by running install.sh under it too.
"""

import glob
import os
import re
import select
import shlex
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

state = Path(os.environ["GM_TEST_SERVICE_DIR"])
pid_file, enabled = state / "service.pid", state / "service.enabled"


def settings():
    lines = Path(enabled.read_text()).read_text().splitlines()
    return dict(line.replace("%%", "%").split("=", 1) for line in lines if re.match(r"\w+=", line))


def environment(unit):
    kept = r"GM_.*|.*FAKE(TIME.*|_MONOTONIC)|LD_PRELOAD|.*SAN_OPTIONS|DBUS_SYSTEM_BUS_ADDRESS|HOME|USER|PATH"
    env = {name: value for name, value in os.environ.items() if re.fullmatch(kept, name)}
    env.update(word.split("=", 1) for word in shlex.split(unit["Environment"]))
    path = re.sub(r"\\(.)", lambda match: glob.escape(match[1]), unit["EnvironmentFile"])
    for line in Path(glob.glob(path)[0]).read_text().splitlines():
        if match := re.fullmatch(r'(\w+)=(?:"(.*)"|(.*))', line):
            env[match[1]] = match[3] or re.sub(r'\\(["\\`$])', r"\1", match[2] or "")
    return env


def running():
    try:
        pid = int(pid_file.read_text())
        return None if ") Z " in Path(f"/proc/{pid}/stat").read_text() else pid
    except OSError:
        return None


def start():
    if running():
        return
    unit = settings()
    env = environment(unit)
    words = []
    for word in shlex.split(unit["ExecStart"]):
        variable = re.fullmatch(r"\$(\w+)", word)
        words += shlex.split(env[variable[1]]) if variable else [word.replace("$$", "$")]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices:
        env["NOTIFY_SOCKET"] = str(state / "notify")
        (state / "notify").unlink(missing_ok=True)
        notices.bind(env["NOTIFY_SOCKET"])
        notices.settimeout(0.1)
        with open(state / "service.log", "a") as log:
            worker = subprocess.Popen(
                words,
                env=env,
                cwd=unit.get("WorkingDirectory", env["HOME"]).lstrip("-"),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        pid_file.write_text(f"{worker.pid}\n")
        while worker.poll() is None:
            try:
                if notices.recv(64) == b"READY=1":
                    return
            except TimeoutError:
                pass
    sys.exit(f"the service ended with {worker.returncode} before it was ready")


def stop():
    if pid := running():
        os.kill(pid, signal.SIGTERM)
        deadline = time.monotonic() + int(settings()["TimeoutStopSec"])
        while running():
            if time.monotonic() > deadline:
                os.kill(pid, signal.SIGKILL)
            select.select([], [], [], 0.05)  # libfaketime breaks time.sleep.
    pid_file.unlink(missing_ok=True)


UNIT = "gradmill-worker.service"
match sys.argv[1:]:
    case ["--user", "show-environment" | "daemon-reload"]:
        pass
    case ["--user", "enable", _] if (state / "service.refuses").exists():
        sys.exit("Failed to enable unit: Access denied")
    case ["--user", "enable", path] if Path(path).name == UNIT and Path(path).is_file():
        enabled.write_text(path)
    case ["--user", "disable", "--now", name] if name == UNIT:
        stop()
        enabled.unlink()
    case ["--user", "is-enabled", name] if name == UNIT:
        sys.exit(0 if enabled.exists() else 1)
    case ["--user", "is-active", name] if name == UNIT:
        sys.exit(0 if running() else 3)
    case ["--user", "start" | "stop" | "restart" as verb, name] if name == UNIT:
        if verb != "start":
            stop()
        if verb != "stop":
            start()
    case _:
        sys.exit(f"the stand-in does not know: {sys.argv[1:]}")
