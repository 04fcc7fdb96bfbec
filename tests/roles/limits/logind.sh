#!/bin/sh
# logind.sh PROBE: tests whose reports of idle time a worker believes, depending on the sessions in
# a mock of logind.
. tests/roles/limits/probe.sh
service=900 owner=1000 guest=1001

# Writes 64-bit numbers into a file of /dev/shm that belongs to a user.
post() { # UID NAME NUMBER...
    file=/dev/shm/$2 user=$1
    shift 2
    /usr/bin/python3 -c 'import array, sys; sys.stdout.buffer.write(array.array("Q", map(int, sys.argv[1:])))' "$@" >"$file"
    chown "$user" "$file" && chmod 644 "$file"
}

# Posts a report that the user has been idle for SECONDS, and then tests the condition.
after_report() { # UID SECONDS CONDITION...
    post "$1" "gradmill-idle-$1" 1 "$(date +%s)" "$2"
    shift 2
    "$@"
}

after_detector() { post 901 idle_detect_shmem "$(date +%s)" 1 && "$@"; }

both_report() { after_report $guest 50 true && after_report $owner 600 quiet -ge 50 && quiet -lt 600; }

hint_set() { # BOOLEAN UNIX_S
    for property in "IdleHint boolean:$1" "IdleSinceHint uint64:${2}000000"; do
        dbus-send --system --print-reply --dest=org.freedesktop.login1 /org/freedesktop/login1 \
            org.freedesktop.DBus.Properties.Set string:org.freedesktop.login1.Manager \
            "string:${property% *}" "variant:${property#* }" >/dev/null || fail "the hint was not set"
    done
}

logind_start
probe_start $service --allow-sleep

say "A login screen has been idle since the worker first saw it. A login over SSH has no screen."
logind_session c1 120 greeter active
logind_session s1 $guest ssh active
must quiet -lt 1
must quiet -ge 600 600

say "A desktop that says nothing is in use, unless logind's hint says otherwise."
logind_session c1 120 greeter online
logind_session s2 $owner wayland active
must says "idle 0" no
logind_session s2 $owner wayland locked
must quiet -lt 600
must quiet -ge 600 600
finish TERM logind
logind_start
logind_session s1 $guest ssh active
logind_session s2 $owner wayland active
until_true says "idle 0" no
hint_set true $(($(date +%s) - 900))
must quiet -ge 900
must quiet -lt 9000
hint_set false 0
must says "idle 0" no

say "Only the owner's own report speaks for the owner's session."
must after_report $guest 600 says "idle 0" no
must after_report $service 600 says "idle 0" no
rm /dev/shm/gradmill-idle-$service
post $guest idle_detect_shmem "$(date +%s)" 1
must says "idle 0" no
rm /dev/shm/idle_detect_shmem
until_true after_report $owner 600 quiet -ge 600
must says "idle 60" no
chmod 666 /dev/shm/gradmill-idle-$owner
must says "idle 0" no

say "Another user's files, pipes and links do not block that report."
mkfifo /dev/shm/gradmill-idle-pipe /dev/shm/idle_detect_shmem
ln -s /dev/zero /dev/shm/gradmill-idle-link
mkdir /dev/shm/gradmill-idle-folder
post $guest gradmill-idle-short 1
after_report $guest 0 true
until_true after_report $owner 600 quiet -ge 600
rm -r /dev/shm/gradmill-idle-* /dev/shm/idle_detect_shmem

say "The service of idle_detect is still believed, but not against the owner's report."
until_true after_detector quiet -ge 600
until_true after_detector after_report $owner 5 quiet -lt 600
rm /dev/shm/idle_detect_shmem

say "A screen that locks itself does not begin the owner's time anew."
until_true after_report $owner 600 quiet -ge 600
logind_session s2 $owner wayland locked
rm /dev/shm/gradmill-idle-*
must quiet -ge 600

say "With two users at the machine, both must report, and the more recent input counts."
logind_session s2 $owner wayland active
logind_session s3 $guest x11 active
must after_report $owner 600 says "idle 0" no
until_true both_report
probe_stop
