"""Opens a pseudo-terminal, prints its name, and types a key on it for each line of input."""

import os
import sys

keyboard, terminal = os.openpty()
print(os.ttyname(terminal), flush=True)
for _ in sys.stdin:
    os.write(keyboard, b"\n")
    os.read(terminal, 1)
    print("typed", flush=True)
