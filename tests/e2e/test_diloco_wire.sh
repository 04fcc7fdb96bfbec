#!/bin/sh
# In a round of DiLoCo, a worker transfers at most 4.6 bits per trained parameter in each direction,
# not counting its answers to audits.
command -v python3 >/dev/null && [ -f /usr/share/common-licenses/GPL-3 ] || exit 77
exec python3 -B "$(dirname "$0")/../../bench/diloco/wire.py" --program "$1" --bound 4.6
