"""Checks fraud proofs of small products, and draws tiles, as docs/internals/format-audit.md says, with others'
readers of CBOR and signatures and with fractions instead of floats. Shares no code with Gradmill.

  fraud.py proof FILE    prints the bits that element (0, 0) must have, and those that it has: of the
                         tile, or of its sum's state after a stage
  fraud.py draw          prints tests/golden/audit_draw.txt
"""
import struct
import sys
from fractions import Fraction

import cbor2

import attest
import blake3

MAGIC = b"gradmill fraud proof 1\n"
CHUNK, SIDE = 1024, 16


# ---- numbers ----

def real(bits):
    return Fraction(struct.unpack("<f", struct.pack("<I", bits))[0])


def rounded(x):
    """Bits of the binary32 nearest to a fraction of ordinary size, ties to even."""
    if x == 0:
        return 0
    sign, x, exponent = (1 << 31 if x < 0 else 0), abs(x), 0
    while x >= 1 << 24:
        x, exponent = x / 2, exponent + 1
    while x < 1 << 23:
        x, exponent = x * 2, exponent - 1
    whole, rest = x.numerator // x.denominator, x % 1
    whole += rest > Fraction(1, 2) or (rest == Fraction(1, 2) and whole % 2 == 1)
    if whole == 1 << 24:
        whole, exponent = whole // 2, exponent + 1
    return sign | (exponent + 150) << 23 | (whole - (1 << 23))


def chain(left, right, total=0):
    """The dot rule, within a segment of 1024 terms."""
    for a, b in zip(left, right):
        total = rounded(real(a) * real(b) + real(total))
    return rounded(Fraction(0) + real(total))


# ---- the order of samples ----

def philox(seed, stream, index):
    words = [index & 0xffffffff, index >> 32, stream & 0xffffffff, stream >> 32]
    keys = [seed & 0xffffffff, seed >> 32]
    for _ in range(10):
        high, low = 0xcd9e8d57 * words[2], 0xd2511f53 * words[0]
        words = [(high >> 32) ^ words[1] ^ keys[0], high & 0xffffffff,
                 (low >> 32) ^ words[3] ^ keys[1], low & 0xffffffff]
        keys = [(keys[0] + 0x9e3779b9) & 0xffffffff, (keys[1] + 0xbb67ae85) & 0xffffffff]
    return words


def feistel(seed, epoch, n, index):
    width = 1
    while 1 << 2 * width < n:
        width += 1
    keys = philox(seed, epoch, 0) + philox(seed, epoch, 1)
    mask = (1 << width) - 1
    while True:
        left, right = index >> width, index & mask
        for key in keys:
            h = right ^ key
            h = (h ^ h >> 16) * 0x85ebca6b & 0xffffffff
            h = (h ^ h >> 13) * 0xc2b2ae35 & 0xffffffff
            left, right = right, left ^ (h ^ h >> 16) & mask
        index = left << width | right
        if index < n:
            return index


