"""BLAKE3 in plain Python, for checking: from the paper, sharing nothing with Gradmill. Slow."""
import struct

IV = (0x6A09E667, 0xBB67AE85, 0x3C6EF372, 0xA54FF53A, 0x510E527F, 0x9B05688C, 0x1F83D9AB, 0x5BE0CD19)
ORDER = (2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8)
MIXES = ((0, 4, 8, 12), (1, 5, 9, 13), (2, 6, 10, 14), (3, 7, 11, 15),
         (0, 5, 10, 15), (1, 6, 11, 12), (2, 7, 8, 13), (3, 4, 9, 14))
CHUNK_START, CHUNK_END, PARENT, ROOT, KEYED, CONTEXT, MATERIAL = 1, 2, 4, 8, 16, 32, 64
CHUNK = 1024


def compress(cv, block, counter, size, flags):
    """One block of up to 64 bytes into eight words."""
    m = struct.unpack("<16I", block.ljust(64, b"\0"))
    v = list(cv) + list(IV[:4]) + [counter & 0xFFFFFFFF, counter >> 32, size, flags]
    for _ in range(7):
        for i, (a, b, c, d) in enumerate(MIXES):
            for word, first, second in ((m[2 * i], 16, 12), (m[2 * i + 1], 8, 7)):
                v[a] = (v[a] + v[b] + word) & 0xFFFFFFFF
                v[d] ^= v[a]
                v[d] = (v[d] >> first | v[d] << (32 - first)) & 0xFFFFFFFF
                v[c] = (v[c] + v[d]) & 0xFFFFFFFF
                v[b] ^= v[c]
                v[b] = (v[b] >> second | v[b] << (32 - second)) & 0xFFFFFFFF
        m = [m[k] for k in ORDER]
    return tuple(v[i] ^ v[i + 8] for i in range(8))


def pack(cv):
    return struct.pack("<8I", *cv)


def chunk_value(data, number, root=False, key=IV, flags=0):
    """The chaining value of chunk `number`, at most 1024 bytes."""
    cv = key
    blocks = [data[i:i + 64] for i in range(0, len(data), 64)] or [b""]
    for i, block in enumerate(blocks):
        here = flags | (CHUNK_START if i == 0 else 0)
        if i == len(blocks) - 1:
            here |= CHUNK_END | (ROOT if root else 0)
        cv = compress(cv, block, number, len(block), here)
    return pack(cv)


def parent_value(left, right, root=False, key=IV, flags=0):
    return pack(compress(key, left + right, 0, 64, flags | PARENT | (ROOT if root else 0)))


def left_size(count):
    """Of a subtree over `count` chunks, two or more, the left child holds this many."""
    return 1 << (count - 1).bit_length() - 1


def tree_value(values, root=False, key=IV, flags=0):
    """The value over the chaining values of chunks, side by side."""
    if len(values) == 1:
        return values[0]
    left = left_size(len(values))
    return parent_value(tree_value(values[:left], False, key, flags),
                        tree_value(values[left:], False, key, flags), root, key, flags)


def blake3(data, key=IV, flags=0):
    chunks = [data[i:i + CHUNK] for i in range(0, len(data), CHUNK)] or [b""]
    if len(chunks) == 1:
        return chunk_value(data, 0, True, key, flags)
    values = [chunk_value(chunk, i, False, key, flags) for i, chunk in enumerate(chunks)]
    return tree_value(values, True, key, flags)


def keyed(key, data):
    return blake3(data, struct.unpack("<8I", key), KEYED)


def derive(context, data):
    return blake3(data, struct.unpack("<8I", blake3(context.encode(), flags=CONTEXT)), MATERIAL)
