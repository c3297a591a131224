"""Backs up to a real MinIO, and restores after the loss of a site and after an attack with the cluster's credentials.

The commands for that and the store's policy are read from the manual.
"""

import itertools
import json
import os
import random
import re
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from integrations import minio_source as minio
from support.sandbox import BINARY, ROOT, ROOT_KEY, Failure, curl, eventually, expect, run, spawn, start_server
from support.sync_devices import PASSWORD, SERVER, SPACE, USER, Device, settle

pytestmark = [pytest.mark.long, pytest.mark.needs("boto3", "mc", "minio")]

MANUAL = ROOT / "docs/operations/backup.md"
SITES = ROOT / "docs/operations/sites.md"
BUCKET = "holdfast-backup"
KEY = ("backup", minio.SECRET)
WEB = "127.0.0.1:9003"

Holdfast = Callable[..., str]


def holdfast_with(operator: Path) -> Holdfast:
    return partial(run, BINARY, "--operator", operator)


def printed(beginning: str, values: dict[str, str | Path] | None = None, ending: str = "", page: Path = MANUAL) -> list[str]:
    """The arguments of the manual's first such command, with MinIO's address and `values` in place of its examples."""
    lines = (line.strip().replace("https://s3.example.org", minio.URL) for line in page.read_text().splitlines())
    found = [line for line in lines if line.startswith(f"holdfast {beginning}") and line.endswith(ending)]
    expect(found, f"the manual has the command holdfast {beginning} ... {ending}")
    return [str((values or {}).get(word, word)) for word in found[0].split()[1:]]


def restore(recovery_key: str | Path, host: "Host") -> list[str]:
    """The manual adds --force for a site that went down less than two minutes ago."""
    example = "/etc/holdfast/holdfast.toml"
    return [*printed("recover --from-backup", {"recovery.key": recovery_key, example: host.config}, ending=example), "--force"]


def shown(holdfast: Holdfast, command: str) -> Any:
    return json.loads(holdfast(*command.split(), "--json"))


def allow(*actions: str) -> dict[str, object]:
    resources = [f"arn:aws:s3:::{BUCKET}", f"arn:aws:s3:::{BUCKET}/*"]
    return {"Effect": "Allow", "Action": [f"s3:{action}" for action in actions], "Resource": resources}


def attach_policy(work: Path, name: str, statements: list[Any]) -> None:
    (work / f"{name}.json").write_text(json.dumps({"Version": "2012-10-17", "Statement": statements}))
    minio.mc(f"admin policy create m {name}", work / f"{name}.json")
    minio.mc(f"admin policy attach m {name} --user", KEY[0])


def start_target(work: Path, locked: bool = False) -> None:
    """A versioned bucket, and credentials for it in the environment. Either a lock or their policy protects the versions."""
    minio.start(work)
    blocks = re.findall(r"```json\n(.*?)```", MANUAL.read_text(), re.DOTALL)
    statements = json.loads(next(block for block in blocks if "s3:DeleteObjectVersion" in block))["Statement"]
    if locked:
        statements = [statement for statement in statements if statement["Effect"] == "Allow"]
        statements.append(allow("DeleteObjectVersion", "GetObjectRetention"))
        minio.mc(f"mb --with-lock m/{BUCKET}")
        minio.mc(f"retention set --default compliance 1d m/{BUCKET}")
    else:
        minio.mc(f"mb m/{BUCKET}")
        minio.mc(f"version enable m/{BUCKET}")
    minio.mc("admin user add m", *KEY)
    attach_policy(work, "backup", statements)
    os.environ |= {"AWS_ACCESS_KEY_ID": KEY[0], "AWS_SECRET_ACCESS_KEY": KEY[1], "HOLDFAST_REMOTE_SECRET_KEY": KEY[1]}


def enable(holdfast: Holdfast) -> str:
    """Returns the protection that the command reports."""
    holdfast(*printed("remote create", {"KEY": KEY[0]}))
    enabled = json.loads(holdfast(*printed("backup enable --remote"), "--json"))
    expect(f"{minio.URL}/{BUCKET}" in enabled["recover_command"], f"the command to keep names the bucket: {enabled}")
    return str(enabled["protection"])


