"""Compares the running mock of logind with the interface that the real program declares."""

import subprocess
import sys
from xml.etree import ElementTree

import dbus

NAME = "org.freedesktop.login1"
SIGNAL = ("signal", None, [(None, "b")])
USED = {
    ("Manager", ""): "Inhibit ListInhibitors ListSessions CanSuspend PreparingForSleep "
    "IdleHint IdleSinceHint",
    ("Session", "/session/c1"): "Type Class State LockedHint",
}


def shape(xml, interface, name):
    member = ElementTree.fromstring(xml).find(f"interface[@name='{interface}']/*[@name='{name}']")
    if member is None:
        sys.exit(f"{interface} has no {name}")
    arguments = [(each.get("direction"), each.get("type")) for each in member.findall("arg")]
    return member.tag, member.get("type"), arguments


for (kind, path), names in USED.items():
    interface = f"{NAME}.{kind}"
    real = subprocess.check_output([sys.argv[1], f"--bus-introspect={interface}"])
    mock = dbus.SystemBus().get_object(NAME, "/org/freedesktop/login1" + path).Introspect()
    for name in names.split():
        if shape(mock, interface, name) != shape(real, interface, name):
            sys.exit(f"{name} is {shape(mock, interface, name)} in the mock, but not in logind")
    # dbusmock's introspection omits the signals that it sends, so compare with a fixed signature.
    if kind == "Manager" and shape(real, interface, "PrepareForSleep") != SIGNAL:
        sys.exit("logind's PrepareForSleep is not the signal that the mock sends")
