"""Recomputes a broker's ledger from its transparency log, without any Gradmill code.

    python3 examples/ledger.py FOLDER       (Debian: python3-cbor2)

FOLDER is a copy of the published log (docs/internals/format-log.md). For each day, this prints the
deposits, free balances, escrow, unspent job budgets and number of accounts. It does not check the
checkpoint's signature: use `gradmill log verify` or any reader of signed notes."""

import hashlib
import sys
from base64 import b64decode
from collections import Counter
from datetime import date, timedelta
from pathlib import Path

import cbor2

OUTSIDE, FREE, HELD, JOB = 0, 1, 2, 3  # An account's first byte gives its kind.


def sha256(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


def bundle(folder: Path, number: int, count: int) -> bytes:
    """Reads one bundle of 256 log entries. The last bundle may be partial, and then has a different
    path.
    """
    *thousands, last = f"{number:,}".zfill(3).split(",")
    path = folder.joinpath("tile", "entries", *("x" + group.zfill(3) for group in thousands), last)
    part = path.with_name(f"{last}.p") / str(count)
    return (part if part.exists() else path).read_bytes()


def leaves(folder: Path, size: int) -> list[bytes]:
    found = []
    for number in range((size + 255) // 256):
        count = min(256, size - 256 * number)
        data = bundle(folder, number, count)
        for _ in range(count):  # Each leaf starts with its length in two bytes.
            end = 2 + int.from_bytes(data[:2], "big")
            found.append(data[2:end])
            data = data[end:]
    return found


def root(hashes: list[bytes]) -> bytes:
    """Returns the Merkle root as in RFC 6962, which splits at the largest power of two below the
    count.
    """
    if len(hashes) == 1:
        return hashes[0]
    half = 1 << (len(hashes) - 1).bit_length() - 1
    return sha256(b"\1", root(hashes[:half]), root(hashes[half:]))


def credits(nano: int) -> str:
    whole, rest = divmod(abs(nano), 10**9)
    return f"{'-' if nano < 0 else ''}{whole}.{rest:09}"


def main() -> None:
    folder = Path(sys.argv[1])
    _, size, signed = (folder / "checkpoint").read_text().split("\n")[:3]
    log = leaves(folder, int(size))
    if log and root([sha256(b"\0", leaf) for leaf in log]) != b64decode(signed):
        sys.exit("these are not the leaves that the log signed")

    balances: Counter[bytes] = Counter()
    changed = brought = 0
    for leaf in log:
        kind, *rest = cbor2.loads(leaf)
        # Only kind 2 has a day's totals. Other leaves, such as an entry's hash or the broker's
        # terms, are skipped.
        if kind != 2:
            continue
        day, part, parts, rows = rest
        for account, change, _count, _chain in rows:
            balances[account] += change
            changed += change
        if part + 1 < parts:
            continue
        when = date(1970, 1, 1) + timedelta(days=day)
        if changed != 0 or any(n < 0 for account, n in balances.items() if account[0] != OUTSIDE):
            sys.exit(f"{when}: the books do not balance")
        came_in = -balances[b"\0"] - brought
        brought += came_in
        sums: Counter[int] = Counter()
        for account, n in balances.items():
            sums[account[0]] += n
        amounts = (came_in, sums[FREE], sums[HELD], sums[JOB])
        accounts = sum(1 for account, n in balances.items() if n != 0 and account[0] != OUTSIDE)
        print(when, *(f"{credits(nano):>14}" for nano in amounts), f"{accounts:>8}")


main()