def catch_up(holdfast: Holdfast) -> None:
    holdfast(*printed("backup wait", {"24h": "170s"}))


def until_refilled(holdfast: Holdfast) -> None:
    def check() -> None:
        status = shown(holdfast, "backup status")
        expect(status["refill"] is None, f"the refill ends: {status}")

    eventually(check, 300)


def expect_objects(s3: Any, objects: dict[str, bytes]) -> None:
    """The names have the form BUCKET/KEY."""
    for name, content in objects.items():
        bucket, key = name.split("/", 1)
        expect(s3.get_object(Bucket=bucket, Key=key)["Body"].read() == content, f"{name} has its content")


class Host:
    """A host with two disks. The first of a site has the sync and web addresses, as if their DNS names pointed to it."""

    def __init__(self, work: Path, name: str, port: int, first: bool, single: bool = False) -> None:
        self.dir, self.log, self.config = work / name, work / f"{name}.log", work / f"{name}.toml"
        self.listen, self.s3 = f"127.0.0.1:{port}", f"http://127.0.0.1:{port + 1}"
        self.process: subprocess.Popen[bytes] | None = None
        keys: dict[str, object] = {"data": str(self.dir / "data"), "s3": self.s3.removeprefix("http://")}
        keys |= {"metrics": f"127.0.0.1:{port + 2}"}
        if first:
            keys |= {"sync": SERVER, "web": WEB}
        if single:
            keys |= {"ec": "1+1"}
        else:
            keys |= {"name": name, "roles": ["meta", "storage", "gateway"], "place": f"z/r/{name}", "listen": self.listen}
        lines = [f"{key} = {json.dumps(value)}" for key, value in keys.items()]
        lines += [f"[[device]]\ndir = '{self.dir}/disk-{disk}'" for disk in range(2)]
        self.dir.mkdir()
        self.config.write_text("\n".join(lines) + "\n")

    def start(self, *options: str) -> None:
        self.process = spawn(self.log, BINARY, "server", "--config", self.config, *options)

    def until_ready(self) -> None:
        eventually(lambda: expect(re.search("^ready ", self.log.read_text(), re.MULTILINE), f"{self.dir.name} is ready"))


def three_hosts(work: Path, site: str, port: int) -> list[Host]:
    return [Host(work, f"{site}-{number}", port + 10 * number, first=number == 0) for number in range(3)]


def start_and_join(holdfast: Holdfast, hosts: list[Host]) -> None:
    hosts[0].start()
    for host in hosts[1:]:
        token = eventually(lambda: holdfast(*printed("cluster token create", {"storage": "meta,storage,gateway"})))
        host.start("--join", hosts[0].listen, "--token", token.strip())
    eventually(lambda: expect(len(shown(holdfast, "status")["voters"]) == 3, "three voters"))


def destroy(hosts: list[Host]) -> None:
    processes = [host.process for host in hosts if host.process]
    for process in processes:
        process.kill()
    for process in processes:
        process.wait()
    for host in hosts:
        shutil.rmtree(host.dir)


class Load:
    """Writers that note when each write was acknowledged. A write may fail only after `ending` is set."""

    def __init__(self) -> None:
        self.ending = threading.Event()
        self.acknowledged: list[tuple[float, str, bytes]] = []

    def write(self, prefix: str, put: Callable[[str, bytes], object]) -> None:
        for number in itertools.count():
            name, content = f"{prefix}-{number}", random.randbytes(random.choice([100, 20_000, 200_000]))
            try:
                put(name, content)
            except Exception:
                if not self.ending.is_set():
                    raise
                return
            self.acknowledged.append((time.time() * 1000, name, content))
            # The pause bounds the amount of data on a fast machine.
            if self.ending.wait(0.1):
                return

    def before(self, time_ms: int) -> dict[str, bytes]:
        return {name: content for at_ms, name, content in self.acknowledged if at_ms < time_ms}


def put_object(s3: Any, name: str, content: bytes) -> None:
    bucket, key = name.split("/", 1)
    s3.put_object(Bucket=bucket, Key=key, Body=content)


