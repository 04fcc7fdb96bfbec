"""The login manager's word, from one that is made up, on a bus of its own: logind.py PROGRAM"""

import subprocess
import sys

import dbus
import dbusmock


def says():
    return subprocess.run([sys.argv[1]], capture_output=True, text=True, check=True).stdout.strip()


def expect(found, expected):
    if found != expected:
        sys.exit(f"it says {found}, expected {expected}")


dbusmock.DBusTestCase.setUpClass()
dbusmock.DBusTestCase.start_system_bus()
try:
    expect(says(), "no")
    for hint, since_s, expected in ((True, 1800000000, "1800000000"), (False, 0, "no")):
        server, _ = dbusmock.DBusTestCase.spawn_server_template(
            "logind", {"IdleHint": hint, "IdleSinceHint": dbus.UInt64(since_s * 1000000)}
        )
        expect(says(), expected)
        server.terminate()
        server.wait()
finally:
    dbusmock.DBusTestCase.tearDownClass()
