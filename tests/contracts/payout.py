"""Tests the payout contract on two chains with a real ledger's settlements.

    payout.py GRADMILL LEDGER

LEDGER (ledger.c) runs a broker on a simulated clock. Two workers share one address on the first
chain, and later one of them moves to the second.
"""

import json
import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from datetime import date, timedelta
from pathlib import Path

from eth_abi import encode
from eth_hash.auto import keccak
from evm import DAY, HERE, PAYOUT, Chain, call_data

DELAY = 3 * DAY
CLAIM = "claim(address,uint256,bytes32[])"
NOT_IN_TREE, NOTHING_DUE = "not in the tree that pays", "nothing is due"


@dataclass
class Claim:
    account: str
    total: int
    proof: list[bytes]

    def data(self) -> bytes:
        return call_data(CLAIM, self.account, self.total, self.proof)


@dataclass
class Tree:
    root: bytes
    claims: list[Claim] = field(default_factory=list)


class Payer:
    """A payout contract that is deployed on a chain and funded with tokens."""

    def __init__(self, chain: Chain) -> None:
        self.chain = chain
        self.operator, self.guardian = chain.accounts[0], chain.accounts[1]
        self.token = chain.deploy(HERE / "token.vy", ["uint256"], 10**40)
        self.address = chain.deploy(
            PAYOUT, ["address", "address", "uint256"], self.token, self.guardian, DELAY
        )
        give = call_data("transfer(address,uint256)", self.address, 10**39)
        assert self.do(self.operator, give, self.token) == ""

    def do(self, sender: str, data: bytes, to: str = "") -> str:
        return self.chain.send(sender, to or self.address, data)

    def propose(self, root: bytes, day: int) -> str:
        return self.do(self.operator, call_data("propose(bytes32,uint256)", root, day))

    def claim(self, claim: Claim) -> str:
        """Submits a claim from an unrelated account, which receives none of the tokens."""
        return self.do(self.chain.accounts[5], claim.data())

    def has(self, account: str) -> int:
        return int(self.chain.look(self.token, "balanceOf(address)", "uint256", account))


def expect(said: str, reason: str) -> None:
    assert reason in said if reason else said == "", f"{said!r} in place of {reason!r}"


@dataclass
class Told:
    """The ledger's output: the workers' total earnings, and each settlement's day with a Merkle
    tree for each contract.
    """

    earned: int = 0
    settled: list[tuple[int, list[Tree]]] = field(default_factory=list)


def told_by(lines: list[str], payers: list[Payer]) -> Told:
    numbers = [payer.chain.number for payer in payers]
    told = Told()
    for line in lines:
        word, *rest = line.split()
        if word == "earned":
            told.earned += int(rest[0])
        elif word == "settled":
            told.settled.append((int(rest[0]), [Tree(b"") for _ in payers]))
        elif word == "tree":
            tree = told.settled[-1][1][numbers.index(int(rest[0]))]
            tree.root = bytes.fromhex(rest[1])
        elif word == "claim":
            proof = [bytes.fromhex(node) for node in rest[2:]]
            tree.claims.append(Claim(rest[0], int(rest[1]), proof))
    return told


def log_check(verify: list[str], folder: Path, told: Told) -> None:
    """Checks that anybody can rebuild each day's Merkle trees and claims from the public log."""
    logged = json.loads(subprocess.check_output([*verify, "--json"]))["payouts"]
    settled = []
    for when, trees in told.settled:
        day = str(date(1970, 1, 1) + timedelta(days=when))
        subprocess.check_output([*verify, "--claims", day, "--out", folder])
        for tree in trees:
            settled += [(day, tree.root.hex())] if tree.claims else []
            for claim in tree.claims:
                (file,) = folder.glob(f"{day}/*/{claim.account}.json")
                made = json.loads(file.read_text())
                assert made["amount"] == str(claim.total)
                assert made["proof"] == ["0x" + node.hex() for node in claim.proof]
    assert sorted((one["day"], one["root"]) for one in logged) == sorted(settled)


def settlements(gradmill: str, ledger: str, payers: list[Payer], accounts: list[str]) -> Told:
    purses = [f"{payer.chain.number}:{payer.address}:18" for payer in payers]
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "told"
        ask = {"GM_LEDGER_ASK": " ".join(purses + accounts), "GM_LEDGER_LOG": folder}
        subprocess.run([ledger], env={**os.environ, **ask, "GM_LEDGER_TOLD": str(file)}, check=True)
        told = told_by(file.read_text().splitlines(), payers)
        log_check([gradmill, "log", "verify", f"{folder}/public"], Path(folder) / "claims", told)
    return told


