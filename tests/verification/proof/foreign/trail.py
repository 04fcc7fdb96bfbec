"""An independent implementation of an audit's sampling "by the trail", written from
docs/internals/format-audit.md, for programs of a few operations. It shares no code with Gradmill.

  trail.py FILE [outputs]

Given the first line of tests/golden/audit_trail.txt, it prints that file's contents, or with
"outputs" those of audit_outputs.txt.
"""
import struct
import sys
from math import prod

import blake3
import cbor2

RELU, ADD, SUB, SCALE, FILL, MATMUL, CROSS_ENTROPY, CROSS_ENTROPY_GRAD = 20, 10, 11, 14, 1, 30, 80, 81
SAMPLES = 3
Tile = tuple[int, int, int, int, int]


class Words:
    """The stream of pseudo-random words from a seed, and bounded numbers drawn from it."""

    def __init__(self, seed: bytes) -> None:
        self.seed, self.block, self.left = seed, 0, list[int]()

    def word(self) -> int:
        if not self.left:
            made = blake3.derive("gradmill 2026-11-22 audit draw 1",
                                 self.seed + struct.pack("<Q", self.block))
            self.left, self.block = list(struct.unpack("<4Q", made)), self.block + 1
        return self.left.pop(0)

    def below(self, n: int) -> int:
        while True:
            word = self.word()
            if word < 2 ** 64 - 2 ** 64 % n:
                return word % n


