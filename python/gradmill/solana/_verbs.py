"""Implements the subcommands init, pay and status of `gradmill-solana`."""

from __future__ import annotations

import json
import sys
from argparse import Namespace
from dataclasses import dataclass
from datetime import date, timedelta
from decimal import Decimal
from typing import Any

from solders.pubkey import Pubkey

from . import _chain
from ._chain import Token
from ._errors import CANCELLED, NO_FUNDS, PEER, REFUSED, Failure
from ._files import Record, address_parse, broker_read, claims_read, log_verify, payer_read
from ._payout import ROUNDS, Debt, Payout, claims_lost, debts_list, log_amounts, log_rows, overpaid
from ._rpc import Node

_SOL_DECIMALS, _SIGNATURE_LAMPORTS = 9, 5000
_RESTORING = (
    "Keep using the file that was published: init repeats it only from the same options, and "
    "only if the log has lost no settlement before the first day"
)


def _amount(units: int, decimals: int = _SOL_DECIMALS) -> str:
    return f"{Decimal(units).scaleb(-decimals).normalize():f}"


def _warn(text: str) -> None:
    print(f"warning: {text}", file=sys.stderr)


def _confirm(options: Namespace, node: Node, payer: Pubkey, lamports: int) -> None:
    print(f"Fees and rent will be about {_amount(lamports)} SOL.", flush=True)
    has, needs = node.accounts([payer])[0].lamports, lamports + node.rent(0)
    if has < needs:
        raise Failure(
            NO_FUNDS, f"nothing was sent: {payer} has {_amount(has)} of {_amount(needs)} SOL"
        )
    if options.yes:
        return
    if sys.stdin.isatty():
        print("Type yes to send: ", end="", file=sys.stderr, flush=True)
        if sys.stdin.readline().strip() == "yes":
            return
    raise Failure(CANCELLED, "nothing was sent; --yes sends without asking")


def _log_read(options: Namespace, broker: Pubkey, token: Token, first_day: str) -> Any:
    log = log_verify(options.log, options.vkey, first_day)
    if log["broker"] != bytes(broker).hex():
        raise Failure(REFUSED, f"{options.log} is not the log of the broker {bytes(broker).hex()}")
    if not log["vouched"]:
        _warn("the log is not authenticated; --vkey names the key that you trust")
    for row in log_rows(log, token):
        left_nano = row["total_nano"] - row["before_nano"]
        if row["decimals"] != token.decimals and left_nano:
            _warn(
                f"settlements with {row['decimals']} decimals are left out, since the token has "
                f"{token.decimals}: correct the broker's --pays-on, and pay {_amount(left_nano)} "
                f"to {row['address']} by hand, once"
            )
    return log


def _totals_final_check(log: Any, first_day: str) -> None:
    advice = f"settle on {first_day} or later, and run this once that day has ended (UTC)"
    if log["days"]:
        last = log["days"][-1]["day"]
        following = str(date.fromisoformat(last) + timedelta(days=1))
        if first_day <= following:
            return
        advice += (f". The log omits idle days: if nothing was settled after {last}, you can give "
                   f"--first-day {following} now")
    raise Failure(REFUSED, f"the log's totals before {first_day} are not final yet: {advice}")


def _earlier_totals(options: Namespace, token: Token, log: Any) -> tuple[dict[str, int], list[str]]:
    """Returns the totals before the first day, and the days that the log lost and they omit."""
    folder, before = options.record.parent, log_amounts(log, token, "before_nano")
    claims = claims_read(folder, token.mint, options.first_day)
    if before and not claims:
        _warn(f"the earlier settlements are not in {folder}, so a lost one would go unnoticed")
    lost = claims_lost(claims, token, log)
    days, counted = {claim.day for claim in lost}, set(options.count_lost)
    if counted - days:
        raise Failure(REFUSED, f"{folder} has no settlement of {min(counted - days)} that is "
                               "before the first day and that the log has lost")
    for claim in lost:
        if claim.day in counted:
            before[claim.address] = before.get(claim.address, 0) + claim.amount
    return before, sorted(days - counted)


