"""Shows the answers of `hf service` as emblems and a menu in Nautilus 43 or newer. It never touches the shown files."""

import os
import time
from collections import deque
from typing import Any, TypedDict
from urllib.parse import unquote

from gi.repository import Gio, GLib, GObject, Nautilus
from holdfast_actions import ACTIONS
from holdfast_service import Service, start_hf
from holdfast_windows import Reloader, active_tabs, folder_of

# `hf service` watches this many folders.
WATCHES_MAX = 16
# Emblems are redrawn in slices, between which Nautilus handles input.
SLICE_SECONDS = 0.01


class Entry(TypedDict):
    emblem: str | None
    actions: list[str]


def local_path(file: Nautilus.FileInfo) -> str | None:
    """`hf service` knows only local paths in UTF-8."""
    uri = file.get_uri()
    try:
        return unquote(uri.removeprefix("file://"), errors="strict") if uri.startswith("file:///") else None
    except UnicodeDecodeError:
        return None


def prefers_german() -> bool:
    languages = (name[:2] for name in GLib.get_language_names())
    return next((language for language in languages if language in ("de", "en")), "en") == "de"


class Holdfast(GObject.GObject, Nautilus.InfoProvider, Nautilus.MenuProvider):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__()
        self.folders: dict[str, dict[str, Entry]] = {}
        self.outdated: deque[tuple[str, str]] = deque()
        self.menu_paths: dict[str, set[str]] = {}
        self.reloader = Reloader()
        self.service = Service(self.on_start, self.on_message, self.on_stop)
        self.service.start()

    def update_file_info(self, file: Nautilus.FileInfo) -> None:
        if (path := local_path(file)) and (entry := self.entry(path)) and entry["emblem"]:
            file.add_emblem(entry["emblem"])

    def get_file_items(self, files: list[Nautilus.FileInfo]) -> list[Nautilus.MenuItem]:
        return self.menu("selection", files)

    def get_background_items(self, folder: Nautilus.FileInfo) -> list[Nautilus.MenuItem]:
        # Nautilus does not ask again about files that it still knows, as in a tab that comes to the front.
        if path := local_path(folder):
            self.entries(path)
        return self.menu("background", [folder])

    def menu(self, kind: str, files: list[Nautilus.FileInfo]) -> list[Nautilus.MenuItem]:
        paths = [path for file in files if (path := local_path(file))]
        self.menu_paths[kind] = set(paths)
        entries = {path: entry for path in paths if (entry := self.entry(path))}
        submenu, is_german = Nautilus.Menu(), prefers_german()
        for action in ACTIONS:
            targets = [path for path, entry in entries.items() if action.name in entry["actions"]]
            if targets and (action.takes_several or len(files) == 1):
                item = Nautilus.MenuItem(name=f"holdfast-{kind}-{action.name}", label=action.german if is_german else action.english)
                item.connect("activate", lambda _, arguments: start_hf(arguments), ["action", action.name, "--", *targets])
                submenu.append_item(item)
        if not submenu.get_items():
            return []
        top = Nautilus.MenuItem(name=f"holdfast-{kind}", label="Holdfast")
        top.set_submenu(submenu)
        return [top]

    def entry(self, path: str) -> Entry | None:
        folder, name = os.path.split(path)
        return self.entries(folder).get(name)

    def entries(self, folder: str) -> dict[str, Entry]:
        if folder not in self.folders:
            self.folders[folder] = {}
            self.service.watch(folder)
        return self.folders[folder]

    def on_start(self) -> None:
        for folder in list(self.folders):
            self.service.watch(folder)

    def on_stop(self) -> None:
        for folder, entries in list(self.folders.items()):
            self.update(folder, dict.fromkeys(entries))

    def on_message(self, message: dict[str, Any]) -> None:
        match message:
            case {"folder": folder, "files": files} if folder in self.folders:
                self.update(folder, files)
            # With more windows than watches, the folders would push each other out for ever.
            case {"dropped": folder} if folder in map(folder_of, active_tabs()[: WATCHES_MAX // 2]):
                self.service.watch(folder)
            case {"dropped": folder}:
                self.folders.pop(folder, None)
            case {"reload": folder}:
                self.reloader.request(folder)

    def update(self, folder: str, files: dict[str, Entry | None]) -> None:
        entries, is_redrawing, is_menu_outdated = self.folders[folder], bool(self.outdated), False
        in_menu = {name for paths in self.menu_paths.values() for parent, name in map(os.path.split, paths) if parent == folder}
        for name, new in files.items():
            old = entries.pop(name, None)
            if new:
                entries[name] = new
            if (old and old["emblem"]) != (new and new["emblem"]):
                self.outdated.append((folder, name))
            is_menu_outdated |= name in in_menu and (old and old["actions"]) != (new and new["actions"])
        if self.outdated and not is_redrawing:
            GLib.idle_add(self.redraw)
        if is_menu_outdated:
            self.emit_items_updated_signal()

    def redraw(self) -> bool:
        deadline = time.monotonic() + SLICE_SECONDS
        while self.outdated and time.monotonic() < deadline:
            folder, name = self.outdated.popleft()
            # Redrawing a file of a dropped folder would watch that folder again.
            if folder in self.folders and (file := Nautilus.FileInfo.lookup(Gio.File.new_for_path(os.path.join(folder, name)))):
                file.invalidate_extension_info()
        return bool(self.outdated)
