#!/bin/sh
# Our tensor-core arithmetic against steps recorded on real GPUs, such as those that Khattak and Mikaitis
# publish (north-numerical-computing/MATLAB-tensor-core). recorded.c has the format; the file may be
# compressed by xz.
#
#   GM_RECORDED_STEPS=FILE recorded.sh PROGRAM
set -eu
[ -n "${GM_RECORDED_STEPS:-}" ] || { echo "GM_RECORDED_STEPS names no file of recorded steps"; exit 77; }
xz -dcf "$GM_RECORDED_STEPS" | "$1"