def openzeppelin_root(payer: Payer, claims: list[Claim]) -> bytes:
    """Computes the Merkle root as OpenZeppelin does, without any Gradmill code."""
    types = ["uint256", "address", "address", "uint256"]
    leaves = sorted(
        keccak(keccak(encode(types, [payer.chain.number, payer.address, c.account, c.total])))
        for c in claims
    )
    nodes = [b""] * (len(leaves) - 1) + leaves[::-1]
    for i in reversed(range(len(leaves) - 1)):
        nodes[i] = keccak(b"".join(sorted(nodes[2 * i + 1 : 2 * i + 3])))
    return nodes[0]


def rules(payer: Payer, tree: Tree, day: int) -> None:
    """Checks which accounts may propose or veto a root, and when."""
    chain, stranger = payer.chain, payer.chain.accounts[5]
    veto = call_data("veto()")
    expect(payer.do(stranger, call_data("propose(bytes32,uint256)", tree.root, day)), "not the operator")
    expect(payer.do(payer.guardian, veto), "nothing is pending")
    expect(payer.propose(b"\1" * 32, day), "")
    expect(payer.propose(tree.root, day + 1), "another root is pending")
    expect(payer.do(stranger, veto), "not the guardian")
    expect(payer.do(payer.guardian, veto), "")
    chain.later(DELAY + 1)
    assert chain.look(payer.address, "root()", "bytes32") == bytes(32), "a vetoed root pays"


def main() -> None:
    chains = [Chain(8453), Chain(10)]
    payers = [Payer(chain) for chain in chains]
    assert payers[0].address == payers[1].address, "only the chain tells them apart"
    both, moved = chains[0].accounts[6], chains[0].accounts[7]
    told = settlements(sys.argv[1], sys.argv[2], payers, [both, moved])
    assert len(told.settled) == 2
    (day, (first, nothing)), (next_day, (second, second_there)) = told.settled
    assert nothing.claims == [] and len(first.claims) == 1
    for payer, tree in ((payers[0], first), (payers[0], second), (payers[1], second_there)):
        assert openzeppelin_root(payer, tree.claims) == tree.root

    payer = payers[0]
    rules(payer, first, day)
    claim = first.claims[0]
    expect(payer.propose(first.root, day), "")
    chains[0].later(DELAY - 60)
    expect(payer.claim(claim), NOT_IN_TREE)  # The root's delay has not passed yet.
    chains[0].later(61)
    # The amount is inflated.
    expect(payer.claim(Claim(claim.account, claim.total + 1, claim.proof)), NOT_IN_TREE)
    # The proof belongs to another account.
    expect(payer.claim(Claim(moved, claim.total, claim.proof)), NOT_IN_TREE)
    expect(payer.claim(claim), "")
    assert payer.has(both) == claim.total, "two keys with one address get both"
    expect(payer.claim(claim), NOTHING_DUE)  # The same claim cannot be paid twice.
    expect(payer.propose(second.root, day), "older than the root that pays")

    # A tree made for another chain or another contract must pay nobody, whoever proposes it.
    other = Payer(chains[0])
    for tree, foreign in ((second_there, payer), (first, other)):
        expect(foreign.propose(tree.root, day + 1), "")
        chains[0].later(DELAY + 1)
        for claim in tree.claims:
            expect(foreign.claim(claim), NOT_IN_TREE)

    for payer, tree in ((payers[0], second), (payers[1], second_there)):
        expect(payer.propose(tree.root, next_day), "")
        payer.chain.later(DELAY + 1)
        for old in first.claims:
            expect(payer.claim(old), NOT_IN_TREE)  # These proofs belong to the previous root.
        for claim in tree.claims:
            expect(payer.claim(claim), "")
            expect(payer.claim(claim), NOTHING_DUE)
    paid = [payers[0].has(both), payers[1].has(moved)]
    assert all(paid) and sum(paid) == told.earned * 10**9, "who changed chains gets each credit once"
    assert payers[0].has(moved) == payers[1].has(both) == 0
    print(f"paid {paid[0]} and {paid[1]}")


main()
