"""Parses the command line of `gradmill-server`."""

from __future__ import annotations

import argparse
import dataclasses
import os
import re
from decimal import Decimal
from pathlib import Path
from typing import Any

from .._job import LATEST_VERSION

TOKEN_FORM = re.compile(r"[!-~]{16,}")
_HUB_NAME = re.compile(r"\w[\w.-]*/\w[\w.-]*(@[\w./-]+)?")


class StartError(Exception):
    """The server cannot start, for the reason in the message."""


@dataclasses.dataclass(frozen=True)
class Options:
    folder: Path
    # Maps the name that clients use for a base model to its folder or its name on the Hub.
    models: dict[str, str]
    host: str
    port: int
    token: str | None  # None takes the one that is kept in the folder.
    max_upload_bytes: int
    broker: str | None  # None trains locally, and "" uses the broker that `gradmill join` saved.
    key: str | None
    max_budget: Decimal
    workers: str | None
    device: dict[str, Any]
    adapter: str  # how chat loads an adapter: "auto", "merged" or "unmerged"
    # The job file version for jobs that start from a base model and do not request one.
    job_version: int


def _model_option_parse(word: str) -> tuple[str, str]:
    name, _, source = word.partition("=")
    folder = Path(source or name).expanduser().resolve()
    if not name or name.startswith("ft:"):
        raise argparse.ArgumentTypeError(f'"{name}" cannot be the name of a base model')
    if folder.is_dir():
        return name if source else folder.name, str(folder)
    if not _HUB_NAME.fullmatch(source or name):
        raise argparse.ArgumentTypeError(f"{source or name} is neither a folder nor ORG/NAME")
    return name, source or name


def _credits_parse(word: str) -> Decimal:
    if not re.fullmatch(r"[0-9]+(\.[0-9]{1,9})?", word):
        raise argparse.ArgumentTypeError(f'"{word}" is not an amount such as 2.50')
    return Decimal(word)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="gradmill-server",
        description="Serves OpenAI's fine-tuning API. It trains here, or through a broker.",
        allow_abbrev=False,
    )
    add = parser.add_argument
    add("--dir", type=Path, required=True, help="the folder for files, jobs and weights")
    add(
        "--model",
        type=_model_option_parse,
        action="append",
        required=True,
        metavar="[NAME=]MODEL",
        help="a base model that clients may use: ORG/NAME on the Hub or a folder; repeat for more",
    )
    add("--host", default="127.0.0.1", help="the address; default %(default)s")
    add("--port", type=int, default=8000, help="default 8000; 0 takes a free one")
    add(
        "--token-file",
        type=Path,
        metavar="FILE",
        help="the API key, or $GRADMILL_SERVER_TOKEN; default: one that is made and kept in --dir",
    )
    add("--max-upload", type=int, default=2048, metavar="MIB", help="for one file; default 2048")
    add(
        "--job-version",
        type=int,
        choices=range(1, LATEST_VERSION + 1),
        default=LATEST_VERSION,
        help="the version of the job file where a request names none; default %(default)s",
    )
    add(
        "--broker",
        nargs="?",
        const="",
        metavar="LINE",
        help="train through this broker; without a line, the one of `gradmill join`",
    )
    add("--key", metavar="FILE", help="your key at the broker")
    add(
        "--max-budget",
        type=_credits_parse,
        metavar="CREDITS",
        help="the most that one job may spend",
    )
    add(
        "--workers",
        metavar="LIST",
        help="the workers that may read the jobs' data, as for `gradmill submit`; "
        "any: all, which is remembered for your later jobs at this broker",
    )
    add("--device", help="the device for local training and chat, as for `gradmill train`")
    add("--threads", type=int, metavar="N", help="the number of CPU threads for them")
    add(
        "--adapter",
        choices=("auto", "merged", "unmerged"),
        default="auto",
        help="how chat loads an adapter, as for `gradmill generate`; unmerged needs less memory",
    )
    return parser


def parse() -> Options:
    parser = _parser()
    given = parser.parse_args()
    token = os.environ.get("GRADMILL_SERVER_TOKEN")
    if given.token_file is not None:
        try:
            token = given.token_file.read_text(encoding="utf-8-sig").strip()
        except (OSError, ValueError) as failure:
            parser.error(f"--token-file: {failure}")
    if token is not None and not TOKEN_FORM.fullmatch(token):
        parser.error("the token needs at least 16 ASCII characters, without spaces")
    if given.broker is not None and given.max_budget is None:
        parser.error("--broker needs --max-budget, the most that one job may spend")
    if given.broker is None and (given.key or given.workers or given.max_budget is not None):
        parser.error("--key, --workers and --max-budget need --broker")
    if given.workers == "":
        parser.error("--workers needs a list of workers, or any")
    if len(dict(given.model)) < len(given.model):
        parser.error("two models have the same name: use --model NAME=MODEL")
    if not 0 <= given.port <= 65535 or given.max_upload < 1:
        parser.error("--port is 0 to 65535, and --max-upload at least 1")
    return Options(
        folder=given.dir.expanduser().resolve(),
        models=dict(given.model),
        host=given.host,
        port=given.port,
        token=token,
        max_upload_bytes=given.max_upload << 20,
        broker=given.broker,
        key=given.key,
        max_budget=given.max_budget or Decimal(0),
        workers=given.workers,
        device={"device": given.device, "threads": given.threads},
        adapter=given.adapter,
        job_version=given.job_version,
    )
