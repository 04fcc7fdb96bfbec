"""Extends dbusmock's logind template with suspend, refusals by polkit, and changing sessions.

logind_interface.py compares it with the real logind.
"""

import time

import dbus
from dbusmock import MOCK_IFACE, mockobject
from dbusmock.templates import logind
from dbusmock.templates.logind import (  # noqa: F401 (dbusmock looks for these names)
    BUS_NAME,
    MAIN_IFACE,
    MAIN_OBJ,
    SYSTEM_BUS,
    AddSeat,
    AddSession,
    AddUser,
    ListInhibitors,
    ListSessions,
)

SESSION = "org.freedesktop.login1.Session"


def load(mock, parameters):
    logind.load(mock, parameters)
    mock.refuses = parameters.get("Refuses", False)
    mock.block_requests = 0


@dbus.service.method(MAIN_IFACE, in_signature="ssss", out_signature="h")
def Inhibit(self, what, who, why, mode):
    if mode not in ("block", "delay"):
        raise dbus.DBusException(name="org.freedesktop.DBus.Error.InvalidArgs")
    if self.Get(MAIN_IFACE, "PreparingForSleep"):
        raise dbus.DBusException(name="org.freedesktop.login1.OperationInProgress")
    if mode == "block":
        self.block_requests += 1
        if self.refuses:
            raise dbus.DBusException(name="org.freedesktop.DBus.Error.AccessDenied")
    return logind.Inhibit(self, what, who, why, mode)


@dbus.service.method(MOCK_IFACE, in_signature="b")
def Sleep(self, start):
    self.props[MAIN_IFACE]["PreparingForSleep"] = dbus.Boolean(start)
    self.EmitSignal(MAIN_IFACE, "PrepareForSleep", "b", [start])


@dbus.service.method(MOCK_IFACE, in_signature="u")
def Idle(self, seconds):
    since = dbus.UInt64((time.time() - seconds) * 1e6)
    self.props[MAIN_IFACE].update(IdleHint=dbus.Boolean(seconds > 0), IdleSinceHint=since)


@dbus.service.method(MOCK_IFACE, in_signature="b")
def Refuse(self, refuses):
    self.refuses = refuses


@dbus.service.method(MOCK_IFACE, out_signature="s")
def BlockRequests(self):
    return str(self.block_requests)


@dbus.service.method(MOCK_IFACE, out_signature="s")
def Modes(self):
    held = ListInhibitors(self)
    return " ".join(sorted(each[3] for each in held if each[:2] == ("sleep", "Gradmill")))


@dbus.service.method(MOCK_IFACE, in_signature="suss")
def Session(self, name, user, kind, state):
    """Adds or changes a session. `kind` is a logind session type, "ssh" or "greeter". `state` is a
    logind session state, or "locked".
    """
    path = f"{MAIN_OBJ}/session/{name}"
    if path not in mockobject.objects:
        AddSession(self, name, "seat0", user, f"user{user}", True)
    mockobject.objects[path].props[SESSION].update(
        Type={"ssh": "tty", "greeter": "wayland"}.get(kind, kind),
        Class="greeter" if kind == "greeter" else "user",
        State="active" if state == "locked" else state,
        LockedHint=dbus.Boolean(state == "locked"),
    )
    if kind == "ssh":
        mockobject.objects[path].props[SESSION]["Seat"] = ("", dbus.ObjectPath("/"))
