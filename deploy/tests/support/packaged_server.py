"""Builds packages, and talks to a packaged server in another network namespace."""

import re
import secrets
import tomllib
from pathlib import Path

from support.sandbox import BINARY, ROOT, run


def package(kind: str, directory: Path, *variables: str) -> None:
    settings = [f"HOLDFAST_BIN_DIR={BINARY.parent}", f"HOLDFAST_DIST_DIR={directory}", "HOLDFAST_DIST_LEVEL=1", *variables]
    run("env", *settings, ROOT / "deploy/dist.sh", kind)


def random_body() -> str:
    return secrets.token_hex(1_500_000)


class Client:
    """Reaches the server's default ports from the network namespace of the process `pid`."""

    def __init__(self, pid: int, credentials: str) -> None:
        keys = tomllib.loads(credentials)
        self.pid, self.access_key, self.secret_key = pid, keys["access_key"], keys["secret_key"]

    def http(self, url: str, *options: str, stdin: str = "") -> str:
        return run("nsenter", f"--target={self.pid}", "--net", "curl", "-sS", "--fail", "-m", "30", *options, url, stdin=stdin)

    def s3(self, path: str, put: str | None = None) -> str:
        signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{self.access_key}:{self.secret_key}"]
        upload = [] if put is None else ["-X", "PUT", "-H", "Content-Type: text/plain", "--data-binary", "@-"]
        payload = ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
        return self.http(f"http://127.0.0.1:9000/{path}", *signing, *payload, *upload, stdin=put or "")

    def expect_object(self, path: str, body: str) -> None:
        assert self.s3(path) == body, f"{path} has the wrong content"

    def round_trip(self, path: str, body: str) -> None:
        self.s3(path, put=body)
        self.expect_object(path, body)

    def expect_web_app(self) -> None:
        page = self.http("http://127.0.0.1:9003/", "--compressed", "-H", "accept: text/html")
        script = re.search(r'src="\.(/[^"]+\.js)', page)
        assert script, f"the page loads no script: {page}"
        self.http(f"http://127.0.0.1:9003{script[1]}", "--compressed", "--output", "/dev/null")
        assert 'id="no_quorum"' in self.http("http://127.0.0.1:9003/manual/reference/health.html", "--compressed")
        assert "Architecture decision records" in self.http("http://127.0.0.1:9003/manual/adr/", "--compressed")

    def expect_no_secret(self, log: str) -> None:
        assert "ready s3=" in log, "the log does not show that the server started"
        assert self.secret_key and self.secret_key not in log, "the log has the secret key"
        assert "/setup#" not in log, "the log has the setup link"
