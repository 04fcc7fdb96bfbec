#!/bin/sh
# A Windows worker must survive connection attempts that time out, as behind a firewall. Without our
# patch, nng crashes then.
#
#   unanswered.sh ZIP
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh

# Make a port that never answers: Linux drops connection attempts once a listener's backlog is full.
python3 -c '
import signal, socket
server = socket.create_server(("127.0.0.1", 0), backlog=0)
first = socket.create_connection(server.getsockname())
print(server.getsockname()[1], flush=True)
signal.pause()' >port.txt &
server=$!
trap 'kill $server ${worker:-} 2>/dev/null || true; rm -rf "$folder"' EXIT
first_line_wait $server port.txt
port=$(tr -d '\r' <port.txt)

expect 0 . key new worker.key
"$exe" worker --broker "tcp://127.0.0.1:$port" --broker-key worker.key.pub --key worker.key --dir worker --device cpu \
    --threads 1 >worker.log 2>&1 &
worker=$!
until grep -q 'Timed out' worker.log; do
    kill -0 $worker 2>/dev/null || fail "the worker has ended: $(cat worker.log)"
    sleep 0.2
done
expect 0 . finish --dir worker
wait $worker || fail "the worker has ended with $?: $(cat worker.log)"
