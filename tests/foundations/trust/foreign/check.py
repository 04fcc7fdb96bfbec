#!/usr/bin/python3
"""What Gradmill wrote, read by others' readers: check.py written DIR
What others wrote, for Gradmill to read:        check.py write DIR SEED
Tokens alone, from a folder of a real worker:   check.py tokens DIR BROKER_PUBLIC_KEY_FILE"""
import ast
import glob
import os
import random
import struct
import subprocess
import sys

import attest
import blake3


def read(*path):
    with open(os.path.join(*path), "rb") as file:
        return file.read()


def write(data, *path):
    with open(os.path.join(*path), "wb") as file:
        file.write(data)


def array_of(npy):
    """(dims, element bytes, row-major bytes) of a .npy file."""
    assert npy[:8] == b"\x93NUMPY\x01\x00"
    size = struct.unpack("<H", npy[8:10])[0]
    head = ast.literal_eval(npy[10:10 + size].decode())
    assert not head["fortran_order"]
    return head["shape"], int(head["descr"][2:]), npy[10 + size:]


def check_tensors(folder, facts):
    records = []
    for index in range(len(glob.glob(os.path.join(folder, "tensor_*.npy")))):
        array = array_of(read(folder, "tensor_%d.npy" % index))
        blob = attest.blob_of(array)
        assert blob == read(folder, "tensor_%d.blob" % index), index
        root = blake3.blake3(blob)
        assert root.hex() == facts["root_%d" % index], index
        records.append(attest.record(index // 3, 10 * (index % 3) + 1, index % 2, index + 1,
                                     array[0], root))
        if "opening_%d" % index in facts:
            count, *runs = facts["opening_%d" % index].split()
            runs = [tuple(int(n) for n in run.split("+")) for run in runs]
            siblings = read(folder, "opening_%d.siblings" % index)
            data = read(folder, "opening_%d.data" % index)
            assert attest.opened_root(int(count), runs, data, siblings) == root
            assert attest.siblings_of(blob, runs) == siblings
    assert b"".join(records) == read(folder, "records")
    assert attest.trace_root(records).hex() == facts["trace_root"]
    return len(records)


