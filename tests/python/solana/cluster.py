"""A fake Solana node: LiteSVM, which runs the real token programs, behind JSON-RPC on the loopback.

Each request must equal the one that solders builds from the validator's types, and solders must
parse each reply. As the RPC's documentation says, sendTransaction only simulates and queues. A
block is made whenever the client asks for the height, and is confirmed by the next one.
"""

import base64
import http.server
import json
import struct
import threading

from solders import system_program
from solders.account_decoder import UiAccountEncoding
from solders.commitment_config import CommitmentLevel
from solders.instruction import AccountMeta, Instruction
from solders.keypair import Keypair
from solders.litesvm import LiteSVM
from solders.pubkey import Pubkey
from solders.rpc import config, errors, requests, responses
from solders.signature import Signature
from solders.token import ID as TOKEN
from solders.token.associated import get_associated_token_address
from solders.token.state import TokenAccount
from solders.transaction import Transaction
from solders.transaction_metadata import FailedTransactionMetadata

TOKEN_2022 = Pubkey.from_string("TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb")
ASSOCIATED = Pubkey.from_string("ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL")
CONFIRMED = CommitmentLevel.Confirmed
PAYER, MINT, ISSUER = (Keypair.from_seed(bytes([n]) * 32) for n in (1, 2, 3))


def instruction(program, data, *accounts):
    """Builds an instruction. Keypairs become signers, and all accounts are marked writable, since
    the runtime itself makes programs read-only.
    """
    metas = [
        AccountMeta(x.pubkey(), True, True)
        if isinstance(x, Keypair)
        else AccountMeta(x, False, True)
        for x in accounts
    ]
    return Instruction(program, data, metas)


def failure(result):
    """A failed transaction's simulation result as JSON, or None."""
    if not isinstance(result, FailedTransactionMetadata):
        return None
    said = responses.RpcSimulateTransactionResult(err=result.err(), logs=result.meta().logs())
    return json.loads(said.to_json())


def without_defaults(params):
    return [
        {k: v for k, v in x.items() if v} if isinstance(x, dict) else x
        for x in params
        if x is not None
    ]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        cluster = self.server.cluster
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        try:
            assert self.headers["Content-Type"] == "application/json"
            reply = cluster.network(request["method"], lambda: cluster.answer(request))
        except BaseException as cause:
            cluster.bugs.append(cause)
            raise
        if isinstance(reply, int):
            self.send_error(reply)
        elif reply is not None:
            status, reply = reply if isinstance(reply, tuple) else (200, reply)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(reply).encode())

    def log_message(self, *_):
        pass


