"""The entries of the Holdfast menu. install.py makes the menus of Dolphin and Thunar from them."""

from typing import NamedTuple


class Action(NamedTuple):
    # The argument of `hf action`.
    name: str
    english: str
    german: str
    takes_several: bool = False


ACTIONS = [
    Action("copy-link", "Copy public link", "Öffentlichen Link kopieren"),
    Action("share", "Share…", "Teilen…"),
    Action("versions", "Versions…", "Versionen…"),
    Action("open", "Open in browser", "Im Browser öffnen"),
    Action("resolve", "Resolve conflict…", "Konflikt lösen…"),
    Action("keep-offline", "Keep offline", "Offline behalten", takes_several=True),
    Action("free-space", "Free up space", "Speicherplatz freigeben", takes_several=True),
]
