"""Reads the visible widgets of all programs. ROLE is a part of a role's name.

list ROLE            print the names of the widgets
activate ROLE NAME   do what a click on the widget does
"""

import sys
from collections.abc import Iterator
from typing import Any

import pyatspi  # type: ignore[import-not-found]


def visible(parent: Any, role: str) -> Iterator[Any]:
    for node in filter(None, parent):
        if parent.getRole() == pyatspi.ROLE_DESKTOP_FRAME or node.getState().contains(pyatspi.STATE_VISIBLE):
            if node.name and role in node.getRoleName():
                yield node
            yield from visible(node, role)


if __name__ == "__main__":
    nodes = visible(pyatspi.Registry.getDesktop(0), sys.argv[2])
    if sys.argv[1] == "list":
        print(*(node.name for node in nodes), sep="\n")
    else:
        next(node for node in nodes if node.name == sys.argv[3]).queryAction().doAction(0)
