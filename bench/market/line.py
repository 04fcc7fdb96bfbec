"""A link to a broker: what is sent arrives `ms` later, in order, and at a limited rate if one is given."""
import collections
import multiprocessing
import socket
import threading
import time

LAID: list[object] = []  # The next link would reuse the shared memory of a rate that was freed.


class Rate:
    """One direction of the link, which all its connections share in turns of 5 ms."""

    def __init__(self, bytes_per_s):
        self.bytes_per_s = bytes_per_s
        self.turn_bytes = max(1500, int(bytes_per_s / 200)) if bytes_per_s else 1 << 18
        self.free_s = multiprocessing.Value("d", 0.0)

    def wait(self, size_bytes, ready_s):
        """A thread that wakes late does not slow the link, because the bytes count from when they were ready."""
        if self.bytes_per_s:
            with self.free_s.get_lock():
                self.free_s.value = done_s = max(self.free_s.value, ready_s) + size_bytes / self.bytes_per_s
            time.sleep(max(0, done_s - time.monotonic()))


class Way:
    """One direction of a connection."""

    def __init__(self, source, target, delay_s, rate):
        self.source, self.target, self.delay_s, self.rate = source, target, delay_s, rate
        self.sent, self.more = collections.deque(), threading.Condition()
        for work in (self.read, self.write):
            threading.Thread(target=work, daemon=True).start()

    def read(self):
        data = b"first"
        while data:
            try:
                data = self.source.recv(self.rate.turn_bytes)
            except OSError:
                data = b""
            with self.more:
                self.sent.append((time.monotonic() + self.delay_s, data))
                self.more.notify()

    def write(self):
        while True:
            with self.more:
                self.more.wait_for(lambda: self.sent)
                due, data = self.sent.popleft()
            time.sleep(max(0, due - time.monotonic()))
            self.rate.wait(len(data), due)
            try:
                if not data:
                    return self.target.shutdown(socket.SHUT_WR)
                self.target.sendall(data)
            except OSError:
                return None


def serve(listener, port, delay_s, rates):
    while True:
        near, _ = listener.accept()
        far = socket.create_connection(("127.0.0.1", port))
        for end in (near, far):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        Way(near, far, delay_s, rates[0])
        Way(far, near, delay_s, rates[1])


def lay(near_port: int, far_port: int, ms: float, up_bytes_per_s: float = 0, down_bytes_per_s: float = 0) -> None:
    """Both ports of a broker; the line is there when this returns, and ends with the caller."""
    rates = Rate(up_bytes_per_s), Rate(down_bytes_per_s)
    LAID.append(rates)
    for step in (0, 1):
        listener = socket.create_server(("127.0.0.1", near_port + step))
        multiprocessing.Process(target=serve, args=(listener, far_port + step, ms / 1000, rates),
                                daemon=True).start()
        listener.close()
