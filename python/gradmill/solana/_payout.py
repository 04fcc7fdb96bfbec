"""Computes what each address is owed, and sends payments until its on-chain total matches."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from solders.keypair import Keypair
from solders.pubkey import Pubkey

from . import _chain
from ._chain import Token
from ._errors import REFUSED, Failure
from ._files import Claim, Record
from ._rpc import Node, Outcome

ROUNDS = 3
_BATCH = 20  # A batch this small gets through a rate-limited node before its blockhash expires.


@dataclass
class Debt:
    """One wallet's totals since the record's first day, in the token's smallest unit."""

    wallet: Pubkey
    settled: int
    paid: int = 0
    # The amount settled before the first day, which is paid by Merkle distributors instead.
    earlier: int = 0

    @property
    def due(self) -> int:
        return max(self.settled - self.paid, 0)


def log_rows(log: Any, token: Token) -> list[Any]:
    return [x for x in log["totals"] if (x["chain"], x["contract"]) == ("solana", str(token.mint))]


def log_amounts(log: Any, token: Token, field: str) -> dict[str, int]:
    """Returns each address's total from the log, in the token's smallest unit.

    It is rounded down as in the settlements' Merkle trees, so fractions carry over.
    """
    return {
        row["address"]: row[field] * 10**token.decimals // 10**9
        for row in log_rows(log, token)
        if row["decimals"] == token.decimals and row[field] > 0
    }


def debts_list(record: Record, token: Token, log: Any) -> list[Debt]:
    before = log_amounts(log, token, "before_nano")
    debts = []
    for address, total in log_amounts(log, token, "total_nano").items():
        # A broker failover can lose a settlement that a Merkle distributor has already paid, and
        # the broker then repeats it on a later day. The record still counts it as earlier, so take
        # the larger total.
        earlier = max(before.get(address, 0), record.before.get(address, 0))
        debts.append(Debt(Pubkey.from_string(address), max(total - earlier, 0), earlier=earlier))
    return debts


def claims_lost(claims: list[Claim], token: Token, log: Any) -> list[Claim]:
    known = {(x["day"], x["root"]) for x in log["payouts"] if x["contract"] == str(token.mint)}
    return [x for x in claims if x.decimals == token.decimals and (x.day, x.root) not in known]


def overpaid(record: Record, token: Token, log: Any, debts: list[Debt], supply: int) -> int:
    """Returns how much has been paid beyond the addresses' totals in the log.

    This covers both the payer and the Merkle distributors. The counter mint's supply includes
    payments to addresses that the log has lost. An amount still due to one address does not offset
    an overpayment to another.
    """
    totals = log_amounts(log, token, "total_nano")
    distributed = sum(max(n - totals.get(address, 0), 0) for address, n in record.before.items())
    return distributed + max(supply - sum(min(x.paid, x.settled) for x in debts), 0)


@dataclass(frozen=True)
class Payout:
    node: Node
    record: Record
    token: Token

    def counters_read(self, debts: list[Debt]) -> None:
        addresses = [_chain.counter(self.record, debt.wallet).address for debt in debts]
        for debt, address, account in zip(debts, addresses, self.node.accounts(addresses)):
            if not _chain.counter_is_intact(self.record, account):
                raise Failure(
                    REFUSED,
                    f"the counter {address} was thawed or replaced with the payer's key: give it "
                    f"the total that {debt.wallet} was paid, and freeze it again",
                )
            # Never lower `paid`, or a lagging node could make a payment larger than the one shown
            # to the user.
            debt.paid = max(debt.paid, _chain.balance(account))

    def send(
        self, debts: list[Debt], payer: Keypair, rent: int, priority_lamports: int
    ) -> Iterator[tuple[Debt, Outcome]]:
        """Pays the debts, and yields each with its last outcome. One failure blocks no other."""
        for at in range(0, len(debts), _BATCH):
            batch = debts[at : at + _BATCH]
            for rounds_left in reversed(range(ROUNDS)):
                payments = [
                    _chain.payment(self.record, self.token, x.wallet, x.paid, x.settled, rent)
                    for x in batch
                ]
                sent = list(zip(batch, self.node.send(payments, [payer], priority_lamports)))
                self.counters_read([debt for debt, outcome in sent if not outcome.confirmed])
                for debt, outcome in sent:
                    if outcome.confirmed:
                        debt.paid = debt.settled
                    if not debt.due or not rounds_left:
                        yield debt, outcome
                batch = [debt for debt in batch if debt.due]
                if not batch:
                    break