def init(options: Namespace) -> None:
    node, mint, first_day = Node(options.rpc), address_parse(options.mint), options.first_day
    keys = [payer_read(options.payer), broker_read(options.key)]
    payer, broker = (key.pubkey() for key in keys)
    token = Token.parse(mint, *node.accounts([mint]))
    log = _log_read(options, broker, token, first_day)
    _totals_final_check(log, first_day)
    counter_mint = _chain.counter_mint(payer, broker, mint).address
    before, lost_days = _earlier_totals(options, token, log)
    record = Record(broker, payer, mint, counter_mint, first_day, before)
    address = _chain.record_account(record).address
    if options.record.exists() and Record.read(options.record) != record:
        raise Failure(REFUSED, f"{options.record} holds a different record. {_RESTORING}")
    options.record.parent.mkdir(parents=True, exist_ok=True)
    _warn(f"fund no distributor for {first_day} or a later day: it would be paid twice")

    # The record goes on the chain before it goes into the file. So a file without an on-chain
    # record always means that --rpc names the wrong cluster.
    (stored,) = node.accounts([address])
    if not stored.data and not options.record.exists():
        if token.obstacle:
            raise Failure(REFUSED, f"payments in {mint} would fail: the token {token.obstacle}")
        # Only the operator knows whether those days' Merkle distributors were funded.
        if lost_days:
            raise Failure(
                REFUSED,
                f"{options.record.parent} has settlements that the log has lost, which could be "
                f"paid twice: {', '.join(lost_days)}. Give --count-lost DAY for each whose "
                "distributor was funded. Move its folder away instead if it was not, or if the "
                "broker repeated it before the first day and you funded only one of the two",
            )
        settled = sum(debt.settled for debt in debts_list(record, token, log))
        print(f"This can never be changed: {payer} pays the settlements of the broker "
              f"{log['broker']} in the token {mint}, from {first_day} on.\n"
              f"They come to {_amount(settled, token.decimals)} so far. The earlier ones, "
              f"{_amount(sum(before.values()), token.decimals)} in all, are left to distributors.")
        rent = {size: node.rent(size) for size in (_chain.MULTISIG_BYTES, _chain.MINT_BYTES)}
        priority = int(options.priority_fee.scaleb(_SOL_DECIMALS))
        _confirm(options, node, payer, sum(rent.values()) + 2 * _SIGNATURE_LAMPORTS + priority)
        for _ in range(ROUNDS):
            (outcome,) = node.send([_chain.record_create(record, token, rent)], keys, priority)
            (stored,) = node.accounts([address])
            if stored.data:
                break
        else:
            raise Failure(PEER, f"the record is not stored: {outcome.reason}")
    try:
        _chain.record_check(record, stored)
    except Failure as cause:
        raise Failure(REFUSED, f"{cause}. {_RESTORING}" if stored.data else str(cause)) from None
    record.write(options.record)
    print(f"The record is in the account {address} and in {options.record}. Publish that file.")


@dataclass(frozen=True)
class _Books:
    payout: Payout
    log: Any
    debts: list[Debt]
    # The counter mint's supply, which is all that was ever paid. It is read before the log and the
    # counters, so a concurrent payout cannot put it ahead of them.
    supply: int

    def overpaid(self, supply: int) -> int:
        return overpaid(self.payout.record, self.payout.token, self.log, self.debts, supply)


def _payout_state_load(options: Namespace, only: Pubkey | None = None) -> _Books:
    node, record = Node(options.rpc), Record.read(options.record)
    stored, mint, counter_mint = node.accounts(
        [_chain.record_account(record).address, record.mint, record.counter_mint]
    )
    _chain.record_check(record, stored)
    payout = Payout(node, record, Token.parse(record.mint, mint))
    log = _log_read(options, record.broker, payout.token, record.first_day)
    debts = debts_list(record, payout.token, log)
    if only is not None:
        if all(row["address"] != str(only) for row in log_rows(log, payout.token)):
            _warn(f"the log has no settlement for {only} in this token: compare the address with "
                  "the one that gradmill account shows")
        debts = [debt for debt in debts if debt.wallet == only] or [Debt(only, 0)]
    payout.counters_read(debts)
    for debt in debts:
        if debt.paid > debt.settled:
            _warn(f"{debt.wallet} was paid more than this log says: the log is an old copy, or "
                  "has lost a settlement")
    if not getattr(options, "json", False):
        print(f"Settlements in {record.mint} from {record.first_day} to the log's last ended day, "
              f"{log['days'][-1]['day'] if log['days'] else 'none'}:")
    return _Books(payout, log, debts, _chain.supply(counter_mint))


def _overpaid_check(books: _Books, acknowledged: Decimal) -> None:
    payout = books.payout
    if books.overpaid(books.supply):
        payout.counters_read(books.debts)  # Read the counters again, in case the node was lagging.
    least = books.overpaid(books.supply)
    if not least:
        return
    # `least` and `most` are equal unless a concurrent payout has run since the supply was read.
    most = books.overpaid(_chain.supply(*payout.node.accounts([payout.record.counter_mint])))
    if not least <= acknowledged.scaleb(payout.token.decimals) <= max(least, most):
        amount = _amount(least, payout.token.decimals)
        _debts_print([debt for debt in books.debts if debt.paid != debt.settled], payout.token)
        raise Failure(
            REFUSED,
            f"nothing was sent: {amount} tokens were paid that this log does not explain. If it "
            "is an old copy, use the current one. If it has lost a settlement, the same work may "
            f"be due again at another address; to pay all the same, give --overpaid {amount}",
        )


