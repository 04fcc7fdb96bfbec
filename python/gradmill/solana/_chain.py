"""The accounts and transactions that pay each address exactly once. Nothing here does I/O.

A plain transfer pays twice if it is signed again, and a sender who has lost a reply cannot always
learn whether the first one landed. So the total that an address was paid is kept on the chain, as
the balance of a *counter*: the payer's account of a second, worthless token. A payment is one
atomic transaction that does a compare-and-swap on the counter and transfers the difference.

The invariants are:
- A counter equals the sum of the payments to its address. It only grows, so a transaction that
  was built on an old value can never succeed, however late it arrives.
- The counter mint's supply is the sum of the counters, and so all that was ever paid.
- A counter is frozen between transactions, so a wallet cannot burn, move or close it.
- A broker has one record for each token. Its address depends on the broker's key and not on the
  payer's, so a new payer, whose counters would all be empty, finds the old record.

The seeds and the record's layout are stored formats. Changing a seed would pay everything again.
"""

from __future__ import annotations

import hashlib
import struct
from dataclasses import dataclass, field

from solders import system_program
from solders.account import Account
from solders.instruction import AccountMeta, Instruction
from solders.pubkey import Pubkey
from solders.token import ID as TOKEN
from solders.token.associated import get_associated_token_address

from ._errors import INVALID, REFUSED, Failure
from ._files import Record

_TOKEN_2022 = Pubkey.from_string("TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb")
_ASSOCIATED = Pubkey.from_string("ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL")
_MEMO = Pubkey.from_string("MemoSq4gqABAXKb96qnH8TysNcWxMyWCqXgDLGmfcHr")

# The token programs' account sizes, field offsets and instruction tags.
MINT_BYTES, ACCOUNT_BYTES, MULTISIG_BYTES = 82, 165, 355
_SUPPLY_AT, _DECIMALS_AT, _AMOUNT_AT, _STATE_AT, _SIGNERS_AT, _FROZEN = 36, 44, 64, 108, 3, 2
_MINT_TO, _BURN, _CLOSE, _FREEZE, _THAW, _TRANSFER_CHECKED = 7, 8, 9, 10, 11, 12
_INITIALIZE_ACCOUNT, _INITIALIZE_MULTISIG, _INITIALIZE_MINT = 18, 19, 20
_TRANSFER_CHECKED_WITH_FEE, _CREATE_IDEMPOTENT = bytes([26, 1]), bytes([1])

# The type numbers of Token-2022's mint extensions, and how many bytes of extension data each
# requires in the mint's token accounts.
_TRANSFER_FEE, _DEFAULT_STATE, _NON_TRANSFERABLE, _TRANSFER_HOOK, _PAUSABLE = 1, 6, 9, 14, 26
_ADDED_BYTES = {_TRANSFER_FEE: 8, _NON_TRANSFERABLE: 0, _TRANSFER_HOOK: 1, _PAUSABLE: 0}
_HEADER = struct.Struct("<HH")  # an extension's type and length


def _readonly_meta(address: Pubkey) -> AccountMeta:
    return AccountMeta(address, is_signer=False, is_writable=False)


def _writable_meta(address: Pubkey, is_signer: bool = False) -> AccountMeta:
    return AccountMeta(address, is_signer, is_writable=True)


def is_token_owned(account: Account) -> bool:
    return account.owner in (TOKEN, _TOKEN_2022)


def _extensions(mint: Account) -> dict[int, bytes]:
    found, rest = {}, mint.data[ACCOUNT_BYTES + 1 :]
    while len(rest) >= _HEADER.size:
        kind, length = _HEADER.unpack_from(rest)
        found[kind], rest = rest[_HEADER.size :][:length], rest[_HEADER.size + length :]
    return found


