"""Reads the payout's off-chain inputs: keys, the transparency log, claims and the record file."""

from __future__ import annotations

import hashlib
import json
import os
import shutil
import subprocess
import sys
import sysconfig
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any

from solders.keypair import Keypair
from solders.pubkey import Pubkey

from ._errors import INVALID, NO_FILE, REFUSED, Failure

_FORMAT = "gradmill-solana-1"


def address_parse(text: str) -> Pubkey:
    try:
        return Pubkey.from_string(text)
    except ValueError:
        raise Failure(INVALID, f"{text!r} is not a Solana address") from None


def _secret_read(path: Path) -> bytes:
    if path.stat().st_mode & 0o077:
        raise Failure(REFUSED, f"{path} is open to other users: chmod 600 it")
    return path.read_bytes()


def payer_read(path: Path) -> Keypair:
    try:
        return Keypair.from_bytes(bytes(list(json.loads(_secret_read(path)))))
    except (ValueError, TypeError):
        raise Failure(INVALID, f"{path} is not a keypair as solana-keygen writes it") from None


def broker_read(path: Path) -> Keypair:
    """Reads the broker's secret key as a Solana keypair, since both are Ed25519."""
    if path.is_file() and path.read_bytes().startswith(b"gradmill-public-key-"):
        raise Failure(INVALID, f"{path} is a public key: --key takes the broker's secret key")
    try:
        seed = _secret_read(path).decode().partition("gradmill-secret-key-1")[2]
        return Keypair.from_seed(bytes.fromhex(seed))
    except ValueError:
        raise Failure(INVALID, f"{path} is not a secret key of Gradmill") from None


def log_verify(log: str, vkey: str | None, first_day: str) -> Any:
    """Returns the JSON of `gradmill log verify`, which has checked every hash and balance."""
    # pip installs `gradmill` beside this command, in a folder that need not be on the PATH.
    folders = [sysconfig.get_path("scripts"), os.path.dirname(sys.argv[0]), *os.get_exec_path()]
    program = shutil.which("gradmill", path=os.pathsep.join(filter(None, folders)))
    if program is None:
        raise Failure(NO_FILE, "the program gradmill is not on the PATH")
    words = [program, "log", "verify", log, "--json", "--since", first_day]
    if vkey is not None:
        words += ["--vkey", vkey]
    done = subprocess.run(words, capture_output=True, errors="replace", check=False)
    if done.returncode != 0:
        raise Failure(max(done.returncode, 1), f"the log was not verified: {done.stderr.strip()}")
    return json.loads(done.stdout)


@dataclass(frozen=True)
class Claim:
    """The amount that one day's settlement added for one address, as `gradmill settle` wrote it."""

    day: str
    root: str
    address: str
    decimals: int
    amount: int


def claims_read(folder: Path, mint: Pubkey, before_day: str) -> list[Claim]:
    claims = []
    for path in sorted(folder.glob(f"????-??-??/solana-{mint}/*.json")):
        day = path.parents[1].name
        if path.name == "tree.json" or day >= before_day:
            continue
        try:
            x = json.loads(path.read_bytes())
            root, address = str(x["root"]).removeprefix("0x"), Pubkey.from_string(x["address"])
            claims.append(Claim(day, root, str(address), int(x["decimals"]), int(x["amount"])))
        except (ValueError, TypeError, KeyError) as cause:
            raise Failure(INVALID, f"{path} is not a settlement's claim: {cause!r}") from None
    return claims


@dataclass(frozen=True)
class Record:
    """The payout settings that must never change. The hash of their text is stored on the chain."""

    broker: Pubkey
    payer: Pubkey
    mint: Pubkey
    counter_mint: Pubkey
    first_day: str
    before: dict[str, int]  # Each address's total before first_day, in the token's smallest unit.

    def text(self) -> str:
        fields = {**vars(self), "format": _FORMAT, "broker": bytes(self.broker).hex()}
        return json.dumps(fields, default=str, indent=2, sort_keys=True) + "\n"

    def digest(self) -> bytes:
        return hashlib.sha256(self.text().encode()).digest()

    def write(self, path: Path) -> None:
        unfinished = path.with_name(f"{path.name}.{os.getpid()}")
        with unfinished.open("w") as file:
            file.write(self.text())
            file.flush()
            os.fsync(file)
        unfinished.replace(path)

    @staticmethod
    def read(path: Path) -> Record:
        try:
            fields = json.loads(path.read_bytes())
            if fields["format"] != _FORMAT:
                raise ValueError(f"its format is {fields['format']}, not {_FORMAT}")
            return Record(
                broker=Pubkey(bytes.fromhex(fields["broker"])),
                first_day=date.fromisoformat(fields["first_day"]).isoformat(),
                before=dict(fields["before"]),
                **{n: Pubkey.from_string(fields[n]) for n in ("payer", "mint", "counter_mint")},
            )
        except FileNotFoundError:
            raise Failure(NO_FILE, f"{path} is missing: fetch the copy that the operator has "
                                   "published, or as the operator run init") from None
        except (ValueError, TypeError, KeyError) as cause:
            raise Failure(INVALID, f"{path} is not a payout record: {cause!r}") from None
