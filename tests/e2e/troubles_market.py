"""Runs the brokers, workers and commands for one row of troubles.py as real processes, each behind
a TCP relay that counts its bytes.
"""

import contextlib
import json
import os
import re
import socket
import subprocess
import threading
import time


def until(condition, what):
    deadline = time.monotonic() + 240
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.1)


class Link:
    """A TCP relay to a broker. It stalls after `hold` bytes, so that a failure can be injected in
    the middle of a transfer.
    """

    def __init__(self, host, port, hold=float("inf")):
        self.target, self.hold, self.bytes = (host, port), hold, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"tcp://127.0.0.1:{self.listener.getsockname()[1]}"
        self.open = threading.Event()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            client = self.listener.accept()[0]
            try:
                broker = socket.create_connection(self.target)
            except OSError:
                client.close()
                continue
            for ends in ((client, broker), (broker, client)):
                ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.pump, args=ends, daemon=True).start()

    def pump(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 18):
                if self.bytes >= self.hold and len(data) > 4096:
                    self.open.wait()
                sink.sendall(data)
                self.bytes += len(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class Process:
    def __init__(self, market, name, words, env):
        self.words, self.env, self.cwd = [str(word) for word in words], env, market.dir
        self.log = market.dir / f"{name}.log"
        self.start()
        market.callback(self.kill)

    def start(self):
        with self.log.open("a") as log:
            self.child = subprocess.Popen(
                self.words, env=self.env, cwd=self.cwd, stdout=log, stderr=log
            )

    def kill(self):
        self.child.kill()
        self.child.wait()

    def says(self, pattern):
        def said():
            ended, text = self.child.poll() is not None, self.log.read_text()
            assert re.search(pattern, text) or not ended, f"{self.log} ends: {text[-400:]}"
            return re.search(pattern, text)

        until(said, f"{pattern!r} in {self.log}")

    def succeeds(self):
        until(lambda: self.child.poll() is not None, f"the end of {self.log}")
        assert self.child.returncode == 0, f"{self.log} ends: {self.log.read_text()[-400:]}"


class Market(contextlib.ExitStack):
    """The processes of one test row. All rows' brokers share a port number, and each has its own
    loopback address.
    """

    def __init__(self, program, folder, host, port):
        super().__init__()
        self.program, self.dir, self.host, self.port = program, folder, host, port
        self.processes, self.links = {}, {}
        agreed = folder / "gradmill" / "workers-any"  # as after `submit --workers any`
        agreed.mkdir(parents=True)
        (agreed / (folder.parent / "broker.key.pub").read_text().split()[-1]).touch()
        self.env = {
            **os.environ,
            "XDG_CONFIG_HOME": str(folder),
            "HF_HOME": str(folder / "hf"),
            "GRADMILL_THREADS": "1",
            "GRADMILL_BROKER": f"tcp://{host}:{port}",
            "GRADMILL_BROKER_KEY": str(folder.parent / "broker.key.pub"),
            "GRADMILL_KEY": str(folder.parent / "requester.key"),
        }

    def run(self, *words):
        """Runs a gradmill command with --json, and returns its last line, parsed."""
        done = subprocess.run(
            [self.program, *map(str, words), "--json"],
            env=self.env, cwd=self.dir, capture_output=True, text=True, check=False,
        )
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return json.loads(done.stdout.splitlines()[-1])

    def start(self, name, *words, program=None, hold=float("inf"), **env):
        link = self.links[name] = Link(self.host, self.port, hold)
        env = {**self.env, "GRADMILL_BROKER": link.address, **env}
        self.processes[name] = Process(self, name, [program or self.program, *words], env)
        return self.processes[name]

    def broker(self, name, host, *options, **env):
        return self.start(
            name, "broker", "--open", "--key", "../broker.key", "--house", "../house.key.pub",
            "--listen", f"tcp://{host}:{self.port}", "--dir", "broker", "--segments", "always",
            "--heartbeat", "2s", "--json", *options, **env,
        )

    def worker(self, name, *options, **settings):
        return self.start(
            name, "worker", "--key", f"../{name}.key", "--dir", name, *options,
            HF_HOME=str(self.dir / "empty"), **settings,
        )

    def disk(self, name, size=300 << 20):
        """Creates the folder, and mounts a tmpfs of this size on it."""
        (self.dir / name).mkdir()
        subprocess.run(["mount", "-ttmpfs", f"-osize={size}", "none", self.dir / name], check=True)

    def disk_resize(self, name, full):
        def resize():
            disk = os.statvfs(self.dir / name)
            size = max(1, disk.f_blocks - disk.f_bfree) * disk.f_frsize if full else 300 << 20
            command = ["mount", f"-oremount,size={size}", self.dir / name]
            return subprocess.run(command, check=False, capture_output=True).returncode == 0

        until(resize, f"the new size of {name}")
