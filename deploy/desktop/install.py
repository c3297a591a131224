"""Writes the integrations for Nautilus, Dolphin and Thunar into a data directory. Usage: python3 install.py PREFIX/share"""

import shutil
import sys
from pathlib import Path

from nautilus.holdfast_actions import ACTIONS, Action

HERE = Path(__file__).parent


def command_keys(action: Action, prefix: str = "") -> str:
    """The file manager replaces %f with a path, and %F with several, each as one argument."""
    paths = "%F" if action.takes_several else "%f"
    return f"Name={prefix}{action.english}\nName[de]={prefix}{action.german}\nIcon=holdfast\nExec=hf action {action.name} -- {paths}\n"


def dolphin_menu(takes_several: bool) -> str:
    """The number of files can be limited only for a whole service menu. Dolphin merges the submenus of the same name."""
    actions = [action for action in ACTIONS if action.takes_several == takes_several]
    # Dolphin sorts the entries by their keys.
    groups = {f"holdfast{ACTIONS.index(action)}": command_keys(action) for action in actions}
    return (
        "[Desktop Entry]\nType=Service\nMimeType=all/all;\nIcon=holdfast\n"
        "X-KDE-Protocol=file\nX-KDE-Priority=TopLevel\nX-KDE-Submenu=Holdfast\n"
        + ("" if takes_several else "X-KDE-RequiredNumberOfUrls=1\n")
        + f"Actions={';'.join(groups)};\n"
        + "".join(f"\n[Desktop Action {key}]\n{keys}" for key, keys in groups.items())
    )


def install(share: Path) -> None:
    shutil.copytree(HERE / "emblems", share / "icons/hicolor/scalable/emblems", dirs_exist_ok=True)
    shutil.copytree(HERE / "nautilus", share / "nautilus-python/extensions", dirs_exist_ok=True, ignore=shutil.ignore_patterns("__*"))
    files = {"kio/servicemenus/holdfast-file.desktop": dolphin_menu(False), "kio/servicemenus/holdfast-files.desktop": dolphin_menu(True)}
    for action in ACTIONS:
        files[f"Thunar/sendto/holdfast-{action.name}.desktop"] = "[Desktop Entry]\nType=Application\n" + command_keys(action, "Holdfast: ")
    for path, text in files.items():
        (share / path).parent.mkdir(parents=True, exist_ok=True)
        (share / path).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    install(Path(sys.argv[1]))
