"""Runs scripts/gpu-proof on six of NVIDIA's architectures at Modal, side by side.

    pip install modal && modal setup
    python examples/proof/modal_proof.py [CARD...]

It uploads the clone's last commit, builds it once without a GPU, and saves a folder for each card.
Modal's client accepts this file, but it has never run there: Modal's sandbox, its names and prices
of cards, and the real times could not be tried. The stated cost assumes that Modal preempts and
repeats no call.
"""

import io
import subprocess
import sys
import tempfile
import time
import zipfile
from pathlib import Path
from typing import Any

import modal

CARDS = {"T4": 75, "A100": 80, "L4": 89, "H100!": 90, "B200": 100, "RTX-PRO-6000": 120}
PROOF_MINUTES, BUILD_MINUTES, SPARE_MINUTES, QUEUE_MINUTES = 35, 60, 3, 60
CORES, MEMORY_MIB = 4, 32768
# In USD an hour: the dearest card in January 2027, and a bound for the cores and the memory.
CARD_USD, HOST_USD = 6.25, 0.75


def cost_usd(card_count: int) -> float:
    cards = card_count * (PROOF_MINUTES + SPARE_MINUTES) * (CARD_USD + HOST_USD)
    return (cards + BUILD_MINUTES * HOST_USD) / 60


def prove(tree: str, minutes: float) -> bytes:
    """Runs on the rented machine, and returns a zip of whatever the proof has written."""
    with tempfile.TemporaryDirectory() as folder:
        proof = [f"{tree}/scripts/gpu-proof", f"{tree}/build/src/cli/gradmill", folder]
        subprocess.run(["timeout", "-k", "20", f"{minutes}m", sys.executable, *proof], check=False)
        packed = io.BytesIO()
        with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
            for file in Path(folder).iterdir():
                archive.write(file, file.name)
        return packed.getvalue()


def image_make(clone: str, cards: list[str]) -> modal.Image:
    """GM_GPUS makes the build fetch nvcc, and compile for these cards and a driver of 580."""
    gpus = ",".join(str(CARDS[card]) for card in cards)
    return (
        modal.Image.micromamba()  # With it, the build fetches GCC and CMake.
        .apt_install("git")
        .pip_install("torch==2.16.0", "transformers==5.27.1", "peft==0.22.0", "bitsandbytes==0.51.0")
        .add_local_dir(clone, "/gradmill", copy=True)
        .run_commands(
            f"GM_GPUS='{gpus} 580' timeout {BUILD_MINUTES}m /gradmill/run build",
            f"GM_GPUS='{gpus} 580' /gradmill/scripts/cuda-here --needed",  # No nvcc, no cards.
        )
    )


def results_save(calls: dict[str, Any], out: Path) -> None:
    """Saves each result as it comes, so that a card that is not available holds up no other."""
    deadline = time.monotonic() + 60 * (QUEUE_MINUTES + PROOF_MINUTES + SPARE_MINUTES)
    while calls and time.monotonic() < deadline:
        for card, call in list(calls.items()):
            try:
                zipfile.ZipFile(io.BytesIO(call.get(timeout=5))).extractall(out / card.rstrip("!"))
            except TimeoutError:
                continue
            except Exception as error:  # noqa: BLE001 - One card must not cost the others' results.
                print(f"{card} has given no result: {error!r}")
            del calls[card]
    for card in calls:
        print(f"{card} was not available.")


def main(cards: list[str]) -> None:
    if not set(cards) <= set(CARDS):
        sys.exit(f"The cards are: {' '.join(CARDS)}")
    print(f"This costs at most {cost_usd(len(cards)):.2f} USD, for {', '.join(cards)}.", flush=True)
    if input("Go on? [y/N] ").strip().lower() not in ("y", "yes"):
        return
    with tempfile.TemporaryDirectory() as clone:
        # A fresh clone has none of the keys and data that may lie in this one.
        root = Path(__file__).resolve().parents[2]
        subprocess.run(["git", "clone", "-q", "--depth=1", root.as_uri(), clone], check=True)
        app = modal.App("gradmill-proof")
        remote = app.function(
            image=image_make(clone, cards),
            serialized=True,
            cpu=(CORES, CORES),
            memory=(MEMORY_MIB, MEMORY_MIB),
            timeout=60 * (PROOF_MINUTES + SPARE_MINUTES),
        )(prove)
        with modal.enable_output(), app.run():
            out = Path(tempfile.mkdtemp(prefix="gpu-proof-", dir="."))
            calls = {c: remote.with_options(gpu=c).spawn("/gradmill", PROOF_MINUTES) for c in cards}
            results_save(calls, out)
    print(f"For the README's table, run: scripts/gpu-proof --table {out.name}/*")


if __name__ == "__main__":
    main(list(dict.fromkeys(sys.argv[1:] or CARDS)))
