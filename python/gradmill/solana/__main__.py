"""The command `gradmill-solana`."""

from __future__ import annotations

import argparse
import re
import sys
from datetime import date
from decimal import Decimal
from pathlib import Path

from ._errors import CANCELLED, NO_FILE, Failure

_FEE_MAX_SOL = Decimal("0.01")


def day(text: str) -> str:
    return date.fromisoformat(text).isoformat()


def amount(text: str) -> Decimal:
    if not re.fullmatch(r"[0-9]{1,10}(\.[0-9]{1,9})?", text):
        raise ValueError(text)
    return Decimal(text)


def fee(text: str) -> Decimal:
    if amount(text) > _FEE_MAX_SOL:
        raise argparse.ArgumentTypeError(
            f"the unit is SOL for each transaction, not lamports, and the limit is {_FEE_MAX_SOL}"
        )
    return amount(text)


def file(text: str) -> Path:
    if re.match(r"https?://", text):
        raise argparse.ArgumentTypeError("this takes a file, not a URL: download it first")
    return Path(text)


def url(text: str) -> str:
    if not re.fullmatch(r"https?://[!-~]+", text):
        raise ValueError(text)
    return text


def parse(words: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="gradmill-solana",
        description="Pays a broker's settlements on Solana, exactly once.",
        epilog="See docs/reference/settlement.md.",
    )
    verbs = parser.add_subparsers(dest="verb", required=True)
    init = verbs.add_parser("init", help="record, once, who pays and from which day on")
    pay = verbs.add_parser("pay", help="show what is due, and then send it")
    status = verbs.add_parser("status", help="show what is due and what was paid")
    for verb in init, pay, status:
        add = verb.add_argument
        add("--log", required=True, metavar="DIR", help="the transparency log, or its URL")
        add("--vkey", required=verb is not status, help="the log's key, from a trusted source")
        add("--rpc", required=True, type=url, metavar="URL", help="a JSON-RPC endpoint")
        add("--record", type=file, default="settlement/solana.json", metavar="FILE",
            help="the file that init writes (%(default)s)")
    for add in init.add_argument, pay.add_argument:
        add("--payer", required=True, type=Path, metavar="FILE",
            help="the keypair, from solana-keygen, that holds the tokens and pays the fees")
        add("--priority-fee", type=fee, default="0", metavar="SOL",
            help="what each transaction offers beyond the base fee (%(default)s)")
        add("--yes", action="store_true", help="send without asking")
    add = init.add_argument
    add("--key", required=True, type=Path, metavar="FILE", help="the broker's secret key")
    add("--mint", required=True, help="the token, as in the broker's --pays-on")
    add("--first-day", required=True, type=day, metavar="DAY",
        help="the first day whose settlement is paid this way, such as 2026-12-24")
    add("--count-lost", type=day, action="append", default=[], metavar="DAY",
        help="an earlier day that a distributor has paid and the log has lost; may be repeated")
    pay.add_argument("--overpaid", type=amount, default="0", metavar="TOKENS",
                     help="pay although exactly this much was paid that the log does not explain")
    pay.add_argument("--minimum", type=amount, default="1", metavar="TOKENS",
                     help="a smaller payment waits if it needs a new account (%(default)s)")
    status.add_argument("address", nargs="?", help="show only this payout address")
    status.add_argument("--json", action="store_true", help="print an object for each address")
    return parser.parse_args(words)


def main(words: list[str] | None = None) -> int:
    options = parse(words)
    try:
        from . import _verbs

        getattr(_verbs, options.verb)(options)
        return 0
    except ModuleNotFoundError as missing:
        failure = Failure(NO_FILE, f"{missing.name} is missing: pip install 'gradmill[solana]'")
    except OSError as cause:
        failure = Failure(NO_FILE, str(cause))
    except KeyboardInterrupt:
        failure = Failure(CANCELLED, "interrupted; it is safe to run the command again")
    except Failure as cause:
        failure = cause
    print(f"gradmill-solana: {failure}", file=sys.stderr)
    return failure.exit_code


if __name__ == "__main__":
    sys.exit(main())
