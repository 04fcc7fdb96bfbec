"""A client for Solana's JSON-RPC.

No answer from a node can cause a second payment (see _chain.py), so every request may be retried.
The commitment level "confirmed" is enough, since rolling back a block undoes both a payment and the
on-chain counter that records it.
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
_PAUSES_S = (0, 1, 2, 4, 8, 16)  # the delay before each attempt of a request
_POLLS = 180  # We poll once a second, and a blockhash expires after about a minute.
_RESEND_POLLS = 4
_ACCOUNTS_MAX = 100  # the limit of getMultipleAccounts; some providers allow fewer
# the error codes of Solana's validator and of QuickNode for too many accounts
_TOO_MANY = (-32602, -32615)
_PREFLIGHT_FAILED = -32002
_UNKNOWN_BLOCKHASH = '"BlockhashNotFound"'
_COMPUTE_UNITS = 200_000


@dataclass
class Outcome:
    signature: str
    confirmed: bool = False
    # Why it failed. If this is empty and it is not confirmed, the outcome is unknown.
    refusal: str = ""
    # The node's latest preflight error, unless it has forwarded the transaction at least once.
    rejection: str = ""

    @property
    def reason(self) -> str:
        """Explains why the transaction is not confirmed."""
        if self.rejection == _UNKNOWN_BLOCKHASH and not self.refusal:
            return "the node lags behind (BlockhashNotFound); another --rpc may help"
        late = "it was not confirmed in time; a --priority-fee may help"
        return self.refusal or self.rejection or late


class _TooLarge(Failure):
    """The node rejected a request as too large, and may accept a smaller one."""


class _Rejected(Exception):
    """A transaction failed the node's simulation and was not forwarded. Holds err and logs."""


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


def _http_error_detail(cause: urllib.error.HTTPError) -> str:
    try:
        return f": {json.load(cause)['error']['message']!r:.300}"
    except (OSError, http.client.HTTPException, ValueError, TypeError, LookupError):
        return ""


class Node:
    def __init__(self, url: str) -> None:
        self._url = url  # The URL often holds an API key, so no message may quote it.
        self._accounts_max = _ACCOUNTS_MAX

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
                if method == "getMultipleAccounts" and error["code"] in _TOO_MANY:
                    raise _TooLarge(PEER, f"{method}: {why}")
            except urllib.error.HTTPError as cause:
                why = f"the node answers with HTTP {cause.code}{_http_error_detail(cause)}"
                if cause.code < 500 and cause.code not in (408, 429):
                    kind = _TooLarge if cause.code == 413 else Failure
                    raise kind(PEER, f"{method}: {why}") from None
            except (OSError, http.client.HTTPException) as cause:
                why = f"the node does not answer ({cause})"
            except (ValueError, TypeError, LookupError, OverflowError):
                why = "the answer is not Solana's JSON-RPC"
        raise Failure(PEER, f"{method}: {why}. It is safe to run the command again")

    def accounts(self, addresses: list[Pubkey]) -> list[Account]:
        """Fetches the accounts. One that does not exist comes back with no data and no lamports."""
        found: list[Account] = []
        while batch := addresses[len(found) : len(found) + self._accounts_max]:
            try:
                found += self._accounts(batch)
            except _TooLarge:
                if len(batch) == 1:
                    raise
                self._accounts_max = (len(batch) + 1) // 2
        return found

    def _accounts(self, batch: list[Pubkey]) -> list[Account]:
        found = self._call(
            "getMultipleAccounts",
            lambda result: [_account(value) for value in result["value"]],
            [str(address) for address in batch],
            {"encoding": "base64", **_CONFIRMED},
        )
        if len(found) != len(batch):
            raise Failure(PEER, f"the node returns {len(found)} of {len(batch)} accounts")
        return found

    def rent(self, size_bytes: int) -> int:
        return self._call("getMinimumBalanceForRentExemption", int, size_bytes)

    def send(
        self, transactions: list[list[Instruction]], keys: list[Keypair], priority_lamports: int
    ) -> list[Outcome]:
        """Sends transactions, and waits until each is confirmed, refused or expired.

        The first key pays the fees.
        """
        blockhash, last_height = self._call(
            "getLatestBlockhash",
            lambda result: (Hash.from_string(result["value"]["blockhash"]),
                            int(result["value"]["lastValidBlockHeight"])),
            _CONFIRMED,
        )
        price = set_compute_unit_price(priority_lamports * 10**6 // _COMPUTE_UNITS)
        budget, payer = [set_compute_unit_limit(_COMPUTE_UNITS), price], keys[0].pubkey()
        sent = []
        for instructions in transactions:
            signed = Transaction.new_signed_with_payer(budget + instructions, payer, keys, blockhash)
            outcome = Outcome(str(signed.signatures[0]), rejection=self._submit(signed))
            if outcome.rejection != _UNKNOWN_BLOCKHASH:
                outcome.refusal = outcome.rejection
            sent.append((signed, outcome))
        self._await(sent, last_height)
        return [outcome for _, outcome in sent]

    def _await(self, sent: list[tuple[Transaction, Outcome]], last_height: int) -> None:
        """Polls for confirmations.

        Transactions are resent meanwhile, since a node may drop one or not know its blockhash yet.
        """
        resends = True
        for poll in range(1, _POLLS + 1):
            # This pause comes first so that a lagging node can catch up after a refusal.
            sleep(1)
            sent = [(signed, x) for signed, x in sent if not x.confirmed and not x.refusal]
            if not sent:
                return
            expired = self._call("getBlockHeight", int, _CONFIRMED) > last_height
            statuses = self._call("getSignatureStatuses", _statuses, [x.signature for _, x in sent])
            for (signed, outcome), (landed, error) in zip(sent, statuses):
                outcome.confirmed = landed and error is None
                outcome.refusal = json.dumps(error) if landed and error is not None else ""
                if resends and not landed and not expired and poll % _RESEND_POLLS == 0:
                    resends = self._resend(signed, outcome)
            if expired or all(landed for landed, _ in statuses):
                return

    def _resend(self, transaction: Transaction, outcome: Outcome) -> bool:
        """Resends a transaction. Returns False if the node fails; earlier copies may still land."""
        try:
            rejection = self._submit(transaction)
        except Failure:
            return False
        # Once any copy has been forwarded, a later rejection says nothing about the outcome.
        outcome.rejection = outcome.rejection and rejection
        return True

    def _submit(self, transaction: Transaction) -> str:
        """Returns why the node has not forwarded the transaction, or "" if it has."""
        encoded = base64.b64encode(bytes(transaction)).decode()
        options = {"encoding": "base64", "preflightCommitment": "confirmed"}
        try:
            self._call("sendTransaction", str, encoded, options)
        except _Rejected as rejected:
            error, logs = rejected.args
            if error != "AlreadyProcessed":
                # The failing program's last log line usually explains the error.
                said = [line for line in logs if line.startswith("Program log: ")]
                return " ".join(map(json.dumps, [error, *said[-1:]]))
        return ""
