"""A client for Solana's JSON-RPC.

No answer of a node can cause a second payment (see _chain.py), so every request may be repeated.
The commitment "confirmed" is enough, since a block that is rolled back takes its counters along.
"""

from __future__ import annotations

import base64
import http.client
import json
import sys
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from time import sleep
from typing import Any, TypeVar

from solders.account import Account
from solders.compute_budget import set_compute_unit_limit, set_compute_unit_price
from solders.hash import Hash
from solders.instruction import Instruction
from solders.keypair import Keypair
from solders.pubkey import Pubkey
from solders.transaction import Transaction

from ._errors import PEER, Failure

T = TypeVar("T")

_CONFIRMED = {"commitment": "confirmed"}
_PAUSES_S = (0, 1, 2, 4, 8, 16)  # before each try of a request
_POLLS = 180  # one a second; a blockhash expires after about a minute
_ACCOUNTS_MAX = 100  # the limit of getMultipleAccounts
_PREFLIGHT_FAILED = -32002
_COMPUTE_UNITS = 200_000


@dataclass
class Outcome:
    signature: str
    confirmed: bool = False
    refusal: str = ""  # why it failed; with neither, its fate is unknown


class _Rejected(Exception):
    """The node simulated a transaction, and did not forward it. The arguments are err and logs."""


def _account(value: Any) -> Account:
    if value is None:
        return Account.default()
    data = base64.b64decode(value["data"][0], validate=True)
    return Account(value["lamports"], data, Pubkey.from_string(value["owner"]))


def _statuses(result: Any) -> list[tuple[bool, Any]]:
    """Returns for each transaction whether it is in a confirmed block, and its error."""
    return [
        (x["confirmationStatus"] in ("confirmed", "finalized"), x["err"]) if x else (False, None)
        for x in result["value"]
    ]


class Node:
    def __init__(self, url: str) -> None:
        self._url = url  # It often holds an API key, so no message names it.

    def _call(self, method: str, parse: Callable[[Any], T], *params: object) -> T:
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
        headers = {"Content-Type": "application/json", "User-Agent": "gradmill-solana"}
        why = ""
        for pause_s in _PAUSES_S:
            if why:
                print(f"{method}: {why}; trying again in {pause_s} s", file=sys.stderr)
                sleep(pause_s)
            try:
                request = urllib.request.Request(self._url, body, headers)
                with urllib.request.urlopen(request, timeout=30) as response:
                    reply = json.load(response)
                if "error" not in reply:
                    return parse(reply["result"])
                error = reply["error"]
                if method == "sendTransaction" and error["code"] == _PREFLIGHT_FAILED:
                    raise _Rejected(error["data"]["err"], error["data"]["logs"] or [])
                why = f"the node says {error['message']!r}"
            except urllib.error.HTTPError as cause:
                why = f"the node answers with HTTP {cause.code}"
                if cause.code < 500 and cause.code not in (408, 429):
                    break
            except (OSError, http.client.HTTPException) as cause:
                why = f"the node does not answer ({cause})"
            except (ValueError, TypeError, LookupError, OverflowError):
                why = "the answer is not Solana's JSON-RPC"
        raise Failure(PEER, f"{method}: {why}. It is safe to run the command again")

    def accounts(self, addresses: list[Pubkey]) -> list[Account]:
        """An account that does not exist has no data and no lamports."""
        found = []
        for at in range(0, len(addresses), _ACCOUNTS_MAX):
            found += self._call(
                "getMultipleAccounts",
                lambda result: [_account(value) for value in result["value"]],
                [str(address) for address in addresses[at : at + _ACCOUNTS_MAX]],
                {"encoding": "base64", **_CONFIRMED},
            )
        if len(found) != len(addresses):
            raise Failure(PEER, f"the node returns {len(found)} of {len(addresses)} accounts")
        return found

    def rent(self, size_bytes: int) -> int:
        return self._call("getMinimumBalanceForRentExemption", int, size_bytes)

    def send(
        self, transactions: list[list[Instruction]], keys: list[Keypair], priority_lamports: int
    ) -> list[Outcome]:
        """Waits until each transaction is confirmed, refused or expired. The first key pays."""
        blockhash, last_height = self._call(
            "getLatestBlockhash",
            lambda result: (Hash.from_string(result["value"]["blockhash"]),
                            int(result["value"]["lastValidBlockHeight"])),
            _CONFIRMED,
        )
        price = set_compute_unit_price(priority_lamports * 10**6 // _COMPUTE_UNITS)
        budget, payer = [set_compute_unit_limit(_COMPUTE_UNITS), price], keys[0].pubkey()
        outcomes = [
            self._submit(Transaction.new_signed_with_payer(budget + one, payer, keys, blockhash))
            for one in transactions
        ]
        for _ in range(_POLLS):
            # This pause comes first so that a lagging node can catch up after a refusal.
            sleep(1)
            pending = [x for x in outcomes if not x.confirmed and not x.refusal]
            if not pending:
                break
            expired = self._call("getBlockHeight", int, _CONFIRMED) > last_height
            statuses = self._call("getSignatureStatuses", _statuses, [x.signature for x in pending])
            for outcome, (landed, error) in zip(pending, statuses):
                outcome.confirmed = landed and error is None
                outcome.refusal = json.dumps(error) if landed and error is not None else ""
            if expired or all(landed for landed, _ in statuses):
                break
        return outcomes

    def _submit(self, transaction: Transaction) -> Outcome:
        outcome = Outcome(str(transaction.signatures[0]))
        encoded = base64.b64encode(bytes(transaction)).decode()
        options = {"encoding": "base64", "preflightCommitment": "confirmed"}
        try:
            self._call("sendTransaction", str, encoded, options)
        except _Rejected as rejected:
            error, logs = rejected.args
            # After a lost reply, these two do not tell what became of the first copy.
            if error not in ("AlreadyProcessed", "BlockhashNotFound"):
                # The program that failed has explained itself in the last line that was logged.
                said = [line for line in logs if line.startswith("Program log: ")]
                outcome.refusal = " ".join(map(json.dumps, [error, *said[-1:]]))
        return outcome