def put_file(device: Device, name: str, content: bytes) -> None:
    # The rename keeps the daemon from sending half a file.
    draft = device.root.parent / "draft"
    draft.write_bytes(content)
    draft.rename(device.root / name.removeprefix(f"{SPACE}/"))
    device.hf("sync", "wait", "--timeout", "60")


def check_access(work: Path, host: Host, key: tuple[str, str], link: str) -> None:
    """Signs in, and uses the share, the link and the encrypted object."""
    body = json.dumps({"user": USER, "password": PASSWORD})
    session = curl(f"http://{WEB}/api/v1/session", "-i", "-H", "x-holdfast-csrf: 1", "--data-binary", "@-", stdin=body)
    expect("set-cookie:" in session.lower(), "the sign-in gives a session")
    guest = Device(work, f"guest-of-{host.dir.name}")
    guest.hf("login", SERVER, "--user", "guest", "--password-stdin", "--device", guest.name, stdin=PASSWORD)
    expect("plan.txt" in guest.hf("ls", f"{SPACE}/team"), "the share lists its file")
    expect(curl(f"{host.s3}{link}/plan.txt") == "the plan", "the link gives its file")
    secret = minio.client(host.s3, key).get_object(Bucket="load", Key="secret")
    expect((secret["ServerSideEncryption"], secret["Body"].read()) == ("AES256", random.Random(1).randbytes(200_000)), "it decrypts")


def test_a_lost_site_is_restored_onto_other_hosts(work: Path) -> None:
    start_target(work)
    old, holdfast = three_hosts(work, "old", 7400), holdfast_with(work / "old-operator")
    exports = dict(re.findall(r"export (\w+)=(\S+)", holdfast("cluster", "init", "--config", old[0].config)))
    key = (exports["AWS_ACCESS_KEY_ID"], exports["AWS_SECRET_ACCESS_KEY"])
    start_and_join(holdfast, old)
    eventually(lambda: expect(len(shown(holdfast, "status")["devices"]) == 6, "six disks"))
    holdfast("pool", "create", "--profile", "2+2", "--domain", "node", "--groups", "4")
    for host in old:
        host.until_ready()
    eventually(lambda: expect(shown(holdfast, "status")["healthy"], "the cluster is healthy"))
    recovery_key = shutil.copy(work / "old-operator/recovery.key", work / "recovery.key")

    for user in [USER, "guest"]:
        holdfast("user", "create", user, "--password-stdin", stdin=PASSWORD)
    laptop = Device(work, "laptop")
    laptop.join(create_space=True)
    laptop.write("team/plan.txt", b"the plan")
    laptop.wait()
    laptop.hf("share", SPACE, "guest", "--role", "viewer")
    link = urlsplit(laptop.hf("link", "create", f"{SPACE}/team").strip()).path
    clients = [minio.client(host.s3, key) for host in old]
    clients[0].create_bucket(Bucket="load")
    clients[0].put_object(Bucket="load", Key="secret", Body=random.Random(1).randbytes(200_000), ServerSideEncryption="AES256")

    load = Load()
    with ThreadPoolExecutor(4) as pool:
        writers = [pool.submit(load.write, f"load/s3-{number}", partial(put_object, s3)) for number, s3 in enumerate(clients)]
        writers.append(pool.submit(load.write, f"{SPACE}/hf", partial(put_file, laptop)))
        try:
            enable(holdfast)
            # The second recovery point needs the log as well as a snapshot.
            catch_up(holdfast)
            catch_up(holdfast)
            promised = load.before(shown(holdfast, "backup status")["recovery_point_ms"])
        finally:
            load.ending.set()
        destroy(old)
    for writer in writers:
        writer.result()
    shutil.rmtree(work / "old-operator")
    expect({"load/s3-0-0", "load/s3-1-0", "load/s3-2-0", f"{SPACE}/hf-0"} <= set(promised), "every writer is before the recovery point")

    # A running device would upload its files again, and hide that the restore lacks them.
    assert laptop.daemon
    laptop.daemon.send_signal(signal.SIGSTOP)
    new, holdfast = three_hosts(work, "new", 7500), holdfast_with(work / "new-operator")
    holdfast(*restore(recovery_key, new[0]))
    start_and_join(holdfast, new)
    for host in new:
        host.until_ready()
    expect_objects(minio.client(new[1].s3, key), promised)
    check_access(work, new[0], key, link)
    until_refilled(holdfast)
    holdfast(*printed("backup resume-jobs"))

    files = laptop.tree()
    laptop.daemon.send_signal(signal.SIGCONT)
    laptop.write("after.txt", b"after the restore")
    eventually(laptop.wait, 180)
    desktop = Device(work, "desktop")
    desktop.join()
    settle(laptop, desktop)
    desktop.expect_files({"after.txt": b"after the restore"})
    expect(files.items() <= desktop.tree().items(), "the files from after the recovery point come back from the laptop")
    desktop.stop()
    catch_up(holdfast)
    holdfast("backup", "verify", "--all")
    laptop.stop()
    destroy(new)

    # Two disks cannot hold the profile 2+2.
    single = Host(work, "single", 7600, first=True, single=True)
    holdfast = holdfast_with(single.dir / "data")
    run(BINARY, *restore(recovery_key, single))
    single.start()
    single.until_ready()
    s3, promised = minio.client(single.s3, key), promised | {f"{SPACE}/after.txt": b"after the restore"}
    expect_objects(s3, promised)
    check_access(work, single, key, link)
    until_refilled(holdfast)
    expect(shown(holdfast, "status")["profile"] == "1+1", "the pool has a profile that fits")
    put_object(s3, "load/last", random.randbytes(200_000))
    catch_up(holdfast)
    holdfast("backup", "verify", "--all")
    expect_objects(s3, promised)


