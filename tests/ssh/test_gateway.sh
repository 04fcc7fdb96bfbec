#!/bin/sh
# An SSH gateway selects the container by user name, so two users at one address must count as two
# hosts, each with its own worker key.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 1000000 1 0 2

host_make gate 'PermitRootLogin prohibit-password'
host_own gate
cp -R gate second
printf 'first:*:0:0::%s:/bin/sh\nsecond:*:0:0::%s:/bin/sh\n' "$dir/gate" "$dir/second" >>gate.passwd
cat >enter <<END
#!/bin/sh
ns=/proc/\$(cat $dir/container)/ns
exec nsenter --pid=\$ns/pid_for_children --mount=\$ns/mnt sh -c "\$SSH_ORIGINAL_COMMAND"
END
printf 'Match User second\n  ForceCommand sh %s/enter\n' "$dir" >>gate.config
host_setup="{ unshare --pid --fork --mount-proc sh -c ': >$dir/ready; while sleep 1; do :; done' & echo \$! >$dir/container; }"
host_boot gate
until_true test -e ready

start said train job.json --ssh first@gate --ssh second@gate --out model --json
until_true is_saying '"step":[1-9]'
finish TERM said
grep -q 'shares a machine with first@gate' said.log || fail "twins on one machine are not reported"
rm said.log
has_data gate || fail "the first container has no data"
has_data second || fail "the second container has no data"

# `cancel` logs in to each container separately, and must still find the job's folder there.
ends 0 'cancelled the run' cancel model
if has_data gate || has_data second; then fail "a container has kept the job's data"; fi
