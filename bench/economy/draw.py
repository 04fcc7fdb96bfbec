"""Turns the output of bench_economy into two charts and a table.

    draw.py FILE FOLDER < lines

It writes economy-price.svg and economy-profit.svg to FOLDER, and appends the table to FILE.
"""

import sys
from collections import defaultdict
from pathlib import Path
from statistics import mean

WIDTH, LEFT, RIGHT, TOP = 900, 150, 30, 50
BLUE, ORANGE, GREY, DARK = "#1f5fa8", "#b8500f", "#c9ced6", "#333a45"
SAYS = {
    "honest": "works as promised",
    "greedy-tenth": "leaves out a tenth of each task",
    "greedy-rarely": "invents one result in a hundred",
    "greedy-all": "invents all results",
    "trust-bought": "works well for two months, then invents all, under ever new keys",
    "sybil": "shows one device under twenty keys",
    "wash": "buys from itself as much as it sells, at no cost",
    "wash-bonded": "the same, with fifty times the stake",
    "pusher": "buys work that nobody needs, to raise the price",
}


def text(x: float, y: float, words: str, anchor: str = "start", colour: str = DARK) -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" fill="{colour}">{words}</text>'


def drawing(height: int, title: str, parts: list[str]) -> str:
    size = f'width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}"'
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" {size}>',
            f"<title>{title}</title>",
            '<rect width="100%" height="100%" fill="#ffffff"/>',
            '<g font-family="DejaVu Sans, Verdana, sans-serif" font-size="12">',
            f'<text x="{LEFT}" y="28" font-size="16" fill="{DARK}">{title}</text>',
            *parts,
            "</g>\n</svg>\n",
        ]
    )


def curve(days: list[list[float]], column: int, top: int, high: float, colour: str) -> str:
    step = (WIDTH - LEFT - RIGHT) / (len(days) - 1)
    points = " ".join(
        f"{LEFT + i * step:.1f},{top + 160 * (1 - min(day[column] / high, 1)):.1f}"
        for i, day in enumerate(days)
    )
    return f'<polyline points="{points}" fill="none" stroke="{colour}" stroke-width="1.5"/>'


def price_drawing(days: list[list[float]]) -> str:
    highest = max(day[1] for day in days)
    parts = []
    for top, high, label in ((TOP, highest, "price"), (TOP + 200, 1.0, "of capacity")):
        for part in (0, 0.5, 1):
            y = top + 160 * (1 - part)
            parts.append(f'<path d="M{LEFT} {y}H{WIDTH - RIGHT}" stroke="{GREY}"/>')
            parts.append(text(LEFT - 8, y + 4, f"{high * part:.3g}", "end"))
        parts.append(text(8, top + 84, label))
    parts.append(curve(days, 1, TOP, highest, BLUE))
    parts.append(curve(days, 2, TOP + 200, 1, BLUE))
    parts.append(curve(days, 3, TOP + 200, 1, ORANGE))
    parts.append(text(WIDTH - RIGHT - 90, TOP + 194, "idle", "end", BLUE))
    parts.append(text(WIDTH - RIGHT, TOP + 194, "work waiting", "end", ORANGE))
    parts.append(text(WIDTH / 2, TOP + 384, "days; demand grows by 60 % in the middle", "middle"))
    return drawing(TOP + 400, "A year's price, idle capacity and waiting work", parts)


def profit_drawing(shares: dict[str, float]) -> str:
    """Draws each strategy's yearly profit as a bar, relative to an honest provider's profit."""
    middle, width = (LEFT + WIDTH - RIGHT) / 2, (WIDTH - RIGHT - LEFT) / 2 - 60
    parts = [f'<path d="M{middle} {TOP}V{TOP + 30 * len(shares)}" stroke="{DARK}"/>']
    for i, (name, share) in enumerate(shares.items()):
        y, length = TOP + 30 * i + 5, width * max(-1, min(1, share))
        colour = BLUE if name == "honest" else ORANGE
        place = f'x="{middle + min(length, 0):.1f}" y="{y}" width="{abs(length):.1f}"'
        parts.append(f'<rect {place} height="20" fill="{colour}"/>')
        parts.append(text(LEFT - 8, y + 14, name, "end"))
        side, gap = ("start", 6) if share >= 0 else ("end", -6)
        parts.append(text(middle + length + gap, y + 14, f"{100 * share:.0f} %", side))
    return drawing(TOP + 30 * len(shares) + 20, "Profit of a year, of what honest work brings", parts)


def main() -> None:
    profits: dict[str, dict[int, float]] = defaultdict(dict)
    days = []
    for line in sys.stdin:
        word, *rest = line.split()
        if word == "profit":
            profits[rest[1]][int(rest[0])] = float(rest[2])
        else:
            days.append([float(number) for number in rest])
    folder = Path(sys.argv[2])
    honest = profits["honest"]
    parts = {name: [of[seed] / honest[seed] for seed in honest] for name, of in profits.items()}
    (folder / "economy-price.svg").write_text(price_drawing(days))
    (folder / "economy-profit.svg").write_text(
        profit_drawing({name: mean(of) for name, of in parts.items()})
    )
    with open(sys.argv[1], "a") as table:
        for name, of in parts.items():
            row = (SAYS[name], *(f"{100 * part:.2f} %" for part in (mean(of), max(of))))
            print("| " + " | ".join(row) + " |", file=table)


main()
