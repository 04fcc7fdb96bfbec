"""Tests payouts on Solana. Whatever fails on the way, each address must get exactly what was
settled, and the treasury must lose exactly that.
"""

import io
import itertools
import json
import pathlib
import re
import shutil
import struct
import subprocess
import sys

import pytest
from cluster import ISSUER, MINT, PAYER, TOKEN, TOKEN_2022, failure, instruction
from gradmill.solana import _chain
from gradmill.solana._files import Record
from solders import system_program
from solders.account import Account
from solders.keypair import Keypair
from solders.pubkey import Pubkey
from solders.transaction import Transaction

STORED = pathlib.Path(__file__).parents[2] / "stored/solana1.json"
A, B = (Keypair.from_seed(bytes([n]) * 32).pubkey() for n in (10, 11))
UNIT, TREASURY = 10**6, 1000
FIRST = {1: {A: 100}, 2: {A: 5}}
SECOND = {**FIRST, 3: {A: 2, B: 3}}
BOTH_PROGRAMS = pytest.mark.parametrize("program", [TOKEN, TOKEN_2022], ids=["token", "2022"])


def begin(operator):
    """Sets up a state in which A has been paid 5 tokens, and 2 more are due to A and a first 3 to
    B.
    """
    operator.record.unlink(missing_ok=True)
    operator.cluster.fund(PAYER.pubkey(), TREASURY * UNIT)
    operator.settle(FIRST)
    operator("init --yes")
    operator("pay --yes")
    operator.settle(SECOND)


def expect(cluster, a, b):
    cluster.block()
    found = [cluster.balance(wallet) for wallet in (A, B, PAYER.pubkey())]
    assert found == [round(tokens * UNIT) for tokens in (a, b, TREASURY - a - b)]


def once(cluster, method, trouble):
    """Injects the fault `trouble` into the next RPC request with this method."""

    def network(asked, answer):
        if asked != method:
            return answer()
        cluster.heal()
        return trouble(answer)

    cluster.network = network


@BOTH_PROGRAMS
def test_a_real_brokers_settlements_become_tokens(operator, cluster, broker, program):
    cluster.reset(program)
    cluster.fund(PAYER.pubkey(), 10**12)
    claims = sorted(broker.home.glob(f"settlement/*/solana-*/{broker.wallet}.json"))
    first, second, third = (int(json.loads(x.read_text())["amount"]) for x in claims)
    assert min(first, second, third) > UNIT
    operator.log = broker.log
    operator("init --yes", saying="fund no distributor for 2026-03-02")
    before = json.loads(operator(f"status {broker.wallet} --json"))
    assert before["paid"] == "0" and round(float(before["due"]) * UNIT) == second + third
    operator("pay --yes", saying=f"paid {broker.wallet}")
    operator("pay --yes", saying="nothing to send")
    assert cluster.balance(broker.wallet) == second + third
    assert json.loads(operator("status --json")) == {**before, "paid": before["due"], "due": "0"}


def test_it_shows_amounts_and_cost_and_sends_only_after_a_yes(operator, cluster, monkeypatch):
    operator.settle(FIRST)
    operator("init", 9, "can never be changed")
    assert not cluster.seen and not operator.record.exists()
    begin(operator)
    lamports = cluster.vm.get_balance(PAYER.pubkey())
    shown = " ".join(operator("pay --priority-fee 0.00002", 9).split())
    assert f"{A} 7 5 2" in shown and f"{B} 3 0 3" in shown and "sends 5 in all" in shown
    terminal = io.StringIO("no\nyes\n")
    terminal.isatty = lambda: True
    monkeypatch.setattr(sys, "stdin", terminal)
    operator("pay", 9)
    expect(cluster, 5, 0)
    operator("pay --priority-fee 0.00002")
    expect(cluster, 7, 3)
    assert f"about {(lamports - cluster.vm.get_balance(PAYER.pubkey())) / 10**9} SOL" in shown


def killed_at(operator, line, step):
    """Kills the command once the node has handled `step` requests. Returns False if it ended before
    that.
    """
    count = itertools.count(1)

    def network(_method, answer):
        reply = answer()
        return process.kill() if next(count) == step else reply

    operator.cluster.network = network
    script = "from gradmill.solana import _rpc, __main__ as m; _rpc.sleep = int; exit(m.main())"
    process = subprocess.Popen([sys.executable, "-c", script, *operator.words(line)])
    assert process.wait(timeout=120) in (0, -9)
    operator.cluster.heal()
    return process.returncode != 0