def _payable(node: Node, debts: list[Debt], token: Token) -> list[Debt]:
    """Returns the due debts, skipping with a warning any address where tokens would be stranded."""
    due, payable = [debt for debt in debts if debt.due], []
    for debt, account in zip(due, node.accounts([debt.wallet for debt in due])):
        if _chain.is_token_owned(account):
            _warn(f"{_amount(debt.due, token.decimals)} for {debt.wallet} is held back: a token "
                  "program owns that address, as it does a mint or a token account. The provider "
                  "must register a wallet's address")
        else:
            payable.append(debt)
    return payable


def _debts_print(debts: list[Debt], token: Token, as_json: bool = False) -> None:
    names, line = ("address", "settled", "paid", "due"), "{:44} {:>16} {:>16} {:>16}"
    if debts and not as_json:
        print(line.format(*names))
    for x in debts:
        row = [str(x.wallet), *(_amount(n, token.decimals) for n in (x.settled, x.paid, x.due))]
        print(json.dumps(dict(zip(names, row))) if as_json else line.format(*row))


def status(options: Namespace) -> None:
    books = _payout_state_load(options, address_parse(options.address) if options.address else None)
    payout, token = books.payout, books.payout.token
    _debts_print(books.debts, token, options.json)
    _payable(payout.node, books.debts, token)
    if not options.address and (excess := books.overpaid(books.supply)):
        _warn(f"{_amount(excess, token.decimals)} tokens were paid that this log does not explain")
    if options.json:
        return
    if earlier := sum(debt.earlier for debt in books.debts):
        print(f"Another {_amount(earlier, token.decimals)} was settled before "
              f"{payout.record.first_day}, and is left to distributors.")
    print("Today's settlement shows only once the day has ended (UTC).")


def pay(options: Namespace) -> None:
    key = payer_read(options.payer)
    books = _payout_state_load(options)
    payout = books.payout
    node, token, payer = payout.node, payout.token, payout.record.payer
    if key.pubkey() != payer:
        raise Failure(REFUSED, f"the recorded payer is {payer}, not {key.pubkey()}")
    _overpaid_check(books, options.overpaid)
    debts = _payable(node, books.debts, token)
    wallets = [payer, *(debt.wallet for debt in debts)]
    treasury, *targets = node.accounts([token.account(wallet) for wallet in wallets])

    rent, token_rent = node.rent(_chain.ACCOUNT_BYTES), node.rent(token.account_bytes)
    rents = {
        debt.wallet: (0 if debt.paid else rent) + (0 if target.data else token_rent)
        for debt, target in zip(debts, targets)
    }
    # Tiny payments must not open accounts, since a recipient can close one and keep its rent.
    minimum = options.minimum.scaleb(token.decimals)
    chosen = [debt for debt in debts if debt.due >= minimum or not rents[debt.wallet]]
    _debts_print(chosen, token)
    if len(chosen) < len(debts):
        print(f"Payments that wait for --minimum {options.minimum}: {len(debts) - len(chosen)}.")
    if not chosen:
        print("There is nothing to send.")
        return
    total, has = sum(debt.due for debt in chosen), _chain.balance(treasury)
    print(
        f"This sends {_amount(total, token.decimals)} in all. Fund no distributor for these days."
    )
    if has < total:
        raise Failure(NO_FUNDS, f"nothing was sent: {payer} has {_amount(has, token.decimals)} of "
                                f"{_amount(total, token.decimals)} tokens")
    priority = int(options.priority_fee.scaleb(_SOL_DECIMALS))
    cost = sum(rents[debt.wallet] + _SIGNATURE_LAMPORTS + priority for debt in chosen)
    _confirm(options, node, payer, cost)

    failed = []
    for debt, outcome in payout.send(chosen, key, rent, priority):
        if debt.due:
            failed.append(outcome)
            _warn(f"the payment to {debt.wallet} is still due: {outcome.reason}")
        else:
            proof = outcome.signature if outcome.confirmed else "as its counter shows"
            print(f"paid {debt.wallet} {proof}", flush=True)
    if failed:
        raise Failure(
            REFUSED if all(outcome.refusal for outcome in failed) else PEER,
            f"{len(failed)} of {len(chosen)} payments failed. It is safe to run the command again",
        )
