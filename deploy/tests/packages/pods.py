"""Runs a pod's container as a plain process, with its own network, host name and root directory."""

import base64
import re
import shlex
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

from support.sandbox import BINARY, expect, run, spawn

# Reads an object from the API server by kind and name.
Getter = Callable[[str, str], Any]

NETWORK = "10.77.0"


def create_bridge() -> None:
    run("ip", "link", "add", "pods", "type", "bridge")
    run("ip", "address", "add", f"{NETWORK}.1/24", "dev", "pods")
    run("ip", "link", "set", "pods", "up")


def secret_value(get: Getter, name: str, key: str) -> str:
    return base64.b64decode(get("secret", name)["data"][key]).decode()


class Pod:
    def __init__(self, work: Path, get: Getter, name: str, number: int) -> None:
        self.work, self.get, self.name, self.number = work, get, name, number
        self.address = f"{NETWORK}.{number}"
        manifest = get("pod", name)
        self.metadata, self.spec = manifest["metadata"], manifest["spec"]
        (self.container,) = self.spec["containers"]
        self.uid, self.gid = (self.spec["securityContext"][key] for key in ("runAsUser", "runAsGroup"))
        self.dir = work / f"{name}-{number}"
        self.process: subprocess.Popen[bytes] | None = None

    def hosts_line(self) -> str:
        """The DNS record that the headless Service gives this pod before it is ready."""
        service = self.get("service", self.spec["subdomain"])["spec"]
        expect(service["clusterIP"] == "None" and service["publishNotReadyAddresses"], "a headless Service")
        expect(service["selector"].items() <= self.metadata["labels"].items(), "the Service selects the pod")
        domain = f"{self.spec['subdomain']}.{self.metadata['namespace']}.svc.cluster.local"
        return f"{self.address} {self.spec['hostname']}.{domain}\n"

    def url(self, port_name: str) -> str:
        (port,) = (port["containerPort"] for port in self.container["ports"] if port["name"] == port_name)
        return f"http://{self.address}:{port}"

    def probe_url(self, probe: str) -> str:
        request = self.container[probe]["httpGet"]
        return f"{self.url(request['port'])}{request['path']}"

    def environment(self) -> dict[str, str]:
        values: dict[str, str] = {}
        for variable in self.container["env"]:
            source = variable.get("valueFrom", {})
            if "fieldRef" in source:
                value = self.metadata[source["fieldRef"]["fieldPath"].removeprefix("metadata.")]
            elif "secretKeyRef" in source:
                value = secret_value(self.get, **source["secretKeyRef"])
            else:
                value = re.sub(r"\$\((\w+)\)", lambda name: values.get(name[1], name[0]), variable["value"])
            values[variable["name"]] = value
        return values

    def volume(self, name: str) -> Path:
        """Fills a volume's directory. As with fsGroup, root owns it and the pod's group has access."""
        (volume,) = (volume for volume in self.spec["volumes"] if volume["name"] == name)
        claim = volume.get("persistentVolumeClaim")
        path = self.work / "claims" / claim["claimName"] if claim else self.dir / name
        if path.exists():
            return path
        path.mkdir(parents=True)
        group = str(self.spec["securityContext"]["fsGroup"])
        files: dict[str, str] = {}
        if claim:
            (path / "lost+found").mkdir()
        if "configMap" in volume:
            files = self.get("configmap", volume["configMap"]["name"])["data"]
        for source in volume.get("projected", {}).get("sources", []):
            for item in source["secret"]["items"]:
                files[item["path"]] = secret_value(self.get, source["secret"]["name"], item["key"])
        for file, text in files.items():
            (path / file).write_text(text)
            (path / file).chmod((volume.get("projected") or volume["configMap"])["defaultMode"])
        run("chgrp", "-R", group, path)
        path.chmod(0o2775)
        return path

    def command(self, *args: str) -> list[str]:
        variables = [f"{name}={value}" for name, value in self.environment().items()]
        return ["/usr/bin/env", "-i", *variables, "/holdfast", *args]

    def start(self, hosts: str) -> None:
        root, link = self.dir / "root", f"pod{self.number}"
        (root / "etc").mkdir(parents=True)
        (root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{hosts}")
        (root / "etc/nsswitch.conf").write_text("hosts: files\n")
        (root / "holdfast").touch()
        system = ["/usr", "/bin", "/lib", "/lib64", "/dev", "/proc", "/sys"]
        mounts = [(Path(path), path, "--rbind") for path in system if Path(path).exists()]
        for mount in self.container["volumeMounts"]:
            option = "-obind,ro" if mount.get("readOnly") else "--bind"
            mounts.append((self.volume(mount["name"]), mount["mountPath"], option))
        for _, target, _ in mounts:
            Path(f"{root}{target}").mkdir(parents=True)
        run("chmod", "-R", "a+rX", root)
        steps = [
            ["hostname", self.spec["hostname"]],
            ["ip", "link", "add", "eth0", "type", "veth", "peer", "name", link, "netns", "1"],
            ["nsenter", "--target=1", "--net", "ip", "link", "set", link, "master", "pods", "up"],
            ["ip", "address", "add", f"{self.address}/24", "dev", "eth0"],
            ["ip", "link", "set", "eth0", "up"],
            ["ip", "link", "set", "lo", "up"],
            ["mount", "-obind,ro", root, root],
            ["mount", "-obind,ro", BINARY, root / "holdfast"],
            *(["mount", option, source, f"{root}{target}"] for source, target, option in mounts),
            ["exec", "chroot", f"--userspec={self.uid}:{self.gid}", root, *self.command(*self.container["args"])],
        ]
        script = "\n".join(shlex.join(map(str, step)) for step in steps)
        log = self.work / f"{self.name}.log"
        self.process = spawn(log, "unshare", "--net", "--uts", "--mount", "sh", "-ec", script)

    def holdfast(self, *args: str) -> str:
        """Runs a command as `kubectl exec` does."""
        assert self.process
        enter = ["nsenter", f"--target={self.process.pid}", "--net", "--uts", "--mount", "--root", "--wd"]
        return run(*enter, f"--setuid={self.uid}", f"--setgid={self.gid}", *self.command(*args))

    def has_exited(self) -> bool:
        return self.process is None or self.process.poll() is not None
