"""Checks the Helm chart. It installs on a real kube-apiserver, and its pods run as plain processes."""

import json
import os
import secrets
import shutil
import tomllib
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml

from packages.pods import Pod, create_bridge, secret_value
from support.sandbox import ROOT, Failure, curl, eventually, expect, run, s3, spawn, version

CHART = ROOT / "deploy/helm/holdfast"
VALUES = Path(__file__).with_name("helm-values.yaml")
PODS = [f"store-holdfast-zone-{zone}-0" for zone in "abc"]
APP_KEY = ("photo-app", secrets.token_hex(20))


def get(kind: str, name: str) -> Any:
    return json.loads(run("kubectl", "get", kind, name, "-o", "json"))


def expect_refusal(action: Callable[[], object], message: str) -> None:
    try:
        action()
    except Failure as failure:
        expect(message in str(failure).partition("\n")[2], f"{message!r} in {failure}")
    else:
        raise Failure(f"expected a refusal with {message!r}")


def test_chart_has_the_version_of_the_server() -> None:
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == version()


@pytest.mark.long
@pytest.mark.needs("kubernetes")
def test_a_standby_is_the_first_pod_alone() -> None:
    text = run("helm", "template", CHART, "--values", VALUES, "--set", "standby.url=s3://backup,standby.report=west")
    sets = [found["spec"] for found in yaml.safe_load_all(text) if found and found["kind"] == "StatefulSet"]
    assert [spec["replicas"] for spec in sets] == [1, 0, 0]
    arguments = " ".join(sets[0]["template"]["spec"]["containers"][0]["args"])
    assert arguments == "recover --follow --env --key /restore/recovery.key --from-backup s3://backup --report west"


@pytest.mark.long
@pytest.mark.needs("kubernetes")
def test_chart_passes_lint_refuses_bad_values_and_renders_as_a_subchart(work: Path) -> None:
    run("helm", "lint", "--strict", CHART, "--values", VALUES)
    for setting, message in [
        ("replicas=2", "need as many pods"),
        ("members=4", "members"),
        ("replica=3", "replica"),
        ("config.data=/x", "the chart sets"),
        ("config.secret_key=x", "existingSecret"),
        ("shutdownDelaySeconds=60", "raise terminationGracePeriodSeconds"),
        ("sync.publicAddress=sync.example.com", "publicAddress"),
        ("ingress.enabled=true", "s3Host"),
        ("state.keys[0].accessKey=app", "secretFrom"),
        (f"fullnameOverride={'x' * 53}", "52 characters"),
    ]:
        expect_refusal(partial(run, "helm", "template", CHART, "--set", setting), message)
    parent = work / "parent"
    shutil.copytree(CHART, parent / "charts/holdfast")
    dependency = {"name": "holdfast", "version": "*", "alias": "s3", "condition": "s3.enabled"}
    chart = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]}
    (parent / "Chart.yaml").write_text(json.dumps(chart))
    text = run("helm", "template", "app", parent, "--set", "global.a=b,s3.enabled=true,s3.existingSecret=own")
    expect("name: app-s3\n" in text and "name: own\n" in text, "the subchart uses its alias and existingSecret")
    expect("kind: Secret" not in text, "no generated Secret beside existingSecret")


@pytest.mark.long
@pytest.mark.needs("kubernetes")
@pytest.mark.parametrize(
    ("settings", "main", "sync", "delay", "address"),
    [
        ("replicas=3", ["TCP", "UDP"], [], "15s", None),
        ("sync=null,terminationGracePeriodSeconds=8", ["TCP", "UDP"], [], "2s", None),
        ("sync.service.enabled=true,sync.publicAddress=sync.example.com:443", [], ["TCP"], "15s", "sync.example.com:443"),
        ("sync.service.enabled=true,sync.service.udp=true,shutdownDelaySeconds=0", [], ["TCP", "UDP"], "0s", None),
    ],
)
def test_sync_service_and_shutdown_delay(settings: str, main: list[str], sync: list[str], delay: str, address: str | None) -> None:
    text = run("helm", "template", "holdfast", CHART, "--set", settings)
    specs = {(item["kind"], item["metadata"]["name"]): item.get("spec") for item in yaml.safe_load_all(text) if item}
    for name, expected in [("holdfast", main), ("holdfast-sync", sync)]:
        ports = specs.get(("Service", name), {"ports": []})["ports"]
        assert [port.get("protocol", "TCP") for port in ports if port["port"] == 9002] == expected
    container = specs["StatefulSet", "holdfast"]["template"]["spec"]["containers"][0]
    variables = {variable["name"]: variable.get("value") for variable in container["env"]}
    assert variables["HOLDFAST_SHUTDOWN_DELAY"] == delay
    assert variables.get("HOLDFAST_PUBLIC_SYNC_ADDRESS") == address


