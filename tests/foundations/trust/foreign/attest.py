"""Reads what docs/internals/format-attest.md describes, with cbor2 and cryptography: tokens, records, tensor
blobs, openings. Written from that page alone; shares no code with Gradmill."""
import base64
import hashlib
import struct

import cbor2
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

import blake3

KINDS = {"application/eat+cwt": "attestation", "application/gradmill-lease+cwt": "lease",
         "application/gradmill-receipt+cwt": "receipt", "application/gradmill-verdict+cwt": "verdict",
         "application/gradmill-challenge+cwt": "challenge", "application/gradmill-answer+cwt": "answer",
         "application/gradmill-posting+cwt": "posting", "application/gradmill-terms+cwt": "terms"}
BODY = {"attestation": -65537, "lease": -65540, "receipt": -65541, "verdict": -65542,
        "challenge": -65544, "answer": -65545, "posting": -65547, "terms": -65548}
BODY_KEYS = {"attestation": 10, "lease": 10, "receipt": 4, "verdict": 8, "challenge": 6, "answer": 4,
             "posting": 9, "terms": 12}
ABOUT_NOBODY = ("posting", "terms")
BY_WORKER = ("attestation", "answer")
URI = "urn:ietf:params:oauth:ckt:sha-256:"
TILE, SIDE = 1024, 16


def encode(value):
    """Deterministic CBOR. Our maps' keys sort the same way by length first as bytewise."""
    return cbor2.dumps(value, canonical=True)


def cose_key(x):
    return {1: 1, -1: 6, -2: x}


def thumbprint(x):
    return hashlib.sha256(encode(cose_key(x))).digest()


def thumbprint_uri(x):
    return URI + base64.urlsafe_b64encode(thumbprint(x)).decode().rstrip("=")


def public_bytes(secret):
    return secret.public_key().public_bytes(Encoding.Raw, PublicFormat.Raw)


def secret_of(seed):
    return Ed25519PrivateKey.from_private_bytes(seed)


def signer_of(kind, claims):
    return claims[8][1] if kind in BY_WORKER else claims[-65543]


def claims_of(kind):
    """The keys of exactly the claims that a token of this kind has."""
    keys = {6, 265, BODY[kind]} | ({3, 8} if kind in BY_WORKER else {2, -65543})
    keys -= {2} if kind in ABOUT_NOBODY else set()
    keys |= {10} if kind in ("attestation", "lease", "posting") else set()
    return keys | ({270, 271, -65538, -65539} if kind == "attestation" else set())


def sign(kind, secret, claims):
    typ = next(t for t, k in KINDS.items() if k == kind)
    protected = encode({1: -19, 4: thumbprint(public_bytes(secret)), 16: typ})
    payload = encode(claims)
    signature = secret.sign(encode(["Signature1", protected, b"", payload]))
    return encode(cbor2.CBORTag(61, cbor2.CBORTag(18, [protected, {}, payload, signature])))


def open_token(token):
    """(kind, claims) of a token that is strictly encoded and signed by the key it names."""
    assert len(token) <= 4096 and token[:4] == bytes.fromhex("d83dd284")
    protected, unprotected, payload, signature = cbor2.loads(token[3:])
    header, claims = cbor2.loads(protected), cbor2.loads(payload)
    kind = KINDS[header[16]]
    assert unprotected == {} and set(header) == {1, 4, 16} and header[1] == -19
    assert set(claims) == claims_of(kind)
    body = claims[BODY[kind]]
    later = {7} if kind == "challenge" and body.get(7) in (2, 3, 5, 6, 7) else set()
    later |= {11, 12} if kind == "lease" and body.get(11) else set()
    assert set(body) == set(range(1, BODY_KEYS[kind] + 1)) | later
    assert claims[265] == "urn:gradmill:%s:1" % kind
    key = signer_of(kind, claims)
    assert key == cose_key(key[-2]) and header[4] == thumbprint(key[-2])
    Ed25519PublicKey.from_public_bytes(key[-2]).verify(
        signature, encode(["Signature1", protected, b"", payload]))
    assert encode(header) == protected and encode(claims) == payload
    assert token == encode(cbor2.CBORTag(61, cbor2.CBORTag(
        18, [protected, unprotected, payload, signature])))
    return kind, claims


def blob_of(array):
    """The blob of a numpy-like array: (dims, element bytes, row-major bytes)."""
    dims, element_bytes, data = array
    columns = dims[-1] if dims else 1
    if 0 in dims:
        return b""
    if element_bytes != 4 or len(dims) < 2 or columns < SIDE:
        return data + bytes(-len(data) % TILE)
    rows, row_bytes, blob = len(data) // 4 // columns, 4 * columns, []
    for top in range(0, rows, SIDE):
        for left in range(0, row_bytes, 4 * SIDE):
            for row in range(top, top + SIDE):
                line = data[row * row_bytes:(row + 1) * row_bytes] if row < rows else b""
                blob.append(line[left:left + 4 * SIDE].ljust(4 * SIDE, b"\0"))
    return b"".join(blob)


def record(iteration, op, output, dtype, dims, root):
    return struct.pack("<QQQII8Q", iteration, op, output, dtype, len(dims),
                       *(list(dims) + [0] * (8 - len(dims)))) + root


def trace_root(records):
    order = [struct.unpack("<QQQ", r[:24]) for r in records]
    assert all(len(r) == 128 for r in records) and order == sorted(set(order))
    return blake3.derive("gradmill 2026-11-22 trace root 1", b"".join(records))


def list_root(records):
    for i, r in enumerate(records):
        assert struct.unpack("<QQQ", r[:24]) == (0, 0, i)
    return blake3.derive("gradmill 2026-11-22 tensor list root 1", b"".join(records))


def audit_commitment(nonce):
    return blake3.derive("gradmill 2026-11-22 audit nonce 1", nonce)


def audit_seed(nonce, attestation):
    return blake3.derive("gradmill 2026-11-22 audit seed 1", nonce + attestation)


def opened_root(chunk_count, runs, data, siblings):
    """The name of the blob in which these chunks stand at these places."""
    opened = {first + i for first, count in runs for i in range(count)}
    data = iter([data[i:i + TILE] for i in range(0, len(data), TILE)])
    siblings = iter([siblings[i:i + 32] for i in range(0, len(siblings), 32)])

    def value(first, count, root):
        if not any(first <= chunk < first + count for chunk in opened):
            return next(siblings)
        if count == 1:
            return blake3.chunk_value(next(data), first, root)
        left = blake3.left_size(count)
        return blake3.parent_value(value(first, left, False),
                                   value(first + left, count - left, False), root)

    found = value(0, chunk_count, True)
    assert next(data, None) is None and next(siblings, None) is None
    return found


def siblings_of(blob, runs):
    """What proves the runs: the values of the largest subtrees without an opened chunk."""
    values = [blake3.chunk_value(blob[i:i + TILE], i // TILE) for i in range(0, len(blob), TILE)]
    opened = {first + i for first, count in runs for i in range(count)}

    def proof(first, count):
        if not any(first <= chunk < first + count for chunk in opened):
            return blake3.tree_value(values[first:first + count])
        if count == 1:
            return b""
        left = blake3.left_size(count)
        return proof(first, left) + proof(first + left, count - left)

    return proof(0, len(values))
