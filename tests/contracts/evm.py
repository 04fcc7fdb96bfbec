"""An in-process EVM chain, which can also be served over JSON-RPC on the loopback.

    python3 evm.py DAYS

This serves a chain with a token and a funded payout contract, whose Merkle roots take effect after
DAYS days. It prints their addresses, and exits when its standard input ends.
"""

import json
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

from eth_abi import decode, encode
from eth_hash.auto import keccak
from eth_tester import EthereumTester, PyEVMBackend
from eth_tester.exceptions import TransactionFailed
from eth_utils import to_checksum_address
from vyper import compile_code

HERE = Path(__file__).parent
PAYOUT = HERE.parent.parent / "contracts" / "payout.vy"
DAY = 86400


def call_data(signature: str, *values: Any) -> bytes:
    """Returns the ABI-encoded call for a signature such as "claim(address,uint256)"."""
    types = signature[signature.index("(") + 1 : -1]
    return keccak(signature.encode())[:4] + encode(types.split(",") if types else [], values)


class Chain:
    def __init__(self, number: int) -> None:
        backend = PyEVMBackend()
        # Each backend has its own chain class, so this affects no other chain.
        type(backend.chain).chain_id = number
        self.number = number
        self.tester = EthereumTester(backend)
        self.accounts: list[str] = list(self.tester.get_accounts())

    def deploy(self, source: Path, types: list[str], *values: Any) -> str:
        """Compiles a Vyper contract, deploys it from the first account, and returns its address."""
        code = compile_code(source.read_text(), output_formats=["bytecode"])["bytecode"]
        sent = self.tester.send_transaction(
            {"from": self.accounts[0], "data": code + encode(types, values).hex(), "gas": 3_000_000}
        )
        return str(to_checksum_address(self.tester.get_transaction_receipt(sent)["contract_address"]))

    def look(self, to: str, signature: str, result: str, *values: Any) -> Any:
        said = self.tester.call(
            {"from": self.accounts[0], "to": to, "data": "0x" + call_data(signature, *values).hex()}
        )
        return decode([result], bytes.fromhex(said[2:]))[0]

    def send(self, sender: str, to: str, data: bytes) -> str:
        """Sends a transaction, and returns why it was refused, or "" on success."""
        ask = {"from": sender, "to": to, "data": "0x" + data.hex(), "gas": 1_000_000}
        try:
            self.tester.call(ask)
        except TransactionFailed as failed:
            return str(failed) or "refused"
        receipt = self.tester.get_transaction_receipt(self.tester.send_transaction(ask))
        assert receipt["status"] == 1
        return ""

    def later(self, seconds: int) -> None:
        now = self.tester.get_block_by_number("latest")["timestamp"]
        self.tester.time_travel(now + seconds)
        self.tester.mine_block()

    def answer(self, method: str, params: list[Any]) -> Any:
        """Answers the JSON-RPC methods that a wallet uses, and two extra ones for tests."""
        if method == "eth_chainId":
            return hex(self.number)
        if method == "eth_call":
            return self.tester.call({"from": self.accounts[9], **params[0]})
        if method == "test_send":
            return self.send(self.accounts[params[0]], params[1], bytes.fromhex(params[2][2:]))
        if method == "test_later":
            self.later(params[0])
            return ""
        raise KeyError(method)


def serve(chain: Chain) -> HTTPServer:
    lock = threading.Lock()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            ask = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            reply = {"jsonrpc": "2.0", "id": ask["id"]}
            with lock:
                try:
                    reply["result"] = chain.answer(ask["method"], ask["params"])
                except (KeyError, TransactionFailed) as failed:
                    reply["error"] = {"code": -32000, "message": repr(failed)}
            body = json.dumps(reply).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: Any) -> None:
            pass

    server = HTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def main() -> None:
    chain = Chain(8453)
    token = chain.deploy(HERE / "token.vy", ["uint256"], 10**30)
    payout = chain.deploy(
        PAYOUT, ["address", "address", "uint256"], token, chain.accounts[1], int(sys.argv[1]) * DAY
    )
    assert chain.send(chain.accounts[0], token, call_data("transfer(address,uint256)", payout, 10**29)) == ""
    server = serve(chain)
    url = f"http://127.0.0.1:{server.server_port}"
    print(json.dumps({"url": url, "token": token, "payout": payout, "accounts": chain.accounts}))
    sys.stdout.flush()
    sys.stdin.read()


if __name__ == "__main__":
    main()