def check_tokens(folder, facts):
    tokens = {kind: read(folder, kind + ".cose") for kind in attest.BODY
              if kind not in attest.ABOUT_NOBODY}
    claims = {}
    for kind, token in tokens.items():
        found, claims[kind] = attest.open_token(token)
        assert found == kind
        for bit in range(0, 8 * len(token), 97):
            wrong = bytearray(token)
            wrong[bit // 8] ^= 1 << bit % 8
            try:
                attest.open_token(bytes(wrong))
            except Exception:
                continue
            raise AssertionError("%s: bit %d may differ" % (kind, bit))
    body = {kind: claims[kind][attest.BODY[kind]] for kind in claims}
    name = {kind: blake3.blake3(token) for kind, token in tokens.items()}
    lease, work, challenge = body["lease"], body["attestation"], body["challenge"]
    assert claims["attestation"][10] == claims["lease"][10]
    assert [work[i] for i in (1, 2, 3)] == [lease[i] for i in (1, 2, 3)]
    assert work[5].hex() == facts["trace_root"] and work[10] == lease[5]
    assert body["receipt"][1] == challenge[1] == body["verdict"][1] == name["attestation"]
    assert attest.audit_commitment(challenge[3]) == lease[10]
    assert attest.audit_seed(challenge[3], name["attestation"]).hex() == facts["audit_seed"]
    assert body["answer"][1] == body["verdict"][5] == name["challenge"]
    assert body["verdict"][6] == name["answer"] and body["verdict"][7] == 8
    assert body["verdict"][8] == 12000000
    worker = attest.thumbprint_uri(claims["attestation"][8][1][-2])
    broker = attest.thumbprint_uri(claims["lease"][-65543][-2])
    assert claims["attestation"][3] == claims["answer"][3] == broker
    assert all(claims[kind][2] == worker for kind in ("lease", "receipt", "challenge", "verdict"))


def written(folder):
    facts = dict(line.split(" ", 1) for line in read(folder, "facts.txt").decode().splitlines())
    count = check_tensors(folder, facts)
    check_tokens(folder, facts)
    print("foreign: %d arrays, %d kinds of tokens read as they were meant" % (count, len(attest.BODY)))


def write_all(folder, seed):
    some = random.Random(seed)
    worker, broker = attest.secret_of(some.randbytes(32)), attest.secret_of(some.randbytes(32))
    worker_x, broker_x = attest.public_bytes(worker), attest.public_bytes(broker)
    number, hashed = lambda: some.getrandbits(62), lambda: some.randbytes(32)
    lease_id, nonce = some.randbytes(16), hashed()
    bodies = {
        "attestation": {1: hashed(), 2: hashed(), 3: hashed(), 4: hashed(), 5: hashed(), 6: number(),
                        7: "exact-f32/1", 8: number(), 9: 0, 10: lease_id},
        "lease": {1: hashed(), 2: hashed(), 3: hashed(), 4: some.randbytes(16), 5: lease_id,
                  6: number(), 7: number(), 8: number(), 9: "exact-f32/1",
                  10: attest.audit_commitment(nonce)},
        "receipt": {1: hashed(), 2: lease_id, 3: None, 4: number()},
        "challenge": {1: hashed(), 2: lease_id, 3: nonce, 4: number(), 5: 2, 6: number()},
        "answer": {1: hashed(), 2: lease_id, 3: hashed(), 4: number()},
        "verdict": {1: hashed(), 2: lease_id, 3: 6, 4: "wrong in tile 7", 5: hashed(), 6: hashed(),
                    7: 8, 8: number()}}
    for kind, body in bodies.items():
        claims = {6: number() % 2**32, 265: "urn:gradmill:%s:1" % kind, attest.BODY[kind]: body}
        if kind in attest.BY_WORKER:
            claims[3], claims[8] = attest.thumbprint_uri(broker_x), {1: attest.cose_key(worker_x)}
        else:
            claims[2], claims[-65543] = attest.thumbprint_uri(worker_x), attest.cose_key(broker_x)
        if kind in ("attestation", "lease"):
            claims[10] = nonce
        if kind == "attestation":
            claims.update({270: "another", 271: ["1"], -65538: {i: number() for i in (1, 2, 3, 4)},
                           -65539: {1: some.randbytes(16), 2: 0, 3: bytes(32)}})
        secret = worker if kind in attest.BY_WORKER else broker
        write(attest.sign(kind, secret, claims), folder, kind + ".cose")
        write(attest.public_bytes(secret).hex().encode(), folder, kind + ".signer")
    blob = attest.blob_of(((70, 90), 4, some.randbytes(70 * 90 * 4)))
    chunks, runs = len(blob) // 1024, [(0, 1), (4, 3), (29, 1)]
    write(blake3.blake3(blob) + struct.pack("<7Q", chunks, *(n for run in runs for n in run)),
          folder, "opening")
    write(b"".join(blob[1024 * a:1024 * (a + n)] for a, n in runs), folder, "opening.data")
    write(attest.siblings_of(blob, runs), folder, "opening.siblings")


def tokens(folder, broker_file):
    """Every token that a worker keeps is valid, and says the same as those that it belongs to."""
    public, kept, by_name = bytes.fromhex(read(broker_file).decode().split()[1]), {}, {}
    for path in sorted(glob.glob(os.path.join(folder, "**", "*.cose"), recursive=True)):
        token = read(path)
        kind, claims = attest.open_token(token)
        assert kind in attest.BY_WORKER or claims[-65543][-2] == public, path
        body = claims[attest.BODY[kind]]
        lease = body[{"lease": 5, "attestation": 10}.get(kind, 2)]
        of_lease = kept.setdefault(lease, {})
        if kind == "receipt" and kind in of_lease:
            kind = "another receipt"
        of_lease[kind] = (claims, body, blake3.blake3(token))
        by_name[blake3.blake3(token)] = claims
    assert kept, "no token in " + folder
    for of_lease in kept.values():
        check_lease(of_lease)
    for claims in by_name.values():
        chain = claims.get(-65539)
        before = by_name.get(chain[3]) if chain else None
        assert before is None or (before[-65539][1] == chain[1] and
                                  before[-65539][2] + 1 == chain[2])
    counts = {kind: sum(kind in of_lease for of_lease in kept.values()) for kind in attest.BODY}
    assert counts["lease"] > 0 and counts["receipt"] > 0, counts
    print("foreign: " + ", ".join("%d %s" % (n, kind) for kind, n in sorted(counts.items())))


def check_lease(kept):
    """The tokens of one lease name each other."""
    claims, body, name = ({kind: token[i] for kind, token in kept.items()} for i in range(3))
    if "attestation" in kept:
        if "lease" in kept:
            lease = claims["lease"]
            assert claims["attestation"][10] == lease[10]
            assert [body["attestation"][i] for i in (1, 2, 3, 7)] == \
                [body["lease"][i] for i in (1, 2, 3, 9)]
            assert lease[2] == attest.thumbprint_uri(claims["attestation"][8][1][-2])
        for kind in ("challenge", "verdict"):
            assert kind not in kept or body[kind][1] == name["attestation"], kind
    received = {body[kind][1] for kind in ("receipt", "another receipt") if kind in kept}
    assert received <= {name[kind] for kind in ("attestation", "answer") if kind in kept}
    assert len(received) == ("receipt" in kept) + ("another receipt" in kept)
    if "challenge" in kept and "lease" in kept:
        assert attest.audit_commitment(body["challenge"][3]) == body["lease"][10]
    if "challenge" in kept and "answer" in kept:
        assert body["answer"][1] == name["challenge"]
    if "verdict" in kept and "answer" in kept and body["verdict"][6] is not None:
        assert body["verdict"][5] == body["answer"][1] and body["verdict"][6] == name["answer"]


def self_test():
    """Our BLAKE3 is b3sum's, in each mode, at sizes around its edges."""
    for size in (0, 1, 64, 65, 1023, 1024, 1025, 2048, 3073, 5 * 1024, 7169):
        data = bytes(i % 251 for i in range(size))
        for arguments, ours in (([], blake3.blake3(data)),
                                (["--derive-key", "a context"], blake3.derive("a context", data))):
            theirs = subprocess.run(["b3sum", "--no-names", *arguments], input=data, check=True,
                                    stdout=subprocess.PIPE).stdout.decode().strip()
            assert ours.hex() == theirs, size


if __name__ == "__main__":
    if sys.argv[1] == "written":
        self_test()
        written(sys.argv[2])
    elif sys.argv[1] == "write":
        write_all(sys.argv[2], int(sys.argv[3]))
    else:
        tokens(sys.argv[2], sys.argv[3])
