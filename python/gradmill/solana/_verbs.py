"""The verbs init, pay and status: what they check, show and ask."""

from __future__ import annotations

import json
import sys
from argparse import Namespace
from datetime import date
from decimal import Decimal
from typing import Any

from solders.pubkey import Pubkey

from . import _chain
from ._chain import Token
from ._errors import CANCELLED, NO_FUNDS, PEER, REFUSED, Failure
from ._files import Record, address_parse, broker_read, log_verify, payer_read
from ._payout import ROUNDS, Debt, Payout, debts_list, log_amounts, log_rows
from ._rpc import Node

_SOL_DECIMALS, _SIGNATURE_LAMPORTS = 9, 5000
_UNCONFIRMED = "it was not confirmed in time; a --priority-fee may help"


def _text(units: int, decimals: int = _SOL_DECIMALS) -> str:
    return f"{Decimal(units).scaleb(-decimals).normalize():f}"


def _warn(text: str) -> None:
    print(f"warning: {text}", file=sys.stderr)


def _confirm(options: Namespace, node: Node, payer: Pubkey, lamports: int) -> None:
    print(f"Fees and rent will be about {_text(lamports)} SOL.", flush=True)
    has, needs = node.accounts([payer])[0].lamports, lamports + node.rent(0)
    if has < needs:
        raise Failure(NO_FUNDS, f"nothing was sent: {payer} has {_text(has)} of {_text(needs)} SOL")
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
    for decimals in {row["decimals"] for row in log_rows(log, token)} - {token.decimals}:
        _warn(f"settlements with {decimals} decimals are left out, since the token has "
              f"{token.decimals}: correct the broker's --pays-on, and pay those by hand")
    return log


def init(options: Namespace) -> None:
    node, mint, first_day = Node(options.rpc), address_parse(options.mint), options.first_day
    keys = [payer_read(options.payer), broker_read(options.key)]
    payer, broker = (key.pubkey() for key in keys)
    token = Token.parse(mint, *node.accounts([mint]))
    log = _log_read(options, broker, token, first_day)
    ended = [date.fromisoformat(x["day"]) for x in log["days"]]
    if not ended or (date.fromisoformat(first_day) - ended[-1]).days > 1:
        raise Failure(REFUSED, f"the log's totals before {first_day} are not final yet: run this "
                               "once the day of the first settlement has ended")
    counter_mint = _chain.counter_mint(payer, broker, mint).address
    before = log_amounts(log, token, "before_nano")
    record = Record(broker, payer, mint, counter_mint, first_day, before)
    address = _chain.record_account(record).address
    if options.record.exists() and Record.read(options.record) != record:
        raise Failure(REFUSED, f"{options.record} holds a different record")
    options.record.parent.mkdir(parents=True, exist_ok=True)
    _warn(f"fund no distributor for {first_day} or a later day: it would be paid twice")

    # The chain comes first, so a file without a record on the chain always means a wrong cluster.
    (stored,) = node.accounts([address])
    if not stored.data and not options.record.exists():
        settled = sum(debt.settled for debt in debts_list(record, token, log))
        print(f"This can never be changed: {payer} pays the settlements of the broker "
              f"{log['broker']} in the token {mint}, from {first_day} on.\n"
              f"They come to {_text(settled, token.decimals)} so far. The earlier ones, "
              f"{_text(sum(before.values()), token.decimals)} in all, are left to distributors.")
        rent = {size: node.rent(size) for size in (_chain.MULTISIG_BYTES, _chain.MINT_BYTES)}
        priority = int(options.priority_fee.scaleb(_SOL_DECIMALS))
        _confirm(options, node, payer, sum(rent.values()) + 2 * _SIGNATURE_LAMPORTS + priority)
        for _ in range(ROUNDS):
            (outcome,) = node.send([_chain.record_create(record, token, rent)], keys, priority)
            (stored,) = node.accounts([address])
            if stored.data:
                break
        else:
            raise Failure(PEER, f"the record is not stored: {outcome.refusal or _UNCONFIRMED}")
    _chain.record_check(record, stored)
    record.write(options.record)
    print(f"The record is in the account {address} and in {options.record}. Publish that file.")


