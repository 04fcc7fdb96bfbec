#!/usr/bin/python3
"""Makes tests/golden/attest.txt, on standard output: one task's tokens, each naming the ones before
it, the roots in them, and an opening. The values are those of tests/foundations/trust/token_samples.c. Hashes
of whole files come from b3sum, the signatures from the library `cryptography`."""
import hashlib
import struct
import subprocess

import attest
import blake3

LEASE, JOB, NONCE = b"\x2a" * 16, b"\x40" * 16, b"\x11" * 32
RUNS = [(1, 2), (6, 1)]
F32, NOW = 1, 1767225600


def b3sum(data, *context):
    """By the program b3sum; the same by this folder's own text."""
    run = subprocess.run(["b3sum", "--no-names", *context], input=data, stdout=subprocess.PIPE,
                         check=True)
    hashed = bytes.fromhex(run.stdout.decode().strip())
    assert hashed == (blake3.derive(context[1], data) if context else blake3.blake3(data))
    return hashed


def derive(context, data):
    return b3sum(data, "--derive-key", context)


def tensor(dims, start):
    count = 1
    for n in dims:
        count *= n
    words = [(start + i) * 2654435761 & 0xFFFFFFFF for i in range(count)]
    return dims, 4, struct.pack("<%dI" % count, *words)


def record(iteration, op, output, array):
    return attest.record(iteration, op, output, F32, array[0], b3sum(attest.blob_of(array)))


def attestation(worker, broker_public, work):
    return attest.sign("attestation", worker, {
        3: attest.thumbprint_uri(broker_public), 6: NOW,
        8: {1: attest.cose_key(attest.public_bytes(worker))}, 10: NONCE,
        265: "urn:gradmill:attestation:1", 270: "gradmill", 271: ["0.1.0"], -65537: work,
        -65538: {1: 1000, 2: 2000, 3: 3000000000, 4: 2999999000},
        -65539: {1: b"\x31" * 16, 2: 5, 3: b"\x33" * 32}})


def by_broker(kind, broker, worker_public, issued, body, **more):
    claims = {2: attest.thumbprint_uri(worker_public), 6: issued,
              265: "urn:gradmill:%s:1" % kind, attest.BODY[kind]: body,
              -65543: attest.cose_key(attest.public_bytes(broker))}
    if "nonce" in more:
        claims[10] = more["nonce"]
    return attest.sign(kind, broker, claims)


def on_its_own(kind, broker, issued, body, **more):
    claims = {6: issued, 265: "urn:gradmill:%s:1" % kind, attest.BODY[kind]: body,
              -65543: attest.cose_key(attest.public_bytes(broker))}
    if "nonce" in more:
        claims[10] = more["nonce"]
    return attest.sign(kind, broker, claims)


