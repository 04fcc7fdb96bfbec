"""Writes transparency logs with chosen settlements, by docs/internals/format-log.md."""

import base64
import hashlib
from datetime import date

from solders.keypair import Keypair


def sha256(*parts):
    return hashlib.sha256(b"".join(parts)).digest()


def cbor(value):
    if isinstance(value, int):
        kind, number, rest = (0, value, b"") if value >= 0 else (1, -1 - value, b"")
    elif isinstance(value, bytes):
        kind, number, rest = 2, len(value), value
    else:
        kind, number, rest = 4, len(value), b"".join(map(cbor, value))
    if number < 24:
        return bytes([kind << 5 | number]) + rest
    width = next(n for n in range(4) if number < 256 ** (2**n))
    return bytes([kind << 5 | 24 + width]) + number.to_bytes(2**width, "big") + rest


def root(hashes):
    if len(hashes) == 1:
        return hashes[0]
    half = 1 << (len(hashes) - 1).bit_length() - 1
    return sha256(b"\1", root(hashes[:half]), root(hashes[half:]))


def first_leaf(folder):
    """Returns a log's first leaf, which at a broker with prices holds its terms."""
    bundle = min(x for x in (folder / "tile/entries").rglob("*") if x.is_file()).read_bytes()
    return bundle[2 : 2 + int.from_bytes(bundle[:2], "big")]


def write(folder, terms, mint, days, decimals=6):
    """Writes a log, signed by a new key. `days` maps each day of March 2026 to the nano-credits of
    each wallet.
    """
    leaves, prefix = [terms], bytes([5, decimals]) + bytes(8) + bytes(mint)
    for day, amounts in days.items():
        rows = [(b"\0", -sum(amounts.values()))]
        rows += sorted((prefix + bytes(wallet), nano) for wallet, nano in amounts.items())
        number = (date(2026, 3, day) - date(1970, 1, 1)).days
        leaves += [
            cbor([1, bytes(32)]),
            cbor([2, number, 0, 1, [[*x, 1, bytes(32)] for x in rows]]),
        ]
    hashes = [sha256(b"\0", leaf) for leaf in leaves]
    key, name, b64 = Keypair(), b"test/log", base64.b64encode
    plain, timed = (sha256(name, b"\n", kind, bytes(key.pubkey()))[:4] for kind in (b"\1", b"\4"))
    text = b"%s\n%d\n%s\n" % (name, len(leaves), b64(root(hashes)))
    signatures = [
        plain + bytes(key.sign_message(text)),
        timed
        + (1).to_bytes(8, "big")
        + bytes(key.sign_message(b"cosignature/v1\ntime 1\n" + text)),
    ]
    files = {
        "vkey": b"%s+%s+%s\n" % (name, plain.hex().encode(), b64(b"\1" + bytes(key.pubkey()))),
        "checkpoint": text
        + b"\n"
        + b"".join("— %s %s\n".encode() % (name, b64(x)) for x in signatures),
        f"tile/0/000.p/{len(leaves)}": b"".join(hashes),
        f"tile/entries/000.p/{len(leaves)}": b"".join(
            len(x).to_bytes(2, "big") + x for x in leaves
        ),
    }
    for path, content in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(content)