class Program:
    """A decoded program: its operations' shapes, costs and commit bits. Values are numbered."""

    def __init__(self, encoded: bytes) -> None:
        text = cbor2.loads(encoded)
        self.carries = {i: text[5][output][0] for output, i in text[6]}
        self.inputs = len(text[3])
        self.results = [entry[0] for entry in text[5] if entry[0] >= self.inputs]
        self.shapes = [tuple(entry[2]) for entry in text[3]]
        self.own = [entry[0] != 1 or i in self.carries for i, entry in enumerate(text[3])]
        # Each entry is (opcode, operands, first output, commit bits).
        self.ops: list[tuple[int, list[int], int, int]] = []
        self.writer: dict[int, int] = {}
        self.flops: list[int] = []
        for op, operands, attributes, dims, commit in text[4]:
            first = len(self.shapes)
            outputs = self.outputs(op, operands, attributes, dims)
            self.flops.append(self.cost(op, operands, attributes, outputs[0]))
            self.writer |= {first + j: len(self.ops) for j in range(len(outputs))}
            self.ops.append((op, operands, first, commit))
            self.shapes += outputs
            self.own += [any(self.own[v] for v in operands)] * len(outputs)

    def outputs(self, op: int, operands: list[int], attributes: list[int],
                dims: list[int]) -> list[tuple[int, ...]]:
        if op == FILL:
            return [tuple(dims)]
        a = self.shapes[operands[0]]
        if op == MATMUL:
            b = self.shapes[operands[1]]
            return [(a[attributes[0]], b[1 - attributes[1]])]
        return [(1,), (1,), a[:1], a[:1]] if op == CROSS_ENTROPY else [a]

    def cost(self, op: int, operands: list[int], attributes: list[int],
             output: tuple[int, ...]) -> int:
        if op == MATMUL:
            return 2 * prod(output) * self.shapes[operands[0]][1 - attributes[0]]
        if op in (CROSS_ENTROPY, CROSS_ENTROPY_GRAD):
            return 16 * prod(self.shapes[operands[0]])
        return prod(output)

    def committed(self, value: int) -> bool:
        _, _, first, commit = self.ops[self.writer[value]]
        return commit >> value - first & 1 == 1

    def outputs_of(self, op: int) -> list[int]:
        return [v for v, writer in self.writer.items() if writer == op]

    def groups(self) -> list[tuple[int, int]]:
        """Returns (operation, sampling weight) for each operation with a committed output."""
        taken, found = set[int](), list[tuple[int, int]]()
        for n, (_, _, _, commit) in enumerate(self.ops):
            if commit == 0:
                continue
            group = self.back(n) - taken
            taken |= group
            found.append((n, sum(self.flops[i] for i in group) // 1024 + 1))
        return found

    def back(self, op: int) -> set[int]:
        """Returns the operation, and those without committed outputs that it is computed from."""
        before = {self.writer[v] for v in self.ops[op][1] if v >= self.inputs}
        return {op}.union(*(self.back(n) for n in before if self.ops[n][3] == 0))

    def leaves(self, op: int) -> set[int]:
        """Committed values from which the operation's outputs are computed."""
        return {v for n in self.back(op) for v in self.ops[n][1]
                if v >= self.inputs and self.committed(v)}

    def trail(self, iteration: int, op: int, wide: bool = False) -> set[tuple[int, int]]:
        found, ahead = set[tuple[int, int]](), [(iteration, op)]
        reached = set(ahead)
        while ahead:
            at, n = ahead.pop()
            number, operands, _, _ = self.ops[n]
            found |= {(at, v) for v in self.outputs_of(n) if self.committed(v)}
            if number in (ADD, SUB) and not wide:
                operands = [min(operands, key=lambda v: (not self.own[v], v))]
            for v in operands:
                when = at
                while v < self.inputs and v in self.carries and when > 0:
                    v, when = self.carries[v], when - 1
                if v < self.inputs or (when, self.writer[v]) in reached:
                    continue
                if self.is_of_logits(v) and not wide:
                    continue
                reached.add((when, self.writer[v]))
                ahead.append((when, self.writer[v]))
        return found

    def is_of_logits(self, value: int) -> bool:
        number, _, first, _ = self.ops[self.writer[value]]
        return number == CROSS_ENTROPY and value >= first + 2

    def chunks(self, value: int) -> int:
        shape = self.shapes[value]
        if len(shape) == 1:
            return (shape[0] + 255) // 256
        return (shape[0] + 15) // 16 * ((shape[1] + 15) // 16)

    def strips(self, value: int, chunk: int) -> int:
        shape = self.shapes[value]
        return (min(shape[0] - 256 * chunk, 256) + 15) // 16 if len(shape) == 1 else 1

    def rows(self, value: int, chunk: int) -> tuple[int, int]:
        """First row and number of rows of a chunk of a matrix."""
        rows, columns = self.shapes[value]
        first = chunk // ((columns + 15) // 16) * 16
        return first, min(16, rows - first)


def place(word: int, counts: list[int]) -> list[int]:
    at, length, parts = word, 2 ** 64, list[int]()
    for n in counts:
        size = (length - 1) // n + 1 if n > 1 else length
        parts.append(at // size)
        at, length = at % size, size
    return parts


def draw(program: Program, seed: bytes, iterations: int, outputs: bool) -> list[Tile]:
    line, tiles, groups = Words(seed), list[Tile](), program.groups()

    def tile(iteration: int, value: int, chunk: int, strip: int) -> Tile:
        op = program.writer[value]
        return iteration, op, value - program.ops[op][2], chunk, strip

    for _ in range(SAMPLES):
        at = line.below(sum(weight for _, weight in groups))
        op = next(n for i, (n, _) in enumerate(groups) if at < sum(w for _, w in groups[:i + 1]))
        iteration = line.below(iterations)
        values = [v for v in program.outputs_of(op) if program.committed(v)]
        at = line.below(sum(program.chunks(v) for v in values))
        while at >= program.chunks(values[0]):
            at -= program.chunks(values.pop(0))
        strips = program.strips(values[0], at)
        tiles.append(tile(iteration, values[0], at, line.below(strips) if strips > 1 else 0))

    def follow(trail: set[tuple[int, int]]) -> None:
        drawn, word = {t[:3] for t in tiles}, line.word()
        for iteration, value in trail:
            if tile(iteration, value, 0, 0)[:3] in drawn:
                continue
            chunk, = place(word, [program.chunks(value)])
            tiles.append(tile(iteration, value, *place(word, [program.chunks(value),
                                                              program.strips(value, chunk)])))

    follow(program.trail(*tiles[0][:2]))

    for iteration, op, output, chunk, _ in sorted(set(tiles)):
        value = program.ops[op][2] + output
        given = [v for v in sorted(program.leaves(op)) if program.is_of_logits(v) and
                 program.shapes[v] == program.shapes[value][:1]]
        if given:
            statistic = given[line.below(len(given))]
            first, count = program.rows(value, chunk)
            number = first + line.below(count)
            tiles.append(tile(iteration, statistic, number // 256, 256 + number % 256))
            break

    if outputs:  # The program is so small that the whole trail is taken, wherever it starts.
        chunks = [(v, chunk) for v in program.results for chunk in range(program.chunks(v))]
        wide = set[tuple[int, int]]()
        for _ in range(max(SAMPLES, 8)):
            value, chunk = chunks[line.below(len(chunks))]
            strips = program.strips(value, chunk)
            tiles.append(tile(iterations - 1, value, chunk,
                              line.below(strips) if strips > 1 else 0))
            wide |= program.trail(iterations - 1, program.writer[value], wide=True)
        follow(wide)
    return sorted(set(tiles))


def main() -> None:
    with open(sys.argv[1], encoding="ascii") as program_file:
        encoded = program_file.readline().strip()
    program = Program(bytes.fromhex(encoded))
    print(encoded)
    for number in range(1, 13):
        print("draw", number, 3, SAMPLES)
        for tile in draw(program, bytes([number] * 32), 3, sys.argv[2:] == ["outputs"]):
            print(*tile)


main()