class Cluster:
    def __init__(self):
        self.bugs = []
        self.reset()
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.cluster = self
        self.url = f"http://127.0.0.1:{self.server.server_port}/?key=SECRET"
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()

    def reset(self, program=TOKEN, extensions=()):
        """Starts a new chain with a token of six decimals, of which the payer has none.

        Each token extension is given as its size and the instruction that initializes it.
        """
        self.vm, self.program = LiteSVM(), program
        self.height, self.last_valid, self.queue, self.seen, self.landed = 1, 151, [], [], {}
        self.heal()
        for key in PAYER, ISSUER:
            self.vm.airdrop(key.pubkey(), 10**10)
        mint = MINT.pubkey()
        size = 166 + sum(4 + size for size, _ in extensions) if extensions else 82
        space = {"lamports": 10**8, "space": size, "owner": program}
        issuer = bytes(ISSUER.pubkey())
        assert self.run(
            [ISSUER, MINT],
            system_program.create_account(
                {"from_pubkey": ISSUER.pubkey(), "to_pubkey": mint, **space}
            ),
            *(instruction(program, data, mint) for _, data in extensions),
            instruction(program, bytes([20, 6]) + issuer + b"\1" + issuer, mint),
        )

    def heal(self):
        # Tests replace `network` to inject faults. It returns the reply, an HTTP status, both, or
        # None to hang up.
        self.network = lambda _method, answer: answer()

    def run(self, keys, *instructions):
        self.vm.expire_blockhash()
        signed = Transaction.new_signed_with_payer(
            instructions, keys[0].pubkey(), keys, self.vm.latest_blockhash()
        )
        return failure(self.vm.send_transaction(signed)) is None

    def account(self, wallet):
        return get_associated_token_address(wallet, MINT.pubkey(), self.program)

    def fund(self, wallet, units):
        account, mint = self.account(wallet), MINT.pubkey()
        assert self.run(
            [ISSUER],
            instruction(
                ASSOCIATED, b"\1", ISSUER, account, wallet, mint, system_program.ID, self.program
            ),
            instruction(self.program, struct.pack("<BQ", 7, units), mint, account, ISSUER),
        )

    def balance(self, wallet):
        account = self.vm.get_account(self.account(wallet))
        return TokenAccount.from_bytes(account.data[:165]).amount if account else 0

    def block(self):
        self.height += 1
        while self.queue:
            transaction = self.queue.pop(0)
            error = (failure(self.vm.send_transaction(transaction)) or {}).get("err")
            if error not in ("BlockhashNotFound", "AlreadyProcessed"):
                self.landed[str(transaction.signatures[0])] = (self.height, error)

    def expire(self):
        self.vm.expire_blockhash()
        self.height = self.last_valid + 1

    def answer(self, request):
        method = request["method"]
        official, reply = getattr(self, method)(*request["params"])
        expected = json.loads(official.to_json())
        assert request == {
            **expected,
            "id": request["id"],
            "params": without_defaults(expected["params"]),
        }
        reply = {"jsonrpc": "2.0", "id": request["id"], **reply}
        kind = getattr(responses, f"{method[0].upper()}{method[1:]}Resp")
        wanted = errors.SendTransactionPreflightFailureMessage if "error" in reply else kind
        assert isinstance(kind.from_json(json.dumps(reply)), wanted)
        return reply

    def value(self, value):
        return {"result": {"context": {"slot": self.height}, "value": value}}

    def getBlockHeight(self, _options):
        self.block()
        return requests.GetBlockHeight(config.RpcContextConfig(CONFIRMED)), {"result": self.height}

    def getLatestBlockhash(self, _options):
        self.last_valid = self.height + 150
        value = {
            "blockhash": str(self.vm.latest_blockhash()),
            "lastValidBlockHeight": self.last_valid,
        }
        return requests.GetLatestBlockhash(config.RpcContextConfig(CONFIRMED)), self.value(value)

    def getMinimumBalanceForRentExemption(self, size):
        rent = self.vm.minimum_balance_for_rent_exemption(size)
        return requests.GetMinimumBalanceForRentExemption(size), {"result": rent}

    def getMultipleAccounts(self, addresses, _options):
        assert len(addresses) <= 100
        keys = [Pubkey.from_string(x) for x in addresses]
        values = [
            x
            and {
                "lamports": x.lamports,
                "owner": str(x.owner),
                "executable": x.executable,
                "data": [base64.b64encode(x.data).decode(), "base64"],
                "rentEpoch": x.rent_epoch,
                "space": len(x.data),
            }
            for x in map(self.vm.get_account, keys)
        ]
        options = config.RpcAccountInfoConfig(UiAccountEncoding.Base64, commitment=CONFIRMED)
        return requests.GetMultipleAccounts(keys, options), self.value(values)

    def getSignatureStatuses(self, signatures):
        assert len(signatures) <= 256
        values = [
            x
            and {
                "slot": x[0],
                "confirmations": self.height - x[0],
                "err": x[1],
                "status": {"Err": x[1]} if x[1] else {"Ok": None},
                "confirmationStatus": "confirmed" if self.height > x[0] else "processed",
            }
            for x in map(self.landed.get, signatures)
        ]
        official = requests.GetSignatureStatuses([Signature.from_string(x) for x in signatures])
        return official, self.value(values)

    def sendTransaction(self, encoded, _options):
        raw = base64.b64decode(encoded)
        assert len(raw) <= 1232
        transaction = Transaction.from_bytes(raw)
        self.seen.append(transaction)
        options = config.RpcSendTransactionConfig(preflight_commitment=CONFIRMED)
        official = requests.SendRawTransaction(raw, options)
        if data := failure(self.vm.simulate_transaction(transaction)):
            error = {"code": -32002, "message": "Transaction simulation failed", "data": data}
            return official, {"error": error}
        self.queue.append(transaction)
        return official, {"result": str(transaction.signatures[0])}