@pytest.fixture(scope="module")
def kubernetes(module_work: Path) -> None:
    work = module_work
    os.environ["KUBECONFIG"] = str(work / "kubeconfig")
    key, token, server = work / "accounts.key", secrets.token_hex(16), "https://127.0.0.1:6443"
    run("openssl", "genrsa", "-out", key, "2048")
    (work / "tokens.csv").write_text(f"{token},admin,1,system:masters\n")
    spawn(
        work / "etcd.out", "etcd", f"--data-dir={work}/etcd",
        "--listen-client-urls=http://127.0.0.1:2379", "--advertise-client-urls=http://127.0.0.1:2379",
        "--listen-peer-urls=http://127.0.0.1:2380",
    )  # fmt: skip
    spawn(
        work / "apiserver.log", "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379",
        "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
        f"--cert-dir={work}/certs", f"--token-auth-file={work}/tokens.csv", "--authorization-mode=RBAC",
        "--service-cluster-ip-range=10.96.0.0/24", f"--service-account-issuer={server}",
        f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
    )  # fmt: skip
    authority = f"--certificate-authority={work}/certs/apiserver.crt"
    run("kubectl", "config", "set-cluster", "test", f"--server={server}", authority)
    run("kubectl", "config", "set-credentials", "test", f"--token={token}")
    run("kubectl", "config", "set-context", "test", "--cluster=test", "--user=test", "--namespace=storage")
    run("kubectl", "config", "use-context", "test")
    eventually(lambda: run("kubectl", "get", "--raw", "/readyz"))
    spawn(
        work / "controllers.out", "kube-controller-manager", f"--kubeconfig={os.environ['KUBECONFIG']}",
        "--secure-port=0", "--leader-elect=false", "--controllers=statefulset,serviceaccount",
    )  # fmt: skip
    run("kubectl", "create", "namespace", "storage")
    run("kubectl", "label", "namespace", "storage", "pod-security.kubernetes.io/enforce=restricted")
    eventually(lambda: get("serviceaccount", "default"))
    expect_refusal(lambda: run("kubectl", "run", "plain", "--image=none"), "violates PodSecurity")
    for kind in ("ServiceMonitor", "PrometheusRule"):
        define_resource(kind)


def define_resource(kind: str) -> None:
    """A stand-in for a resource of the Prometheus Operator. It accepts any fields."""
    plural, group = f"{kind.lower()}s", "monitoring.coreos.com"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    definition = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }
    run("kubectl", "create", "-f", "-", stdin=json.dumps(definition))
    eventually(lambda: run("kubectl", "get", f"{plural}.{group}"))


@pytest.fixture(scope="module")
def default_release(kubernetes: None) -> None:
    run("helm", "install", "holdfast", CHART)
    eventually(lambda: get("pod", "holdfast-2"))


@pytest.mark.long
@pytest.mark.needs("kubernetes")
def test_default_chart_upgrades_and_reinstalls_under_the_restricted_level(default_release: None) -> None:
    secret, before = get("secret", "holdfast")["data"], get("statefulset", "holdfast")["spec"]
    run("helm", "upgrade", "holdfast", CHART, "--set", "state.buckets[0].name=logs")
    after = get("statefulset", "holdfast")["spec"]
    expect(after["template"] != before["template"], "a new state changes the pod template")
    expect(after["updateStrategy"]["type"] == "RollingUpdate", "a single StatefulSet rolls")
    run("helm", "upgrade", "holdfast", CHART, "--set", "replicas=4,antiAffinity=preferred")
    eventually(lambda: get("pod", "holdfast-3"))
    expect(get("secret", "holdfast")["data"] == secret, "an upgrade keeps the Secret")
    run("helm", "uninstall", "holdfast")
    run("helm", "install", "holdfast", CHART, "--set", "replicas=4")
    expect(get("secret", "holdfast")["data"] == secret, "a reinstall keeps the Secret")


