"""The command `gradmill-server`."""

from __future__ import annotations

import sqlite3
import sys

import gradmill

from ._options import StartError, parse
from ._secrets import invitations_hide


def main() -> None:
    invitations_hide()
    options = parse()
    if sys.hexversion < 0x030A0000:
        sys.exit("gradmill-server: it needs Python 3.10 or later")
    try:
        from ._serve import serve
    except ModuleNotFoundError as missing:
        sys.exit(f"gradmill-server: {missing.name} is missing: pip install 'gradmill[server]'")
    try:
        serve(options)
    except (StartError, gradmill.Error, OSError, sqlite3.Error) as failure:
        sys.exit(f"gradmill-server: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)


if __name__ == "__main__":
    main()
