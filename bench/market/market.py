"""Runs a broker on free loopback ports, and the processes that connect to it, for benchmarks."""
import os
import pathlib
import socket
import subprocess
import sys
import tempfile

CONFIG = tempfile.TemporaryDirectory()


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port


class Market:
    """A running broker and its processes.

    The buyer's key is me.key, and `house` lists the names of the trusted workers' keys.
    """

    def __init__(self, program: pathlib.Path, folder: pathlib.Path, house: list[str],
                 more: list[str] | None = None) -> None:
        self.program, self.folder = program, folder
        self.processes: list[subprocess.Popen[str]] = []
        for name in ["broker", "me", *house]:
            subprocess.run([program, "key", "new", f"{name}.key"], cwd=folder, check=True,
                           stdout=subprocess.DEVNULL)
        # The buyer lets any worker read its data, as after `submit --workers any`.
        config = pathlib.Path(os.environ.setdefault("XDG_CONFIG_HOME", CONFIG.name))
        agreed = config / "gradmill" / "workers-any"
        agreed.mkdir(parents=True, exist_ok=True)
        (agreed / (folder / "broker.key.pub").read_text().split()[-1]).touch()
        self.port = free_port()
        address = f"tcp://127.0.0.1:{self.port}"
        self.where = ["--broker", address, "--broker-key", "broker.key.pub"]
        keys = [word for name in house for word in ("--house", f"{name}.key.pub")]
        self.broker = self.start("broker", "--open", "--key", "broker.key", *keys,
                                 "--listen", address, *(more or []))

    def start(self, *arguments: str) -> subprocess.Popen[str]:
        """Starts a gradmill process, and returns once it has reported that it is ready."""
        with open(self.folder / "log", "a") as log:
            process = subprocess.Popen([self.program, *arguments, "--json"], cwd=self.folder,
                                       text=True, stdout=subprocess.PIPE, stderr=log)
        self.processes.append(process)
        if process.stdout is None or not process.stdout.readline():
            sys.exit(f"gradmill {arguments[0]} ended: " + (self.folder / "log").read_text())
        return process

    def close(self) -> None:
        for process in reversed(self.processes):
            process.terminate()
            process.wait()
