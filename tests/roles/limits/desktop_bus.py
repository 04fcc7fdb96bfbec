"""Fakes GNOME's and KDE's services on a session bus: desktop_bus.py FOLDER

Files in the folder control their answers: `idle_ms` holds the idle time, and `video-gnome` or
`video-kde` exists while a video plays. The file `no-suspend` is created while GNOME is asked not to
suspend.
"""

import sys
from pathlib import Path

import dbus.service
from dbus.mainloop.glib import DBusGMainLoop
from gi.repository import GLib

folder = Path(sys.argv[1])
COOKIE = 4711


class Desktop(dbus.service.Object):
    SUPPORTS_MULTIPLE_OBJECT_PATHS = True

    @dbus.service.method("org.gnome.Mutter.IdleMonitor", out_signature="t")
    def GetIdletime(self):
        return int((folder / "idle_ms").read_text())

    @dbus.service.method("org.gnome.SessionManager", in_signature="u", out_signature="b")
    def IsInhibited(self, flags):
        held = 8 * (folder / "video-gnome").exists() + 4 * (folder / "no-suspend").exists()
        return flags & held != 0

    @dbus.service.method("org.gnome.SessionManager", in_signature="susu", out_signature="u")
    def Inhibit(self, program, window, reason, flags):
        if program and reason and flags == 4:
            (folder / "no-suspend").touch()
        return COOKIE

    @dbus.service.method("org.gnome.SessionManager", in_signature="u")
    def Uninhibit(self, cookie):
        if cookie == COOKIE:
            (folder / "no-suspend").unlink()

    @dbus.service.method(
        "org.kde.Solid.PowerManagement.PolicyAgent", in_signature="u", out_signature="b"
    )
    def HasInhibition(self, types):
        return types == 4 and (folder / "video-kde").exists()


DBusGMainLoop(set_as_default=True)
bus, desktop, names = dbus.SessionBus(), Desktop(), []
for name, path in (
    ("org.gnome.SessionManager", "/org/gnome/SessionManager"),
    ("org.kde.Solid.PowerManagement", "/org/kde/Solid/PowerManagement/PolicyAgent"),
    ("org.gnome.Mutter.IdleMonitor", "/org/gnome/Mutter/IdleMonitor/Core"),
):
    desktop.add_to_connection(bus, path)
    names.append(dbus.service.BusName(name, bus))
GLib.MainLoop().run()
