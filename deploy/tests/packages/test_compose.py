"""Renders the Compose files, and checks each service's environment with `holdfast config check --env`."""

import json
import secrets
from pathlib import Path
from typing import Any

import pytest
import yaml

from support.sandbox import BINARY, ROOT, Failure, run, version

pytestmark = pytest.mark.needs("docker-compose")

DEPLOY = ROOT / "deploy"


def settings(variables: dict[str, str]) -> list[str]:
    return [f"{name}={value}" for name, value in variables.items()]


def render(work: Path, file: str, variables: dict[str, str]) -> Any:
    # An empty file takes the place of the user's .env.
    (work / "env").touch()
    command = ["docker-compose", "--env-file", f"{work}/env", "-f", f"{DEPLOY}/compose/{file}", "config"]
    return yaml.safe_load(run("env", "-u", "PYTHONPATH", *settings(variables), *command))


def test_three_nodes_need_a_cluster_secret(work: Path) -> None:
    with pytest.raises(Failure, match="openssl rand"):
        render(work, "three-nodes.yaml", {})


@pytest.mark.parametrize("root_key", ["generated", "given"])
@pytest.mark.parametrize(("file", "count", "kind"), [("one-node.yaml", 1, "single host"), ("three-nodes.yaml", 3, "cluster host")])
def test_each_service_has_a_valid_configuration(work: Path, file: str, count: int, kind: str, root_key: str) -> None:
    keys = {"HOLDFAST_ACCESS_KEY": "root", "HOLDFAST_SECRET_KEY": secrets.token_hex(16)} if root_key == "given" else {}
    services = render(work, file, keys | {"HOLDFAST_CLUSTER_SECRET": secrets.token_hex(32)})["services"]
    assert len(services) == count
    defaults = dict(entry.split("=", 1) for entry in json.loads((DEPLOY / "image.json").read_text())["Env"])
    for name, service in services.items():
        (work / name).mkdir()
        variables = defaults | service["environment"] | {"HOLDFAST_DATA": str(work / name)}
        # A cluster host takes its name from the host name.
        set_name = ["unshare", "--uts", "sh", "-c", 'hostname "$0" && exec "$@"', service.get("hostname", name)]
        assert kind in run(*set_name, "env", "-i", "-C", "/", *settings(variables), BINARY, "config", "check", "--env", "--strict")


@pytest.mark.parametrize("file", ["one-node.yaml", "three-nodes.yaml"])
def test_services_use_the_image_of_this_version(work: Path, file: str) -> None:
    services = render(work, file, {"HOLDFAST_CLUSTER_SECRET": secrets.token_hex(32)})["services"]
    assert {service["image"] for service in services.values()} == {f"holdfast:{version()}"}
