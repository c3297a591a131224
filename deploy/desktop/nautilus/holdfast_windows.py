"""Finds and reloads the folders that Nautilus shows. The extension API has nothing for that, so this uses the widgets."""

import contextlib
from collections.abc import Iterator

import gi
from gi.repository import Gio, GLib

# GNOME has the bindings for GTK. Without them, no window is found.
with contextlib.suppress(ValueError):
    gi.require_version("Gtk", "4.0")
    from gi.repository import Gtk

# A series of changes causes at most one reload in this time.
RELOAD_SECONDS = 2


def active_tabs() -> list["Gtk.Widget"]:
    """The most recently used window comes first."""
    windows: list[Gtk.Window] = getattr(Gio.Application.get_default(), "get_windows", list)()
    return [tab for window in windows if (tab := getattr(window.props, "active_slot", None))]


def folder_of(tab: "Gtk.Widget") -> str | None:
    location = tab.props.location
    return location.get_path() if location and location.is_native() else None


def visible_widgets(widget: "Gtk.Widget") -> Iterator["Gtk.Widget"]:
    if widget.get_mapped():
        yield widget
        # The files in a view are many, and have no part that is looked for.
        if not isinstance(widget, Gtk.GridView | Gtk.ColumnView):
            for child in widget:
                yield from visible_widgets(child)


def is_busy(tab: "Gtk.Widget") -> bool:
    """Whether the folder is loading (`allow_stop`), or the user is typing or has a menu or a dialog open. Renaming uses a popover."""
    window = tab.get_root()
    return bool(
        tab.props.allow_stop
        or isinstance(window.get_focus(), Gtk.Editable)
        or getattr(window.props, "visible_dialog", None)
        or any(other.get_mapped() and other.get_transient_for() is window for other in Gtk.Window.list_toplevels())
        or any(isinstance(widget, Gtk.Popover) for widget in visible_widgets(window))
    )


def uri_at(model: Gio.ListModel, position: int) -> str:
    row = model.get_item(position)
    return str((row.get_item() if isinstance(row, Gtk.TreeListRow) else row).props.file.get_uri())


def reload(tab: "Gtk.Widget") -> None:
    """Nautilus forgets the selection and the scroll position when it reloads, so they are restored."""
    view = next((widget for widget in visible_widgets(tab) if isinstance(widget, Gtk.GridView | Gtk.ColumnView)), None)
    if view:
        model, folder, offset = view.get_model(), folder_of(tab), view.get_vadjustment().get_value()
        positions = model.get_selection()
        selected = {uri_at(model, positions.get_nth(index)) for index in range(positions.get_size())}

        def restore() -> bool:
            if tab.props.allow_stop:
                return bool(tab.get_root())
            if folder_of(tab) == folder:
                for position in range(model.get_n_items() if selected else 0):
                    if uri_at(model, position) in selected:
                        model.select_item(position, False)
                # The view has its height only after the next frame.
                GLib.timeout_add(100, view.get_vadjustment().set_value, offset)
            return False

        GLib.timeout_add(100, restore)
    # Later versions of Nautilus have moved the action.
    if not tab.activate_action("win.reload"):
        tab.activate_action("slot.reload")


class Reloader:
    def __init__(self) -> None:
        self.stale: set[str] = set()

    def request(self, folder: str) -> None:
        if not self.stale:
            GLib.timeout_add_seconds(RELOAD_SECONDS, self.reload_idle_tabs)
        self.stale.add(folder)

    def reload_idle_tabs(self) -> bool:
        folders, self.stale = self.stale, set()
        tabs = [(tab, folder) for tab in active_tabs() if (folder := folder_of(tab)) in folders]
        # Windows that show the same folder wait for each other, so that none reloads twice.
        busy = {folder for tab, folder in tabs if is_busy(tab)}
        for tab, folder in tabs:
            if folder in busy:
                self.request(folder)
            else:
                reload(tab)
        return False
