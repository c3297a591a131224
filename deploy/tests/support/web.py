"""The web API and WebDAV of the server that sync_devices.py starts."""

import json
import re
from pathlib import Path
from typing import Any

from support.sandbox import Failure, curl
from support.sync_devices import PASSWORD, S3_PORT, SPACE, USER

URL = f"http://127.0.0.1:{S3_PORT + 3}"
LOCK = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>"


class Web:
    """The user's browser, and a WebDAV client with an app password. Paths are in the space and need no encoding."""

    def __init__(self, work: Path) -> None:
        self.cookies = str(work / "cookies")
        self.api("/session", {"user": USER, "password": PASSWORD})
        self.app_password: str = self.api("/account/app-passwords", {"name": "dav"})["password"]

    def api(self, route: str, body: dict[str, object] | None = None) -> Any:
        """A GET, or a POST of the given body."""
        options = ["--cookie", self.cookies, "--cookie-jar", self.cookies, "-H", "x-holdfast-csrf: 1"]
        if body is not None:
            options += ["-H", "Content-Type: application/json", "--data-binary", "@-"]
        return json.loads(curl(f"{URL}/api/v1{route}", *options, stdin=json.dumps(body)))

    def id_of(self, path: str) -> str:
        return str(self.api(f"/files/entry?space={SPACE}&path={path}")["id"])

    def dav(self, method: str, path: str, *headers: str, body: str | None = None) -> str:
        """Returns the response with its headers."""
        options = ["--include", "--user", f"{USER}:{self.app_password}", "-X", method]
        for header in headers:
            options += ["-H", header]
        if body is not None:
            options += ["-H", "Content-Type: text/xml", "--data-binary", "@-"]
        return curl(f"{URL}/dav/{SPACE}/{path}", *options, stdin=body or "")

    def move(self, source: str, target: str) -> None:
        self.dav("MOVE", source, f"Destination: {URL}/dav/{SPACE}/{target}")

    def lock(self, path: str) -> str:
        """Returns the lock's token."""
        response = self.dav("LOCK", path, "Timeout: Second-600", body=LOCK)
        token = re.search(r"^lock-token: <(.+)>", response, re.IGNORECASE | re.MULTILINE)
        if not token:
            raise Failure(f"no lock token in {response}")
        return token[1]