def test_a_standby_takes_over_and_the_lost_site_comes_back(work: Path) -> None:
    start_target(work)
    main, other = Host(work, "main", 7400, first=True, single=True), Host(work, "other", 7500, first=True, single=True)
    at_main, at_other = (holdfast_with(host.dir / "data") for host in (main, other))
    os.environ |= {"HOLDFAST_ACCESS_KEY": ROOT_KEY[0], "HOLDFAST_SECRET_KEY": ROOT_KEY[1]}
    main.start()
    main.until_ready()
    objects = {"box/first": random.Random(1).randbytes(200_000), "box/second": random.Random(2).randbytes(200_000)}
    minio.client(main.s3, ROOT_KEY).create_bucket(Bucket="box")
    put_object(minio.client(main.s3, ROOT_KEY), "box/first", objects["box/first"])
    enable(at_main)
    catch_up(at_main)
    recovery_key, example = shutil.copy(main.dir / "data/recovery.key", work), "/etc/holdfast/holdfast.toml"

    def recover(host: Host, ending: str) -> list[str]:
        return printed("recover --from-backup", {"recovery.key": recovery_key, example: host.config}, ending, SITES)

    standby = spawn(work / "standby.log", BINARY, *recover(other, "west"))
    eventually(lambda: expect("at most" in at_main("backup", "status"), "the main site shows the standby"))
    at_main(*printed("backup hand-over", page=SITES))
    at_main(*printed("backup hand-over", ending="--cancel", page=SITES))
    assert main.process
    main.process.kill()
    standby.terminate()
    expect(standby.wait() == 0, "the standby stops")
    expect("used for 1 of 1" in run(BINARY, *recover(other, example), "--force"), "the promotion uses the standby")
    other.start()
    other.until_ready()
    eventually(lambda: put_object(minio.client(other.s3, ROOT_KEY), "box/second", objects["box/second"]))

    at_other(*printed("backup hand-over", page=SITES))
    expect("no change was lost" in run(BINARY, *recover(main, "--keep-disks"), "--discard-unsaved"), "the move is whole")
    destroy([other])
    main.log.unlink()
    main.start()
    main.until_ready()
    expect_objects(minio.client(main.s3, ROOT_KEY), objects)


