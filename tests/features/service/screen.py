"""screen.py ROWS COMMAND...: prints the first whole frame that the command draws on a terminal of
80 columns, and then ends it with the key q."""

import os
import pty
import sys
import termios

CLEAR = b"\033[H\033[J"

pid, terminal = pty.fork()
if pid == 0:
    termios.tcsetwinsize(0, (int(sys.argv[1]), 80))
    os.execv(sys.argv[2], sys.argv[2:])
drawn = b""
while drawn.count(CLEAR) < 2:
    drawn += os.read(terminal, 4096)
print(drawn.split(CLEAR)[1].decode().replace("\r", ""), end="")
os.write(terminal, b"q")
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
