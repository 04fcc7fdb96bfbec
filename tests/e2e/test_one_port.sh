#!/bin/sh
# Checks that a worker needs only one forwarded port. While its second connection, for blobs, is
# blocked, it takes no task and says why.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

# forward FROM TO: relays a TCP port while this script runs, but blocks connections for blobs until
# $dir/open exists.
forward() {
    python3 - "$1" "$2" "$dir/open" <<'END' >/dev/null 2>&1 &
import os, socket, sys, threading
def pump(source, sink):
    while data := source.recv(65536):
        sink.sendall(data)
    sink.shutdown(socket.SHUT_WR)
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    near = server.accept()[0]
    greeting = near.recv(8, socket.MSG_PEEK | socket.MSG_WAITALL)
    if greeting.endswith(b"\1") and not os.path.exists(sys.argv[3]):
        near.close()
        continue
    far = socket.create_connection(("127.0.0.1", int(sys.argv[2])))
    for pair in (near, far), (far, near):
        threading.Thread(target=pump, args=pair, daemon=True).start()
END
    echo $! >"$dir/relay$1.pid"
}

complains() { grep -q "no task is taken until the connection for blobs" "$dir/half.log"; }
has_lease() { tokens_count half lease && [ "$kept" -gt 0 ]; }

job_write first 3 2 0.2
job_write second 2000 4 0.2
broker_start --replay-first 0
direct=$address broker_port=$port
port_draw
forward "$port" "$broker_port"
worker_start half
address=$direct
worker_start house
until_true complains
job=$(ask submit "$dir/first.json" --json | text_field job)
job_wait
has_lease && fail "a worker without blobs took a lease"

: >"$dir/open"
ask submit "$dir/second.json" >/dev/null || fail "no second job"
until_true has_lease