def test_a_small_file_comes_back_without_the_rest_of_its_pack(work: Path) -> None:
    start_target(work)
    start_server(work, "site", 9000)
    holdfast, s3 = holdfast_with(work / "site"), minio.client("http://127.0.0.1:9000", ROOT_KEY)
    s3.create_bucket(Bucket="box")
    content = random.randbytes(100_000)
    put_object(s3, "box/small", content)
    enable(holdfast)
    # Another partition does not have the chunk, so it must come from the backup.
    holdfast("partition", "add")
    holdfast("partition", "close", "0")
    catch_up(holdfast)
    job = shown(holdfast, "backup restore box/small --to other")
    expect(job["fetched_bytes"] == len(content), f"only the chunk is fetched: {job}")
    expect_objects(s3, {"other/small": content})


def attack() -> None:
    """Does all the harm that the cluster's credentials allow."""
    s3, root = minio.client(minio.URL, KEY), minio.client(minio.URL, minio.KEY)
    for version in root.list_object_versions(Bucket=BUCKET)["Versions"]:
        with pytest.raises(s3.exceptions.ClientError):
            s3.delete_object(Bucket=BUCKET, Key=version["Key"], VersionId=version["VersionId"])
    for number, entry in enumerate(s3.list_objects_v2(Bucket=BUCKET)["Contents"]):
        s3.put_object(Bucket=BUCKET, Key=entry["Key"], Body=random.randbytes(entry["Size"]), ChecksumAlgorithm="CRC32")
        if number % 2:
            s3.delete_object(Bucket=BUCKET, Key=entry["Key"])


def test_a_repeated_enable_reports_the_current_protection(work: Path) -> None:
    start_target(work)
    minio.mc(f"version suspend m/{BUCKET}")
    start_server(work, "old", 9000)
    holdfast = holdfast_with(work / "old")
    assert enable(holdfast) == "none"
    minio.mc(f"version enable m/{BUCKET}")
    assert "keeps versions that these credentials cannot delete" in holdfast(*printed("backup enable --remote"))
    catch_up(holdfast)
    holdfast("backup", "verify")


@pytest.mark.parametrize("protection", ["versioned", "locked"])
def test_a_rollback_undoes_an_attack_with_the_clusters_credentials(work: Path, protection: str) -> None:
    start_target(work, locked=protection == "locked")
    server, holdfast = start_server(work, "old", 9000), holdfast_with(work / "old")
    s3 = minio.client("http://127.0.0.1:9000", ROOT_KEY)
    s3.create_bucket(Bucket="box")
    objects = {f"box/{size}": random.randbytes(size) for size in [10, 100_000, 300_000, 6_000_000]}
    for name, content in objects.items():
        put_object(s3, name, content)
    reported = enable(holdfast)
    expect(reported == protection, f"the protection is {protection}, not {reported}")
    catch_up(holdfast)
    server.kill()
    server.wait()
    recovery_key = shutil.copy(work / "old/recovery.key", work / "recovery.key")
    shutil.rmtree(work / "old")

    # A store may give its versions' times in whole seconds.
    intact = int(time.time()) + 1
    eventually(lambda: expect(time.time() > intact + 1, "the next second begins"))
    attack()
    new = Host(work, "new", 7400, first=False, single=True)
    with pytest.raises(Failure, match="there is no backup at this location|does not open this backup"):
        run(BINARY, *restore(recovery_key, new))

    attach_policy(work, "rollback", [allow("GetBucketVersioning", "ListBucketVersions", "GetObjectVersion")])
    example, to = "2026-03-01T12:00:00Z", f"{datetime.fromtimestamp(intact, UTC):%Y-%m-%dT%H:%M:%SZ}"
    planned = json.loads(run(BINARY, *printed("backup rollback", {example: to}, ending="--dry-run"), "--json"))
    done = json.loads(run(BINARY, *printed("backup rollback", {example: to}, ending=example), "--json"))
    expect(planned["restored"] == done["restored"] > 0, f"the dry run changes nothing: {planned}, then {done}")
    run(BINARY, *printed("recover --from-backup", {"recovery.key": recovery_key}, ending="--drill"), "--read-all")
    run(BINARY, *restore(recovery_key, new))
    new.start()
    new.until_ready()
    expect_objects(minio.client(new.s3, ROOT_KEY), objects)
    holdfast = holdfast_with(new.dir / "data")
    until_refilled(holdfast)
    catch_up(holdfast)
    holdfast("backup", "verify", "--all")