def test_pay_can_be_killed_at_each_step(operator, cluster):
    for step in itertools.count(1):
        cluster.reset()
        begin(operator)
        if not killed_at(operator, "pay --yes", step):
            break
        # A different fee gives different signatures, while the killed run's transactions may still
        # land.
        operator("pay --yes --priority-fee 0.000001")
        expect(cluster, 7, 3)
    assert step > 12


def test_init_can_be_killed_at_each_step(operator, cluster):
    operator.settle(SECOND)
    for step in itertools.count(1):
        cluster.reset()
        cluster.fund(PAYER.pubkey(), TREASURY * UNIT)
        operator.record.unlink(missing_ok=True)
        if not killed_at(operator, "init --yes", step):
            break
        operator("init --yes --priority-fee 0.000001")
        operator("pay --yes")
        expect(cluster, 7, 3)
    assert step > 12


@pytest.mark.parametrize(
    "instead", [None, 429, 503, ["nonsense"], {"error": {"code": -32005, "message": "behind"}}]
)
def test_every_first_reply_can_be_lost(operator, cluster, instead):
    begin(operator)
    count = itertools.count()

    def network(_method, answer):
        reply = answer()
        cluster.block()
        return reply if next(count) % 2 else instead

    cluster.network = network
    operator("pay --yes", saying="trying again")
    expect(cluster, 7, 3)


def test_a_node_that_goes_away_for_good_is_reported(operator, cluster):
    begin(operator)
    cluster.network = lambda _method, answer: None if cluster.queue else answer()
    operator("pay --yes", 6, "safe to run the command again")
    cluster.heal()
    cluster.block()
    cluster.expire()
    operator("pay --yes")
    expect(cluster, 7, 3)


@pytest.mark.parametrize("method", ["sendTransaction", "getBlockHeight"])
def test_an_expired_blockhash_is_replaced(operator, cluster, method):
    begin(operator)
    cluster.seen.clear()
    once(cluster, method, lambda answer: cluster.expire() or answer())
    operator("pay --yes")
    assert len({str(x.signatures[0]) for x in cluster.seen}) == 4
    expect(cluster, 7, 3)


def test_a_node_that_hides_landed_payments_causes_no_second_one(operator, cluster):
    begin(operator)
    counters = []

    def network(method, answer):
        reply = answer()
        if method == "getSignatureStatuses":
            cluster.expire()
            reply["result"]["value"] = [None, None]
            counters.append(None)
        if method == "getMultipleAccounts" and counters:
            reply["result"]["value"] = [None, None]
        return reply

    cluster.network = network
    operator("pay --yes", 7, "2 of 2 payments failed")
    expect(cluster, 7, 3)


@BOTH_PROGRAMS
def test_no_transaction_succeeds_when_it_is_signed_again(operator, cluster, program):
    cluster.reset(program)
    begin(operator)
    operator("pay --yes")
    operator.settle({**SECOND, 4: {A: 1, B: 1}})
    operator("pay --yes")
    cluster.expire()
    assert len(cluster.seen) == 6
    for old in cluster.seen[1:]:
        again = Transaction([PAYER], old.message, cluster.vm.latest_blockhash())
        assert "InstructionError" in failure(cluster.vm.send_transaction(again))["err"]
    expect(cluster, 8, 4)


@pytest.mark.parametrize("method", ["sendTransaction", "getBlockHeight"])
@pytest.mark.parametrize("newer", ["neither", "first", "second"])
def test_two_payers_at_once(operator, cluster, method, newer):
    """The second payer starts after the first has read the counters, or queued its transactions."""
    begin(operator)
    third = {**SECOND, 4: {A: 10, B: 10}}
    operator.settle(third if newer == "first" else SECOND)

    def second(answer):
        operator.settle(third if newer == "second" else SECOND)
        operator("pay --yes --priority-fee 0.000001", saying=f"paid {B}")
        return answer()

    once(cluster, method, second)
    operator("pay --yes")
    expect(cluster, *((7, 3) if newer == "neither" else (17, 13)))


