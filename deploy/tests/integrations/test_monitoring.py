"""Checks the alert rules and dashboards. A real Prometheus scrapes a real cluster."""

import json
import math
import re
import secrets
import tomllib
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from support.sandbox import ROOT, cluster, curl, eventually, expect, run, s3, spawn, start_cluster

MONITORING = ROOT / "deploy/monitoring"
PROMETHEUS = "127.0.0.1:9090"

# This series exists only with an event target or a replication rule.
OPTIONAL_METRICS = {"holdfast_journal_unread_changes"}
# These exist only with several partitions.
OPTIONAL_METRICS |= {"holdfast_partition_up", "holdfast_partition_members_down", "holdfast_partition_busy_percent"}
# This one exists only while a device has a fault.
OPTIONAL_METRICS |= {"holdfast_device_fault"}


def api(path: str, *options: str) -> Any:
    return json.loads(curl(f"http://{PROMETHEUS}/api/v1/{path}", *options))["data"]


def query(expression: str) -> list[Any]:
    return list(api("query", "--data-urlencode", f"query={expression}")["result"])


def firing() -> set[str]:
    names = {alert["labels"]["alertname"] for alert in api("alerts")["alerts"] if alert["state"] == "firing"}
    # These depend on the disk of the machine that runs the check.
    return names - {"HoldfastPoolNearlyFull", "HoldfastNearLimit", "HoldfastMetadataSlow"}


def expect_alerts(required: set[str], allowed: set[str]) -> None:
    now = firing()
    expect(required <= now <= required | allowed, f"the alerts {required or 'none'}, not {now}")


@pytest.mark.long
@pytest.mark.needs("prometheus")
def test_rules_pass_their_promtool_tests() -> None:
    run("promtool", "check", "config", MONITORING / "prometheus.yml")
    run("promtool", "test", "rules", MONITORING / "alerts.test.yml")


def test_each_alert_has_a_test_and_a_runbook_section() -> None:
    rules, tests = ((MONITORING / name).read_text() for name in ("alerts.yml", "alerts.test.yml"))
    names = re.findall(r"- alert: (\w+)", rules)
    runbook = (ROOT / "docs/operations/runbook.md").read_text()
    expect(re.findall(r"^## (\w+)$", runbook, re.MULTILINE) == names, "one runbook section for each alert")
    links = [f"docs/operations/runbook.md#{name.lower()}" for name in names]
    expect(re.findall(r"runbook_url: (\S+)", rules) == links, "each alert links to its section")
    expect(set(re.findall(r"alertname: (\w+)", tests)) == set(names), "each alert has a test")
    codes = (ROOT / "docs/reference/health.md").read_text()
    for code in "|".join(re.findall(r'code=~?"([^"]+)"', rules)).split("|"):
        expect(f"`{code}`" in codes, f"{code} is a documented health code")


def start_prometheus(work: Path) -> None:
    """Runs the example configuration with this cluster's targets and short intervals."""
    hosts = [tomllib.loads(path.read_text()) for path in work.glob("cluster/*/config.toml")]
    targets = json.dumps([host["metrics"] for host in hosts])
    config = re.sub(r"targets: .*", f"targets: {targets}", (MONITORING / "prometheus.yml").read_text())
    (work / "prometheus.yml").write_text(config.replace("15s", "1s"))
    (work / "alerts.yml").write_text(re.sub(r"for: \w+", "for: 3s", (MONITORING / "alerts.yml").read_text()))
    options = [f"--config.file={work}/prometheus.yml", f"--storage.tsdb.path={work}/tsdb"]
    spawn(work / "prometheus.log", "prometheus", *options, f"--web.listen-address={PROMETHEUS}")
    eventually(lambda: expect(len(query("up == 1")) == len(hosts), "Prometheus scrapes every host"))


def dashboard_queries() -> list[str]:
    return [
        target["expr"].replace("$job", "holdfast").replace("$__rate_interval", "1m")
        for path in sorted(MONITORING.glob("dashboards/*.json"))
        for panel in json.loads(path.read_text())["panels"]
        for target in panel["targets"]
    ]


def check_queries(key: tuple[str, str], bucket: str) -> None:
    queries = dashboard_queries()

    def has_data(expression: str) -> bool:
        return any(math.isfinite(float(series["value"][1])) for series in query(expression))

    def load_and_query() -> None:
        for _ in range(3):
            url = f"{bucket}/{secrets.token_hex(4)}"
            s3(key, url, put=secrets.token_hex(300_000))
            for _ in range(3):
                s3(key, url)
        empty = [expression for expression in queries if not has_data(expression)]
        expect(queries and not empty, f"data for {empty}")

    s3(key, bucket, put="")
    eventually(load_and_query, 30)

    rules = [rule for group in api("rules")["groups"] for rule in group["rules"]]
    expect(rules and all(rule["health"] == "ok" for rule in rules), "every rule evaluates")
    expressions = " ".join([*queries, *(rule["query"] for rule in rules)])
    unknown = set(re.findall(r"holdfast_\w+", expressions)) - set(api("label/__name__/values")) - OPTIONAL_METRICS
    expect(not unknown, f"the cluster reports {unknown}")


@pytest.mark.long
@pytest.mark.needs("prometheus")
def test_dashboards_have_data_and_failures_fire_their_alerts(work: Path) -> None:
    key, url = start_cluster(work, "--out-after", "10m")
    start_prometheus(work)
    check_queries(key, f"{url}/load")
    eventually(partial(expect_alerts, set(), set()))

    cluster(work, "kill", "storage-3")
    host_down = {"HoldfastHostDown", "HoldfastScrapeFailed", "HoldfastRedundancyLow", "HoldfastWarning"}
    eventually(partial(expect_alerts, host_down, set()))
    cluster(work, "start", "storage-3")
    eventually(partial(expect_alerts, set(), set()))

    cluster(work, "kill", "meta-2")
    cluster(work, "kill", "meta-3")
    no_quorum = {"HoldfastNoQuorum", "HoldfastCritical", "HoldfastHostNotReady"}
    eventually(partial(expect_alerts, no_quorum, host_down))
