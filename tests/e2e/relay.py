"""relay.py PORT TARGET-PORT COMMAND...: a TCP relay on the loopback that drops a reply.

Each time the target sends data, the relay runs the command before forwarding it. Once the command
succeeds, the relay exits instead, which closes all connections.
"""

import os
import select
import socket
import subprocess
import sys

listener = socket.create_server(("127.0.0.1", int(sys.argv[1])))
print("ready", flush=True)
peers = {}
targets = set()
while True:
    for ready in select.select([listener, *peers], [], [])[0]:
        if ready is listener:
            client = listener.accept()[0]
            target = socket.create_connection(("127.0.0.1", int(sys.argv[2])))
            peers.update({client: target, target: client})
            targets.add(target)
        elif ready in peers:
            data = ready.recv(1 << 16)
            if ready in targets and subprocess.run(sys.argv[3:], check=False).returncode == 0:
                os._exit(0)
            if data:
                peers[ready].sendall(data)
            else:
                other = peers.pop(ready)
                peers.pop(other).close()
                other.close()
