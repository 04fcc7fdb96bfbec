#!/bin/sh
# In a round of DiLoCo a worker moves at most 4.6 bits per trained parameter each way, audit answers apart.
command -v python3 >/dev/null && [ -f /usr/share/common-licenses/GPL-3 ] || exit 77
exec python3 -B "$(dirname "$0")/../../bench/diloco/wire.py" --program "$1" --bound 4.6