@pytest.fixture(scope="module")
def zoned_release(kubernetes: None) -> None:
    literals = [f"--from-literal=secret={APP_KEY[1]}", f"--from-literal=password={secrets.token_hex(16)}"]
    run("kubectl", "create", "secret", "generic", "app", *literals)
    run("helm", "install", "store", CHART, "--values", VALUES)
    run("helm", "upgrade", "store", CHART, "--values", VALUES, "--set", "podDisruptionBudget.maxUnavailable=0")
    for name in PODS:
        eventually(partial(get, "pod", name))


@pytest.mark.long
@pytest.mark.needs("kubernetes")
def test_three_zones_with_every_optional_resource_install_and_upgrade(default_release: None, zoned_release: None) -> None:
    for name, zone in zip(PODS, "abc", strict=True):
        selector = get("pod", name)["spec"]["nodeSelector"]
        expect(selector == {"topology.kubernetes.io/zone": f"zone-{zone}"}, f"{name} stays in its zone")
    strategy = get("statefulset", "store-holdfast-zone-a")["spec"]["updateStrategy"]["type"]
    expect(strategy == "OnDelete", "zones do not restart together")
    secret = get("secret", "store-holdfast")["data"]
    expect(not secret.items() & get("secret", "holdfast")["data"].items(), "each release has its own secrets")
    state = tomllib.loads(get("configmap", "store-holdfast-state")["data"]["state.toml"])
    expect(state["user"][0]["display_name"] == 'The "photo" app', "strings survive quoting")
    expect(json.loads(state["policy"][0]["document"])["Statement"], "a policy becomes JSON")
    job = get("servicemonitor", "store-holdfast")["spec"]["endpoints"][0]["relabelings"][0]["replacement"]
    for rule in get("prometheusrule", "store-holdfast")["spec"]["groups"][0]["rules"]:
        expect(f'job="{job}"' in rule["expr"] and "job=~" not in rule["expr"], f"{rule} selects this release")


def start_pods(pods: list[Pod]) -> None:
    hosts = "".join(pod.hosts_line() for pod in pods)
    for pod in pods:
        pod.start(hosts)

    def are_ready() -> None:
        if not any(pod.has_exited() for pod in pods):
            for pod in pods:
                for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
                    curl(pod.probe_url(probe))

    eventually(are_ready)
    expect(not any(pod.has_exited() for pod in pods), "all pods keep running")


def expect_healthy(pod: Pod) -> None:
    health = json.loads(pod.holdfast("status", "--json"))["health"]
    expect(health["level"] == "ok", f"health is ok on {pod.name}: {health}")
    metrics = curl(f"{pod.url('metrics')}/metrics").splitlines()
    for series in ('voters{state="up"} 3', 'devices{state="up"} 6'):
        expect(f"holdfast_cluster_{series}" in metrics, f"{pod.name} reports {series}")


@pytest.mark.long
@pytest.mark.needs("root", "kubernetes")
def test_pods_form_a_cluster_with_the_declared_state_and_survive_new_addresses(work: Path, zoned_release: None) -> None:
    create_bridge()
    pods = [Pod(work, get, name, 10 + index) for index, name in enumerate(PODS)]
    start_pods(pods)
    for pod in pods:
        eventually(partial(expect_healthy, pod))
    expect((pods[0].volume("metadata") / "operator/recovery.key").is_file(), "the first pod has the recovery key")
    pools = pods[0].holdfast("pool", "list")
    expect("zone" in pools, f"the failure domain is the zone: {pools}")

    access, secret = (secret_value(get, "store-holdfast", key) for key in ("access-key", "secret-key"))
    url, body = pods[0].url("s3"), secrets.token_hex(500_000)
    eventually(lambda: s3(APP_KEY, f"{url}/photos/object", put=body))
    expect("Enabled" in s3((access, secret), f"{url}/photos?versioning="), "the bucket has versioning")
    expect_refusal(lambda: s3(APP_KEY, f"{url}/private/object", put="x"), "AccessDenied")
    expect(s3(APP_KEY, f"{pods[1].url('s3')}/photos/object") == body, "another pod serves the object")

    for pod in pods:
        assert pod.process
        pod.process.terminate()
    eventually(lambda: expect(all(pod.has_exited() for pod in pods), "the pods stop on SIGTERM"), 60)
    pods = [Pod(work, get, name, 20 + index) for index, name in enumerate(PODS)]
    start_pods(pods)
    for pod in pods:
        eventually(partial(expect_healthy, pod))
        expect(s3(APP_KEY, f"{pod.url('s3')}/photos/object") == body, f"{pod.name} serves the object")