def test_an_empty_treasury_moves_no_counter(operator, cluster):
    begin(operator)
    left = (TREASURY - 5) * UNIT
    burn = instruction(
        TOKEN, struct.pack("<BQ", 8, left), cluster.account(PAYER.pubkey()), MINT.pubkey(), PAYER
    )
    once(cluster, "getLatestBlockhash", lambda answer: cluster.run([PAYER], burn) and answer())
    operator("pay --yes", 7, "insufficient funds")
    operator("pay --yes", 5, "has 0 of 5 tokens")
    cluster.fund(PAYER.pubkey(), left)
    cluster.vm.set_account(PAYER.pubkey(), Account(10**6, b"", system_program.ID))
    operator("pay --yes", 5, "has 0.001 of")
    cluster.vm.airdrop(PAYER.pubkey(), 10**7)
    operator("pay --yes")
    expect(cluster, 7, 3)


def test_a_wallets_cleanup_cannot_reset_a_counter(operator, cluster):
    begin(operator)
    operator("pay --yes")
    record = Record.read(operator.record)
    counter, other = (_chain.counter(record, wallet).address for wallet in (A, B))
    burn = instruction(TOKEN, struct.pack("<BQ", 8, 7 * UNIT), counter, record.counter_mint, PAYER)
    for cleanup in (
        burn,
        instruction(TOKEN, b"\x09", counter, PAYER, PAYER),
        instruction(TOKEN, struct.pack("<BQ", 3, 1), counter, other, PAYER),
        instruction(TOKEN, b"\6\2\1" + bytes(B), counter, PAYER),
    ):
        assert not cluster.run([PAYER], cleanup)
    operator("pay --yes", saying="nothing to send")
    assert cluster.run(
        [PAYER], instruction(TOKEN, b"\x0b", counter, record.counter_mint, PAYER), burn
    )
    operator("pay --yes", 7, "was thawed")
    expect(cluster, 7, 3)


def test_deposits_at_the_seeded_addresses_block_nothing(operator, cluster):
    begin(operator)
    record = Record.read(operator.record)
    cluster.reset()
    for address in (
        record.counter_mint,
        _chain.record_account(record).address,
        _chain.counter(record, B).address,
    ):
        cluster.vm.airdrop(address, 10**6)
    begin(operator)
    operator("pay --yes")
    expect(cluster, 7, 3)


def test_a_frozen_recipient_holds_up_nobody_else(operator, cluster):
    begin(operator)
    assert cluster.run(
        [ISSUER], instruction(TOKEN, b"\x0a", cluster.account(A), MINT.pubkey(), ISSUER)
    )
    operator("pay --yes", 7, f"{A} is still due")
    expect(cluster, 5, 3)
    assert json.loads(operator(f"status {A} --json"))["due"] == "2"


def fee(bps):
    return 108, struct.pack("<4BHQ", 26, 0, 0, 0, bps, 10**9)


def hook(program):
    return 64, bytes([36, 0]) + bytes(ISSUER.pubkey()) + program


PAUSABLE = 33, bytes([44, 0]) + bytes(ISSUER.pubkey())


def test_a_token_that_later_takes_a_fee_is_not_counted_as_paid(operator, cluster):
    cluster.reset(TOKEN_2022, [fee(100)])
    with_fee = cluster.vm.get_account(MINT.pubkey())
    cluster.reset(TOKEN_2022, [fee(0)])
    cluster.fund(PAYER.pubkey(), TREASURY * UNIT)
    operator.settle(FIRST)
    operator("init --yes")
    cluster.vm.set_account(MINT.pubkey(), with_fee)
    operator("pay --yes", 7, "fee")
    expect(cluster, 0, 0)
    operator.record.unlink()
    operator("init --yes")  # `init` must still be able to restore a lost record file.


@pytest.mark.parametrize(
    ("extension", "saying"),
    [
        (fee(100), "has a transfer fee"),
        ((0, bytes([32])), "is not transferable"),
        (hook(bytes(B)), "has a transfer hook"),
        ((1, bytes([28, 0, 2])), "freezes new accounts"),
        (PAUSABLE, "is paused"),
    ],
)
def test_init_refuses_a_token_that_cannot_be_sent(operator, cluster, extension, saying):
    cluster.reset(TOKEN_2022, [extension])
    if extension is PAUSABLE:
        assert cluster.run([ISSUER], instruction(TOKEN_2022, bytes([44, 1]), MINT.pubkey(), ISSUER))
    operator.settle(FIRST)
    operator("init --yes", 7, saying)
    assert not cluster.seen and not operator.record.exists()


