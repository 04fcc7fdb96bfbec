"""The last step of `merge --gguf`, which the C program runs as the command `gradmill-gguf`.

By then the C library has written the merged model, and a Modelfile that names the GGUF file. So a
failure here leaves a folder that lacks only this file, and the error says how to add it.
"""

from __future__ import annotations

import argparse
import json
import os
import shlex
import sys
from pathlib import Path

from ._errors import Error, error
from ._progress import interrupt_on_signals


def write(path: Path, type_name: str) -> None:
    """Converts the model in the folder of `path` to the GGUF file `path`, atomically."""
    folder, partial = path.parent, path.with_name(f".{path.name}.partial")
    shown = shlex.quote(str(folder))
    try:
        from . import _gguf_model

        _gguf_model.write(folder, partial, type_name)
        with partial.open("rb+") as file:
            os.fsync(file.fileno())
        partial.replace(path)
    except ImportError as missing:
        raise error(
            "UNSUPPORTED",
            f"a GGUF file needs {missing.name}: run `pip install 'gradmill[gguf]'`, and then "
            f"`gradmill merge {shown} --gguf --gguf-type {type_name}`",
        ) from None
    except NotImplementedError as part:
        raise error(
            "UNSUPPORTED",
            f"--gguf does not cover {part}, so use llama.cpp's converter: `python "
            f"convert_hf_to_gguf.py {shown} --outfile {shlex.quote(str(path))} "
            f"--outtype {type_name}`",
        ) from None
    except OSError as cause:
        raise error("IO", f"{path} could not be written: {cause}") from None
    except Exception as cause:  # The libraries raise many kinds of exception for a damaged file.
        raise error("INVALID", f"{folder} could not be converted: {cause!r}") from cause
    finally:
        partial.unlink(missing_ok=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="gradmill-gguf",
        description="Writes a GGUF file for `gradmill merge --gguf`, and answers in JSON.",
    )
    parser.add_argument("path", type=Path, help="the new file, in the folder of a whole model")
    parser.add_argument("type", choices=("f32", "f16", "bf16", "q8_0"))
    given = parser.parse_args()
    try:
        interrupt_on_signals()
        write(given.path, given.type)
    except Error as failure:
        print(json.dumps({"status": failure.status, "message": failure.message}))
        sys.exit(1)
    except KeyboardInterrupt:
        sys.exit(130)
    print(json.dumps({"path": str(given.path)}))
