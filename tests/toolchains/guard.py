"""The oldest gcc that we support accepts the sources, with Ubuntu's default fortification.

guard.py SOURCES BUILD

A whole build would take minutes, so this leaves out the optimizer, and compiles each file for
one instruction level. Fortification needs the optimizer, but its warnings come from glibc's
macro __wur, which can be defined without it.
"""

import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tempfile

SOURCES, BUILD = sys.argv[1:]
# Debian 13 has no gcc 11.
GCC = shutil.which("gcc-11") or shutil.which("gcc-12") or sys.exit("gcc-11 is not installed")
LAUNCHER = os.environ.get("CMAKE_C_COMPILER_LAUNCHER", "").split()
FLAGS = ["-O0", "-g0", "-D__wur=__attribute__((__warn_unused_result__))", "-Wformat-security"]
FALSE_ALARMS = ["-Wno-format-truncation", "-Wno-stringop-overflow", "-Wno-stringop-overread"]


def complaints(words):
    output = ["-MD", "-MF", "guard.d", "-o", "guard.o"]
    done = subprocess.run(
        [*LAUNCHER, GCC, *words, *FLAGS, "-Werror", *FALSE_ALARMS, *output],
        cwd=BUILD, capture_output=True, text=True, check=False,
    )
    return (done.stderr or "no message") if done.returncode else ""


def planted(text):
    with tempfile.NamedTemporaryFile("w", suffix=".c") as file:
        print(text, file=file, flush=True)
        return complaints(["-c", file.name])


def words_of(unit):
    words = shlex.split(unit["command"])[1:]
    at = words.index("-o")
    return words[:at] + words[at + 2 :]


assert "unused-result" in planted("#include <unistd.h>\nvoid f(void) { (void)ftruncate(0, 0); }")
assert GCC.endswith("12") or "shufflevector" in planted(
    "typedef int v __attribute__((vector_size(8)));"
    "v f(v a) { return __builtin_shufflevector(a, a, 1, 0); }"
)
units = json.loads(pathlib.Path(BUILD, "compile_commands.json").read_text())
units = {unit["file"]: unit for unit in units if unit["file"].startswith(f"{SOURCES}/src/")}
assert len(units) > 500, len(units)
sys.exit("".join(complaints(words_of(unit)) for unit in units.values()) or 0)