@pytest.mark.parametrize("extensions", [[], [fee(0), hook(bytes(32)), PAUSABLE]])
def test_pay_spends_the_sol_that_it_announces(operator, cluster, extensions):
    cluster.reset(TOKEN_2022, extensions)
    begin(operator)
    before = cluster.vm.get_balance(PAYER.pubkey())
    (announced,) = re.findall(r"about ([\d.]+) SOL", operator("pay --yes"))
    expect(cluster, 7, 3)
    assert before - cluster.vm.get_balance(PAYER.pubkey()) == round(float(announced) * 10**9)


def lag(cluster, blocks):
    """Makes the node's preflight check learn each blockhash this many blocks late."""

    def network(method, answer):
        if method == "sendTransaction" and cluster.height < cluster.last_valid - 150 + blocks:
            data = {"err": "BlockhashNotFound", "logs": []}
            return {"error": {"code": -32002, "message": "Blockhash not found", "data": data}}
        return answer()

    cluster.network = network


def test_a_lagging_node_gets_the_same_transaction_again(operator, cluster):
    begin(operator)
    lag(cluster, 1000)
    operator("pay --yes", 6, "lags behind (BlockhashNotFound)")
    lag(cluster, 2)
    start = cluster.height
    operator("pay --yes")
    assert cluster.height - start < 10
    expect(cluster, 7, 3)


def test_a_node_that_takes_no_second_copy_fails_no_payment(operator, cluster):
    def network(method, answer):
        asked.append(method)
        if method == "sendTransaction" and asked.count(method) > 2:
            return 429
        reply = answer()
        if method == "getSignatureStatuses" and asked.count(method) < 10:
            reply["result"]["value"] = [None, None]
        return reply

    begin(operator)
    cluster.network, asked = network, []
    operator("pay --yes", 0, f"paid {B}")
    assert asked.count("sendTransaction") > 2
    expect(cluster, 7, 3)


@pytest.mark.parametrize(("status", "code"), [(413, -32615), (200, -32602)])
def test_a_node_that_allows_few_addresses_is_asked_for_few(operator, cluster, status, code):
    def network(method, answer):
        reply = answer()
        if method == "getMultipleAccounts" and len(reply["result"]["value"]) > limit:
            return status, {"error": {"code": code, "message": f"limited to a {limit} range"}}
        return reply

    begin(operator)
    owed = {Keypair().pubkey(): n for n in range(1, 14)}
    operator.settle({**FIRST, 3: owed})
    cluster.network, limit = network, 5
    operator("pay --yes")
    assert {wallet: cluster.balance(wallet) / UNIT for wallet in owed} == owed
    limit = 0
    operator("status", 6, "limited to a 0 range")


def test_a_settlement_that_a_failover_repeats_is_paid_once(operator, cluster):
    begin(operator)
    operator("pay --yes")
    operator.settle(FIRST)
    operator("pay --yes", 7, "was paid more than this log says")
    operator.settle({**FIRST, 4: {A: 2, B: 3 + 1}})
    operator("pay --yes")
    expect(cluster, 7, 4)
    # Now the failover also loses and repeats the day that a distributor contract has already paid.
    operator.settle({5: {A: 107 + 1, B: 4}})
    operator("pay --yes")
    expect(cluster, 8, 4)


def test_a_missing_or_different_record_is_refused(operator, cluster):
    begin(operator)
    text = operator.record.read_text()
    for name, value in {
        "payer": str(B),
        "counter_mint": str(B),
        "first_day": "2026-03-01",
        "before": {},
        "broker": bytes(B).hex(),
        "mint": str(B),
    }.items():
        operator.record.write_text(json.dumps({**json.loads(text), name: value}))
        operator("pay --yes", 7, "record")
    operator("init --yes", 7, "holds a different record")
    for damaged in (
        "",
        "[]",
        text[:-9],
        text.replace("solana-1", "solana-2"),
        text.replace('"broker": "', '"broker": "00'),
    ):
        operator.record.write_text(damaged)
        operator("pay --yes", 3, "is not a payout record")
    operator.record.unlink()
    operator("pay --yes", 4, "is missing")
    operator("init --yes --first-day 2026-03-01", 7, "first day '2026-03-02'")
    operator("init")
    assert operator.record.read_text() == text
    expect(cluster, 5, 0)
    cluster.reset()
    for verb in "init --yes", "pay --yes", "status":
        operator(verb, 7, "the right cluster")
    assert not cluster.seen