def sample(piece, position):
    at = piece[8] + position
    index = at % piece[7]
    return piece[6] + (feistel(piece[11], at // piece[7], piece[7], index) if piece[10] else index)


# ---- a proof ----

def opened_bytes(size, runs, data):
    """What was opened of a blob: bytes by their place."""
    found = {}
    for first, count in runs:
        n = min((first + count) * CHUNK, size) - first * CHUNK
        for i in range(n):
            found[first * CHUNK + i] = data[i]
        data = data[n:]
    assert data == b""
    return found


def words(found, at, count):
    return list(struct.unpack("<%dI" % count, bytes(found[at + i] for i in range(4 * count))))


def check_tokens(proof):
    """(work, answer) of tokens that belong together."""
    kinds = [attest.open_token(proof[i]) for i in (3, 4, 5, 6)]
    assert [kind for kind, _ in kinds] == ["attestation", "challenge", "answer", "lease"]
    (_, said), (_, asked), (_, answered), (_, leased) = kinds
    work, challenge, answer, lease = said[-65537], asked[-65544], answered[-65545], leased[-65540]
    assert answered[8] == said[8] and asked[-65543] == leased[-65543]
    assert said[3] == attest.thumbprint_uri(asked[-65543][-2])
    assert challenge[1] == blake3.blake3(proof[3]) and answer[1] == blake3.blake3(proof[4])
    assert work[10] == challenge[2] == answer[2] == lease[5] and said[10] == leased[10]
    assert lease[10] == attest.audit_commitment(challenge[3])
    assert lease[1] == work[1] == blake3.blake3(proof[8])
    assert lease[2] == work[2] == blake3.blake3(proof[7])
    return work, answer


def opened_blobs(proof):
    """What is shown of each blob that the task names."""
    blobs = {}
    for root, size, numbers, data, siblings in proof[14]:
        runs = list(zip(numbers[::2], numbers[1::2]))
        assert attest.opened_root((size + CHUNK - 1) // CHUNK, runs, data, siblings) == root
        blobs[root] = opened_bytes(size, runs, data)
    return blobs


def check_tile(proof, task, roots):
    """Of x, which is a slice of a data set, and w, both 16 by 16."""
    (tile, siblings), = proof[12]
    assert proof[10] == [0, 0, 0, 0, 0] and proof[11] is None and proof[13] is None
    assert attest.opened_root(1, [(0, 1)], tile, siblings) == roots[0]
    blobs, (piece, w_root) = opened_blobs(proof), task[7]
    x = [words(blobs[piece[2]], 4 * SIDE * sample(piece, i), SIDE) for i in range(SIDE)]
    w = words(blobs[w_root], 0, SIDE * SIDE)
    return [chain(x[i // SIDE], w[i % SIDE::SIDE]) for i in range(SIDE * SIDE)], \
        struct.unpack("<256I", tile)


def check_stage(proof, task, answer):
    """Of x (16, 272) and w (272, 16), which are tensors: terms 256 to 271, a tile of each. The answer
    begins with its map, its version, a key and a byte string of two states; all are this tile's."""
    data, siblings = proof[13]
    states_at = 4 + 3
    last = (states_at + 2 * CHUNK - 1) // CHUNK
    assert proof[10] == [0, 0, 0, 0, 0] and proof[11] == 1 and proof[12] == []
    assert attest.opened_root((answer[4] + CHUNK - 1) // CHUNK, [(0, last + 1)], data,
                              siblings) == answer[3]
    before, after = struct.unpack_from("<256I", data, states_at), \
        struct.unpack_from("<256I", data, states_at + CHUNK)
    blobs, (x_root, w_root) = opened_blobs(proof), task[7]
    x, w = [words(blobs[root], 16 * CHUNK, SIDE * SIDE) for root in (x_root, w_root)]
    return [chain(x[i // SIDE * SIDE:][:SIDE], w[i % SIDE::SIDE], before[i])
            for i in range(SIDE * SIDE)], after


def check(path):
    file = open(path, "rb").read()
    assert file[:len(MAGIC)] == MAGIC
    proof = cbor2.loads(file[len(MAGIC):])
    assert attest.encode(proof) == file[len(MAGIC):]
    assert sorted(proof) == list(range(1, 16)) and proof[1] == 1 and proof[2] in (1, 2)
    assert proof[15] == 0
    work, answer = check_tokens(proof)
    program, task = cbor2.loads(proof[7]), cbor2.loads(proof[8])
    roots = [proof[9][i:i + 32] for i in range(0, len(proof[9]), 32)]
    records = [attest.record(0, op, 0, 1, (SIDE, SIDE), root) for op, root in enumerate(roots)]
    assert attest.trace_root(records) == work[5] and work[6] == len(records) == 2
    # The first operation is a product (30) of x and w, neither turned.
    assert program[4][0][:3] == [30, [0, 1], [0, 0, 0]]
    given, signed = (check_tile(proof, task, roots) if proof[2] == 1 else
                     check_stage(proof, task, answer))
    assert all(a != b for a, b in zip(signed, given))
    print("0x%08x 0x%08x" % (given[0], signed[0]))


# ---- a draw ----

class Words:
    def __init__(self, seed):
        self.seed, self.block, self.left = seed, 0, []

    def below(self, n):
        while True:
            if not self.left:
                made = blake3.derive("gradmill 2026-11-22 audit draw 1",
                                     self.seed + struct.pack("<Q", self.block))
                self.left, self.block = list(struct.unpack("<4Q", made)), self.block + 1
            word = self.left.pop(0)
            if word < 2 ** 64 - 2 ** 64 % n:
                return word % n


def draw(seed, iterations, samples, full):
    """Of y = relu(x . w), all 16 by 16: two groups of one chunk."""
    flops = [2 * SIDE ** 3, SIDE ** 2]
    ends = [flops[0] // 1024 + 1, flops[0] // 1024 + 1 + flops[1] // 1024 + 1]
    line, tiles = Words(seed), []
    for _ in range(samples):
        at = line.below(ends[-1])
        group = next(g for g, end in enumerate(ends) if at < end)
        tiles.append((line.below(iterations), group, 0, line.below(1), 0))
    for iteration in range(iterations if full else 0):
        tiles += [(iteration, group, 0, line.below(1), 0) for group in range(2)]
    return sorted(set(tiles))


def draws():
    for number, iterations, samples, full in ((1, 1000, 8, 0), (2, 3 << 30, 20, 0), (3, 4, 2, 1)):
        print("draw %d %d %d %d" % (number, iterations, samples, full))
        for tile in draw(bytes([number] * 32), iterations, samples, full):
            print("%d %d %d %d %d" % tile)


if sys.argv[1] == "proof":
    check(sys.argv[2])
else:
    draws()
