"""A verb that is killed at any file operation can be repeated, and then leaves what an undisturbed
one leaves: killed.py GRADMILL LIBRARY
"""

import os
import pathlib
import random
import re
import signal
import sys
import unittest

from verbs import COMMANDS, READY, Verbs, files, must, run, said, write

KILLER = {"LD_PRELOAD": os.path.abspath(sys.argv.pop(1))}
SEED = int(os.environ.get("GM_SEED") or random.randrange(1 << 32))
KILLS = 20
CASES = os.environ.get("GM_CASES", ",".join(COMMANDS)).split(",")  # to repeat a failure
UNRELATED = ("notes.txt", "state/notes.txt", "model.safetensors.backup", ".hidden", "new/old")
EARLIER = {"train anew": "adapter", "merge anew": "merged", "fetch anew": "adapter"}
# A repeated command may find that the first has finished, or that it must be told to go on.
FINISHED = r"exists already|has (another|a) model already"
CONTINUED = {"train": "--resume", "generate": "--resume"}
# These differ between any two runs, or stay for a worker's or a broker's next start.
VARYING = r"runs/events|receipts/|blobs/|state\.db-|private/|^(traffic|last-use|tally\.json)$"


class Killed(Verbs):
    def prepare(self, case):
        self.out_make(EARLIER.get(case))
        for name in UNRELATED:
            write(f"out/{name}", name)

    def outcome(self):
        """Returns the names, with the contents of weights and of unrelated files."""
        return {
            name: content if name in UNRELATED or name.endswith(".safetensors") else None
            for name, content in files().items()
            if not re.search(VARYING, name) or re.search(r"draft|\.new|\.part", name)
        }

    def repeat(self, case):
        code = run(COMMANDS[case])
        if code != 0 and case in CONTINUED and "--resume" in said():
            code = run(f"{COMMANDS[case]} {CONTINUED[case]}")
        if code != 0 and case == "submit" and "fetch" in said():
            code = run("fetch out --out out")
        if code != 0:
            self.assertRegex(said(), FINISHED)

    def test_each_verb_recovers(self):
        print(f"GM_SEED={SEED}")
        draw = random.Random(SEED)
        must("merge adapter --out merged")
        for case in CASES:
            command = COMMANDS[case]
            self.prepare(case)
            self.assertEqual(run(command, KILL_COUNT="count", **KILLER), 0, said())
            whole, count = self.outcome(), int(pathlib.Path("count").read_text())
            self.assertLessEqual({name: name.encode() for name in UNRELATED}.items(), whole.items())
            killed = 0
            for at in draw.sample(range(1, count + 1), min(KILLS, count)):
                with self.subTest(case=case, at=at):
                    self.prepare(case)
                    killed += run(command, KILL_AT=str(at), **KILLER) == -signal.SIGKILL
                    self.repeat(case)
                    self.assertEqual(self.outcome(), whole)
            # A server's count varies with the moment at which it is stopped.
            self.assertGreaterEqual(killed, 1 if case in READY else min(KILLS, count) // 2, case)

    def test_ctrl_c_leaves_nothing_behind(self):
        """The result is whole or missing, and a download is kept for the next attempt."""
        stopped = set()
        for case in ("train", "merge", "fetch", "eval", "generate", "grad"):
            self.prepare(case)
            self.assertEqual(run(COMMANDS[case], KILL_COUNT="count", **KILLER), 0, said())
            count = int(pathlib.Path("count").read_text())
            for at in range(1, count + 1, 1 + count // KILLS):
                self.prepare(case)
                code = run(COMMANDS[case], KILL_AT=str(at), KILL_GENTLY="yes", **KILLER)
                self.assertIn(code, (0, 9), f"{case} at {at}: {said()}")
                left = [name for name in files() if re.search(r"draft|staging/new", name)]
                self.assertEqual(left, [], f"{case} at {at}")
                stopped |= {case} if code == 9 else set()
        self.assertLessEqual({"train", "merge", "fetch"}, stopped)


if __name__ == "__main__":
    unittest.main()