def test_a_new_payer_cannot_pay_everything_again(operator, cluster):
    begin(operator)
    cluster.fund(ISSUER.pubkey(), TREASURY * UNIT)
    operator.payer_write(ISSUER)
    operator("pay --yes", 7, f"the recorded payer is {PAYER.pubkey()}")
    operator("init --yes --record new.json", 7, f"payer {PAYER.pubkey()}")
    expect(cluster, 5, 0)


def test_wrong_logs_keys_and_tokens_are_refused(operator, cluster, broker):
    operator.settle(FIRST)
    operator("init --yes --first-day 2026-03-04", 7, "not final yet")
    operator(f"init --yes --key {broker.home}/buyer.key", 7, "is not the log of the broker")
    operator("init --yes --key payer.json", 3, "not a secret key")
    operator(f"init --yes --payer {broker.home}/buyer.key", 3, "not a keypair")
    for text in "[1, 2]", "64", json.dumps([1] * 64):
        pathlib.Path("payer.json").write_text(text)
        operator("init --yes", 3, "not a keypair")
    operator.payer_write(PAYER)
    operator(f"init --yes --mint {PAYER.pubkey()}", 3, "not a token's mint")
    operator("init --yes --mint 0x12", 3, "not a Solana address")
    begin(operator)
    operator(f"pay --yes --vkey {(broker.log / 'vkey').read_text()}", 7, "not verified")
    tile = operator.log / "tile/entries/000.p/7"
    tile.write_bytes(tile.read_bytes().replace(bytes(B), bytes(B)[:-1] + b"\0"))
    operator("pay --yes", 7, "not verified")
    operator.settle(SECOND, decimals=9)
    operator("pay --yes", 7, "9 decimals are left out")
    pathlib.Path("payer.json").chmod(0o644)
    operator("pay --yes", 7, "chmod 600")
    expect(cluster, 5, 0)


def test_dust_opens_no_account_and_fractions_carry_over(operator, cluster):
    begin(operator)
    dust = {A: 0.0000016, B: 0.6}
    operator.settle({**FIRST, 3: dust})
    operator("pay --yes", saying="wait for --minimum 1: 1")
    expect(cluster, 5.000001, 0)
    operator.settle({**FIRST, 3: dust, 4: dust})
    operator("pay --yes")
    expect(cluster, 5.000003, 1.2)


def test_more_addresses_than_one_request_holds(operator, cluster):
    amounts = {Keypair().pubkey(): n + 1 for n in range(105)}
    cluster.fund(PAYER.pubkey(), sum(amounts.values()) * UNIT)
    operator.settle({1: dict(list(amounts.items())[::2]), 2: amounts})
    operator("init --yes")
    operator("pay --yes")
    assert {wallet: cluster.balance(wallet) / UNIT for wallet in amounts} == amounts


def test_the_first_versions_record_and_counter_are_found(operator, cluster):
    """The stored sample has the record file, and the accounts that `begin` left on the chain."""
    stored = json.loads(STORED.read_text())
    pathlib.Path("stored.json").write_text(stored["record"])
    for address, data in stored["accounts"].items():
        cluster.vm.set_account(
            Pubkey.from_string(address), Account(10**7, bytes.fromhex(data), TOKEN)
        )
    operator.settle(SECOND)
    operator("pay --yes --record stored.json")
    expect(cluster, 7, 3)


@pytest.mark.parametrize(
    "kept, lost", [({1: {A: 100}, 2: {A: 1}}, 4), ({1: {A: 100}}, 5), ({}, 105)]
)
def test_a_lost_settlement_that_moves_to_another_address_stops_pay(operator, cluster, kept, lost):
    begin(operator)
    operator.settle({**kept, 3: {B: lost}})
    operator("status", saying=f" {lost} tokens were paid that this log does not explain")
    for wrong in "", f"--overpaid {lost - 1}", f"--overpaid {lost}.000001":
        operator(f"pay --yes {wrong}", 7, f"give --overpaid {lost}\n")
    expect(cluster, 5, 0)
    operator(f"pay --yes --overpaid {lost}")
    expect(cluster, 5, lost)