@dataclass(frozen=True)
class Token:
    mint: Pubkey
    program: Pubkey
    decimals: int
    extensions: dict[int, bytes] = field(default_factory=dict)

    @staticmethod
    def parse(mint: Pubkey, account: Account) -> Token:
        # An account with extensions has its type after the first 165 bytes, and a mint's is 1.
        is_mint = len(account.data) == MINT_BYTES or account.data[ACCOUNT_BYTES:][:1] == b"\1"
        if not is_token_owned(account) or not is_mint:
            raise Failure(INVALID, f"{mint} is not a token's mint on this cluster")
        return Token(mint, account.owner, account.data[_DECIMALS_AT], _extensions(account))

    @property
    def obstacle(self) -> str:
        """Says why a payment to a new provider would fail, or is "" if it would not."""
        # The fee extension ends with the newer of its two fees: a maximum, and then a rate.
        fee = self.extensions.get(_TRANSFER_FEE, b"")
        # The hook and pause extensions begin with an authority's 32-byte key, which is skipped.
        obstacles = {
            "has a transfer fee": any(fee[-10:-2]) and any(fee[-2:]),
            "is not transferable": _NON_TRANSFERABLE in self.extensions,
            "has a transfer hook": any(self.extensions.get(_TRANSFER_HOOK, b"")[32:]),
            "is paused": any(self.extensions.get(_PAUSABLE, b"")[32:]),
            "freezes new accounts": self.extensions.get(_DEFAULT_STATE) == bytes([_FROZEN]),
        }
        return " and ".join(text for text, holds in obstacles.items() if holds)

    @property
    def account_bytes(self) -> int:
        """Returns the size of an associated token account.

        Under Token-2022 it includes a type byte and the extension ImmutableOwner.
        """
        if self.program == TOKEN:
            return ACCOUNT_BYTES
        added = [0, *(size for kind, size in _ADDED_BYTES.items() if kind in self.extensions)]
        return ACCOUNT_BYTES + 1 + sum(_HEADER.size + size for size in added)

    def account(self, wallet: Pubkey) -> Pubkey:
        return get_associated_token_address(wallet, self.mint, self.program)


class Seeded:
    """An account of the token program that only the key `base` can create."""

    def __init__(self, base: Pubkey, kind: bytes, *keys: Pubkey) -> None:
        self.base = base
        self.seed = hashlib.sha256(kind + b"".join(map(bytes, keys))).hexdigest()[:32]
        self.address = Pubkey.create_with_seed(base, self.seed, TOKEN)

    def create(self, payer: Pubkey, size_bytes: int, lamports: int) -> list[Instruction]:
        """Returns instructions that create the account, and that fail if it exists.

        CreateAccountWithSeed is avoided, since it would fail once anybody had sent SOL to the
        address.
        """
        return [
            system_program.transfer(
                {"from_pubkey": payer, "to_pubkey": self.address, "lamports": lamports}
            ),
            system_program.allocate_with_seed(
                {"address": self.address, "base": self.base, "seed": self.seed,
                 "space": size_bytes, "owner": TOKEN}
            ),
        ]


def record_account(record: Record) -> Seeded:
    return Seeded(record.broker, b"gradmill record", record.broker, record.mint)


def counter_mint(payer: Pubkey, broker: Pubkey, mint: Pubkey) -> Seeded:
    return Seeded(payer, b"gradmill counter mint", broker, mint)


def counter(record: Record, wallet: Pubkey) -> Seeded:
    return Seeded(record.payer, b"gradmill counter", record.broker, record.mint, wallet)


def _record_fields(record: Record) -> list[Pubkey]:
    day = Pubkey(record.first_day.encode().ljust(32, b"\0"))
    return [record.broker, record.payer, record.counter_mint, day, Pubkey(record.digest())]


def record_create(record: Record, token: Token, rent: dict[int, int]) -> list[Instruction]:
    """Returns the instructions that store the payout record and create the counter mint.

    The record's fields are stored as a multisig account's signers, which nobody can change or
    close.
    """
    payer, fields = record.payer, _record_fields(record)
    stored, mint = record_account(record), counter_mint(payer, record.broker, record.mint)
    # The payer is both the mint authority and the freeze authority.
    authorities = bytes(payer) + b"\1" + bytes(payer)
    return [
        *stored.create(payer, MULTISIG_BYTES, rent[MULTISIG_BYTES]),
        Instruction(TOKEN, bytes([_INITIALIZE_MULTISIG, len(fields)]),
                    [_writable_meta(stored.address), *map(_readonly_meta, fields)]),
        *mint.create(payer, MINT_BYTES, rent[MINT_BYTES]),
        Instruction(TOKEN, bytes([_INITIALIZE_MINT, token.decimals]) + authorities,
                    [_writable_meta(mint.address)]),
    ]