def main():
    worker_seed = bytes.fromhex("9d61b19deffd5a60ba844af492ec2cc44449c5697b326919703bac031cae7f60")
    broker_seed = b"\x07" * 32
    worker, broker = attest.secret_of(worker_seed), attest.secret_of(broker_seed)
    worker_public, broker_public = attest.public_bytes(worker), attest.public_bytes(broker)
    a, b, c = tensor((40, 33), 0), tensor((300,), 7), tensor((1,), 13)
    trace = derive("gradmill 2026-11-22 trace root 1",
                   record(0, 2, 0, a) + record(0, 5, 1, b) + record(1, 2, 0, c))
    lists = "gradmill 2026-11-22 tensor list root 1"
    inputs = derive(lists, record(0, 0, 0, b))
    outputs = derive(lists, record(0, 0, 0, a) + record(0, 0, 1, c))
    audit_nonce = derive("gradmill 2026-11-22 audit secret 1", broker_seed + LEASE + NONCE)
    commitment = derive("gradmill 2026-11-22 audit nonce 1", audit_nonce)

    lease = by_broker("lease", broker, worker_public, NOW, {
        1: b"\x21" * 32, 2: b"\x22" * 32, 3: inputs, 4: JOB, 5: LEASE, 6: 2,
        7: 0xFEDCBA9876543210, 8: 1767225690123, 9: "exact-f32/1", 10: commitment}, nonce=NONCE)
    work = {1: b"\x21" * 32, 2: b"\x22" * 32, 3: inputs, 4: outputs, 5: trace, 6: 3,
            7: "exact-f32/1", 8: 6000000000001, 9: 0, 10: LEASE}
    done = attestation(worker, broker_public, work)
    fast = attestation(worker, broker_public, {**work, 5: None, 6: 0, 7: "fast/1"})
    diverged = attestation(worker, broker_public, {**work, 9: [1, 1, 300, 1, 70000]})
    attested = b3sum(done)
    receipt = by_broker("receipt", broker, worker_public, NOW + 1,
                        {1: attested, 2: LEASE, 3: 123456789, 4: 987654321})
    challenge = by_broker("challenge", broker, worker_public, NOW + 1,
                          {1: attested, 2: LEASE, 3: audit_nonce, 4: 8, 5: 1, 6: 1767225700456})
    challenged = b3sum(challenge)
    blob = attest.blob_of(a)
    siblings = attest.siblings_of(blob, RUNS)
    data = b"".join(blob[1024 * first:1024 * (first + count)] for first, count in RUNS)
    assert attest.opened_root(9, RUNS, data, siblings) == b3sum(blob)
    answer = attest.sign("answer", worker, {
        3: attest.thumbprint_uri(broker_public), 6: NOW + 2,
        8: {1: attest.cose_key(worker_public)}, 265: "urn:gradmill:answer:1",
        -65545: {1: challenged, 2: LEASE, 3: b3sum(siblings + data), 4: len(siblings + data)}})
    judged = {1: attested, 2: LEASE, 3: 5, 4: "", 5: challenged, 6: b3sum(answer), 7: 8,
              8: 12000000}
    verdict = by_broker("verdict", broker, worker_public, NOW + 3, judged)
    rejected = by_broker("verdict", broker, worker_public, NOW + 3, {
        **judged, 3: 3, 4: "output 0 differs", 5: None, 6: None, 7: 0, 8: 0})
    silent = by_broker("verdict", broker, worker_public, NOW + 3, {
        **judged, 3: 7, 4: "no answer", 6: None, 7: 0, 8: 0})

    terms = on_its_own("terms", broker, NOW, {
        1: NOW + 86400, 2: "euros", 3: 20000000, 4: 1, 5: 15000, 6: 7, 7: 20, 8: 100, 9: 10, 10: 8,
        11: 20, 12: 10000})
    priced = by_broker("lease", broker, worker_public, NOW, {
        1: b"\x21" * 32, 2: b"\x22" * 32, 3: inputs, 4: JOB, 5: LEASE, 6: 2,
        7: 0xFEDCBA9876543210, 8: 1767225690123, 9: "exact-f32/1", 10: commitment,
        11: 20000000, 12: b3sum(terms)}, nonce=NONCE)
    held, free = b"\x02" + worker_public, b"\x01" + worker_public
    posting = on_its_own("posting", broker, NOW + 4, {
        1: 70000, 2: 6, 3: [[held, free, 9850000000], [held, b"\x04", 150000000]], 4: JOB, 5: LEASE,
        6: b"\x51" * 32, 7: 6000000000001, 8: 20000000, 9: "invoice 17"}, nonce=NONCE)

    assert hashlib.sha256(attest.encode(attest.cose_key(broker_public))).digest() == \
        attest.thumbprint(broker_public)
    for name, value in (
            ("root.a", b3sum(blob)), ("root.trace", trace), ("root.inputs", inputs),
            ("root.outputs", outputs), ("audit.nonce", audit_nonce),
            ("audit.commitment", commitment),
            ("audit.seed", derive("gradmill 2026-11-22 audit seed 1", audit_nonce + attested)),
            ("opening.siblings", siblings), ("token.attestation", done),
            ("token.attestation_fast", fast), ("token.attestation_diverged", diverged),
            ("token.lease", lease), ("token.receipt", receipt), ("token.challenge", challenge),
            ("token.answer", answer), ("token.verdict", verdict),
            ("token.verdict_rejected", rejected), ("token.verdict_silent", silent),
            ("token.lease_priced", priced), ("token.posting", posting), ("token.terms", terms)):
        print(name, value.hex())


if __name__ == "__main__":
    main()
