"""Talks to `hf service` without ever waiting for it, and restarts it when it ends or hangs."""

import json
import select
import time
from collections.abc import Callable
from typing import Any

from gi.repository import Gio, GLib

# Long enough for a large folder on a busy computer.
ANSWER_SECONDS = 20
RESTART_SECONDS_MAX = 60


def start_hf(arguments: list[str], flags: Gio.SubprocessFlags = Gio.SubprocessFlags.NONE) -> Gio.Subprocess:
    launcher = Gio.SubprocessLauncher.new(flags)
    # A working directory in a mount would keep the mount busy.
    launcher.set_cwd("/")
    return launcher.spawnv(["hf", *arguments])


class Service:
    """Calls `on_start` for each new process, which watches nothing yet, and `on_stop` when its answers no longer hold."""

    def __init__(self, on_start: Callable[[], None], on_message: Callable[[dict[str, Any]], None], on_stop: Callable[[], None]) -> None:
        self.on_start, self.on_message, self.on_stop = on_start, on_message, on_stop
        self.process: Gio.Subprocess | None = None
        self.unsent = bytearray()
        self.answer_timer = 0
        self.started_at = 0.0
        self.restart_seconds = 1

    def start(self) -> None:
        self.started_at = time.monotonic()
        try:
            self.process = start_hf(["service"], Gio.SubprocessFlags.STDIN_PIPE | Gio.SubprocessFlags.STDOUT_PIPE)
        except GLib.Error:
            self.restart()
            return
        self.read(Gio.DataInputStream.new(self.process.get_stdout_pipe()))
        self.on_start()

    def restart(self) -> None:
        if self.process:
            self.process.force_exit()
            self.process = None
            self.unsent.clear()
            self.cancel_answer_timer()
            self.on_stop()
        if time.monotonic() - self.started_at > RESTART_SECONDS_MAX:
            self.restart_seconds = 1
        GLib.timeout_add_seconds(self.restart_seconds, self.start)
        self.restart_seconds = min(2 * self.restart_seconds, RESTART_SECONDS_MAX)

    def watch(self, folder: str) -> None:
        if not self.process:
            return
        is_writing = bool(self.unsent)
        self.unsent += json.dumps({"watch": folder}).encode() + b"\n"
        self.answer_timer = self.answer_timer or GLib.timeout_add_seconds(ANSWER_SECONDS, self.restart)
        if not is_writing:
            self.write(self.process)

    def cancel_answer_timer(self) -> None:
        if self.answer_timer:
            GLib.source_remove(self.answer_timer)
            self.answer_timer = 0

    def write(self, process: Gio.Subprocess) -> None:
        # GIO waits until the pipe has room, but a write of more than PIPE_BUF bytes could still block.
        part = GLib.Bytes.new(bytes(self.unsent[: select.PIPE_BUF]))
        process.get_stdin_pipe().write_bytes_async(part, GLib.PRIORITY_DEFAULT, None, self.on_written, process)

    def on_written(self, pipe: Gio.OutputStream, result: Gio.AsyncResult, process: Gio.Subprocess) -> None:
        if process is not self.process:
            return
        try:
            del self.unsent[: pipe.write_bytes_finish(result)]
        except GLib.Error:
            self.restart()
        if self.unsent:
            self.write(process)

    def read(self, lines: Gio.DataInputStream) -> None:
        lines.read_line_async(GLib.PRIORITY_DEFAULT, None, self.on_line, self.process)

    def on_line(self, lines: Gio.DataInputStream, result: Gio.AsyncResult, process: Gio.Subprocess) -> None:
        if process is not self.process:
            return
        try:
            # The end of the output is not valid JSON either.
            message = json.loads(lines.read_line_finish_utf8(result)[0] or "")
        except (GLib.Error, ValueError):
            self.restart()
            return
        self.cancel_answer_timer()
        self.read(lines)
        self.on_message(message)