@pytest.mark.parametrize("read", [1, 2, 3])
@pytest.mark.parametrize("lost", [0, 5])
def test_a_payer_between_two_reads_raises_no_alarm(operator, cluster, read, lost):
    begin(operator)
    operator.settle({1: {A: 100}, 3: {B: 3}} if lost else SECOND)
    count, line = itertools.count(1), f"pay --yes --overpaid {lost}"

    def network(method, answer):
        if method == "getMultipleAccounts" and next(count) == read:
            if not lost and read > 1:  # The second payer has a newer log, too.
                operator.settle({**SECOND, 4: {B: 1}})
            operator(f"{line} --priority-fee 0.000001", saying=f"paid {B}")
        return answer()

    cluster.network = network
    operator(line)
    expect(cluster, *((5, 3) if lost else (7, 3 + (read > 1))))


def test_init_finds_a_distributors_day_that_the_log_has_lost(operator, cluster, broker):
    shutil.copytree(broker.home / "settlement", "settlement")
    (claim,) = operator.record.parent.glob(f"2026-03-01/*/{broker.wallet}.json")
    cluster.fund(PAYER.pubkey(), 10**12)
    operator.settle({2: {broker.wallet: int(json.loads(claim.read_text())["amount"]) / UNIT + 2}})
    whole = f"--log {broker.log} --vkey {(broker.log / 'vkey').read_text()}"
    operator(f"init {whole} --first-day 2026-03-04", 9, "can never be changed")
    operator(f"init {whole} --count-lost 2026-03-01", 7, "has no settlement of 2026-03-01")
    operator("init --yes", 7, "paid twice: 2026-03-01.")
    assert not cluster.seen
    operator("init --yes --count-lost 2026-03-01")
    operator("pay --yes")
    assert cluster.balance(broker.wallet) == 2 * UNIT
    claim.write_text("{}")
    operator("init", 3, "is not a settlement's claim")


def test_init_says_why_it_cannot_restore_the_record(operator):
    begin(operator)
    operator.settle({2: {A: 105}})
    operator("init", 7, "the file that was published")
    operator.record.unlink()
    operator("init", 7, "the file that was published")


@BOTH_PROGRAMS
def test_mints_and_token_accounts_are_held_back(operator, cluster, program):
    cluster.reset(program)
    begin(operator)
    operator.settle({**SECOND, 4: {MINT.pubkey(): 8, cluster.account(A): 9}})
    operator("pay --yes", saying=f"8 for {MINT.pubkey()} is held back")
    operator(f"status {cluster.account(A)}", saying="is held back")
    expect(cluster, 7, 3)


def test_wrong_decimals_name_what_is_left_out(operator):
    operator.settle(SECOND, decimals=9)
    operator("init --yes", saying=f"pay 7 to {A} by hand")
    operator("pay --yes", saying=f"pay 3 to {B} by hand")


def test_status_says_what_it_does_not_count(operator):
    begin(operator)
    operator(f"status {ISSUER.pubkey()}", saying="the log has no settlement for")
    operator(f"status {A}", saying="100 was settled before 2026-03-02")
    assert "before" not in operator(f"status {B}", saying="only once the day has ended")


@pytest.mark.parametrize(
    "option, cause",
    [("--priority-fee 0.011", "unit is SOL"), ("--record http://127.0.0.1/x", "not a URL")],
)
def test_a_mistaken_option_names_the_cause(operator, capsys, option, cause):
    operator.settle(FIRST)
    with pytest.raises(SystemExit, match="2"):
        operator(f"pay {option}")
    assert cause in capsys.readouterr().err


def test_a_public_key_is_named_as_such(operator, broker):
    operator.settle(FIRST)
    operator(f"init --key {broker.home}/buyer.key.pub", 3, "is a public key")


def test_init_after_idle_days_offers_a_first_day(operator):
    operator.settle(FIRST)
    operator("init --first-day 2026-03-09", 7, "give --first-day 2026-03-03")
    operator("init --yes --first-day 2026-03-03")