def record_check(record: Record, account: Account) -> None:
    if account.owner != TOKEN or len(account.data) != MULTISIG_BYTES:
        raise Failure(REFUSED, "the record is not on the chain; is --rpc the right cluster?")
    found = [Pubkey(x) for x in struct.unpack_from("32s" * 5, account.data, _SIGNERS_AT)]
    if found != _record_fields(record):
        day = bytes(found[3]).rstrip(b"\0").decode(errors="replace")
        raise Failure(
            REFUSED,
            f"the chain has a different record for this broker and token: payer {found[1]}, "
            f"first day {day!r}, and a file with the SHA-256 {bytes(found[4]).hex()}",
        )


def balance(account: Account) -> int:
    """Returns a token account's amount, or 0 if it does not exist."""
    return int.from_bytes(account.data[_AMOUNT_AT:][:8], "little")


def supply(mint: Account) -> int:
    return int.from_bytes(mint.data[_SUPPLY_AT:][:8], "little")


def counter_is_intact(record: Record, account: Account) -> bool:
    is_ours = account.data.startswith(bytes(record.counter_mint) + bytes(record.payer))
    return not account.data or (is_ours and account.data[_STATE_AT] == _FROZEN)


def payment(
    record: Record, token: Token, wallet: Pubkey, paid: int, total: int, rent: int
) -> list[Instruction]:
    """Raises the wallet's paid total to `total`, and fails unless that is exactly `paid` now."""
    assert 0 <= paid < total
    seeded, payer = counter(record, wallet), _writable_meta(record.payer, is_signer=True)
    account, mint = _writable_meta(seeded.address), _writable_meta(record.counter_mint)
    # The compare step: burning `paid` fails if the counter holds less, and closing fails if it
    # holds more. A first payment needs neither, because creating the counter fails if it exists.
    compare = [
        Instruction(TOKEN, bytes([_THAW]), [account, mint, payer]),
        Instruction(TOKEN, struct.pack("<BQ", _BURN, paid), [account, mint, payer]),
        Instruction(TOKEN, bytes([_CLOSE]), [account, payer, payer]),
    ]
    swap = [
        *seeded.create(record.payer, ACCOUNT_BYTES, rent),
        Instruction(TOKEN, bytes([_INITIALIZE_ACCOUNT]) + bytes(record.payer), [account, mint]),
        Instruction(TOKEN, struct.pack("<BQ", _MINT_TO, total), [mint, account, payer]),
        Instruction(TOKEN, bytes([_FREEZE]), [account, mint, payer]),
    ]
    return (compare if paid else []) + swap + _transfer(token, payer, wallet, total - paid)


def _transfer(token: Token, payer: AccountMeta, wallet: Pubkey, amount: int) -> list[Instruction]:
    source, target = (
        _writable_meta(token.account(payer.pubkey)),
        _writable_meta(token.account(wallet)),
    )
    if token.program == TOKEN:
        data = struct.pack("<BQB", _TRANSFER_CHECKED, amount, token.decimals)
    else:  # Requiring a transfer fee of 0 keeps the counter equal to what the wallet has received.
        data = _TRANSFER_CHECKED_WITH_FEE + struct.pack("<QBQ", amount, token.decimals, 0)
    named = map(_readonly_meta, (wallet, token.mint, system_program.ID, token.program))
    return [
        Instruction(_ASSOCIATED, _CREATE_IDEMPOTENT, [payer, target, *named]),
        # Some token accounts refuse transfers that have no memo.
        Instruction(_MEMO, b"Gradmill payout", []),
        Instruction(token.program, data, [source, _readonly_meta(token.mint), target, payer]),
    ]
