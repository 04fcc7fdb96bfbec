"""The sources compile with Ubuntu's default fortification, and with the string.h of glibc 2.43.

guard.py SOURCES BUILD COMPILER

A whole build would take minutes, so this leaves out the optimizer, and compiles each file for
one instruction level. Fortification needs the optimizer, but its warnings come from glibc's
macro __wur, which can be defined without it. Since 2.43, C23's searches return a pointer
that is as constant as their argument; const_searches/ imitates that.
"""

import json
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile

SOURCES, BUILD, GCC = sys.argv[1:]
LAUNCHER = os.environ.get("CMAKE_C_COMPILER_LAUNCHER", "").split()
FLAGS = ["-O0", "-g0", "-D__wur=__attribute__((__warn_unused_result__))", "-Wformat-security"]
FLAGS += ["-isystem", f"{SOURCES}/tests/toolchains/const_searches"]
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
assert "discards" in planted("#include <string.h>\nchar *f(const char *s) { return strchr(s, 1); }")
units = json.loads(pathlib.Path(BUILD, "compile_commands.json").read_text())
units = {unit["file"]: unit for unit in units if unit["file"].startswith(f"{SOURCES}/src/")}
assert len(units) > 500, len(units)
sys.exit("".join(complaints(words_of(unit)) for unit in units.values()) or 0)
