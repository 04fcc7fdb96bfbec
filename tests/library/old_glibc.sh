#!/bin/sh
# The archive and the wheel run on glibc 2.28, so packaging/glibc.def must name whatever the program takes from a newer
# one. An ordinary build shows a missing name, long before a release is built.
#
#   old_glibc.sh PROGRAM
set -eu
names=$(readelf --dyn-syms -W "$1" | sed -nE 's/.* UND ([^ ]*)@GLIBC_2\.(29|[3-9][0-9]).*/\1/p')
echo "$names" | grep -qx __libc_start_main || { echo "the program's imports were not read"; exit 1; }
listed=$(sed -n 's/^GM_OLD[A-Z_]*(\([a-z0-9_]*\).*/\1/p' packaging/glibc.def)
! echo "$names" | grep -vxF -e "$listed" || { echo "packaging/glibc.def lacks these"; exit 1; }