def _open(options: Namespace, only: Pubkey | None = None) -> tuple[Payout, list[Debt]]:
    node, record = Node(options.rpc), Record.read(options.record)
    stored, mint = node.accounts([_chain.record_account(record).address, record.mint])
    _chain.record_check(record, stored)
    payout = Payout(node, record, Token.parse(record.mint, mint))
    log = _log_read(options, record.broker, payout.token, record.first_day)
    debts = debts_list(record, payout.token, log)
    if only is not None:
        debts = [debt for debt in debts if debt.wallet == only] or [Debt(only, 0)]
    payout.counters_read(debts)
    for debt in debts:
        if debt.paid > debt.settled:
            _warn(f"{debt.wallet} was paid more than this log says: the log is an old copy, or "
                  "has lost a settlement")
    if not getattr(options, "json", False):
        print(f"Settlements in {record.mint} from {record.first_day} to the log's last ended day, "
              f"{log['days'][-1]['day'] if log['days'] else 'none'}:")
    return payout, debts


def _show(debts: list[Debt], token: Token, as_json: bool = False) -> None:
    names, line = ("address", "settled", "paid", "due"), "{:44} {:>16} {:>16} {:>16}"
    if debts and not as_json:
        print(line.format(*names))
    for x in debts:
        row = [str(x.wallet), *(_text(n, token.decimals) for n in (x.settled, x.paid, x.due))]
        print(json.dumps(dict(zip(names, row))) if as_json else line.format(*row))


def status(options: Namespace) -> None:
    payout, debts = _open(options, address_parse(options.address) if options.address else None)
    _show(debts, payout.token, options.json)


def pay(options: Namespace) -> None:
    key = payer_read(options.payer)
    payout, debts = _open(options)
    node, token, payer = payout.node, payout.token, payout.record.payer
    if key.pubkey() != payer:
        raise Failure(REFUSED, f"the recorded payer is {payer}, not {key.pubkey()}")
    debts = [debt for debt in debts if debt.due]
    wallets = [payer, *(debt.wallet for debt in debts)]
    treasury, *targets = node.accounts([token.account(wallet) for wallet in wallets])

    # A recipient can close a token account and keep its rent, so dust must not open accounts.
    opens = {x.wallet: (not x.paid) + (not target.data) for x, target in zip(debts, targets)}
    minimum = options.minimum.scaleb(token.decimals)
    chosen = [debt for debt in debts if debt.due >= minimum or not opens[debt.wallet]]
    _show(chosen, token)
    if len(chosen) < len(debts):
        print(f"Payments that wait for --minimum {options.minimum}: {len(debts) - len(chosen)}.")
    if not chosen:
        print("There is nothing to send.")
        return
    total, has = sum(debt.due for debt in chosen), _chain.balance(treasury)
    print(f"This sends {_text(total, token.decimals)} in all. Fund no distributor for these days.")
    if has < total:
        raise Failure(NO_FUNDS, f"nothing was sent: {payer} has {_text(has, token.decimals)} of "
                                f"{_text(total, token.decimals)} tokens")
    rent = node.rent(_chain.ACCOUNT_BYTES)
    priority = int(options.priority_fee.scaleb(_SOL_DECIMALS))
    cost = sum(opens[debt.wallet] * rent + _SIGNATURE_LAMPORTS + priority for debt in chosen)
    _confirm(options, node, payer, cost)

    failed = []
    for debt, outcome in payout.send(chosen, key, rent, priority):
        if debt.due:
            failed.append(outcome)
            _warn(f"the payment to {debt.wallet} is still due: {outcome.refusal or _UNCONFIRMED}")
        else:
            proof = outcome.signature if outcome.confirmed else "as its counter shows"
            print(f"paid {debt.wallet} {proof}", flush=True)
    if failed:
        raise Failure(
            REFUSED if all(outcome.refusal for outcome in failed) else PEER,
            f"{len(failed)} of {len(chosen)} payments failed. It is safe to run the command again",
        )
