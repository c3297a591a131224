"""Gives the real MinIO and Holdfast the same variables and random operations, and compares their events field by field."""

import json
import random
import re
import threading
from collections.abc import Callable
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import quote

import pytest
from confluent_kafka import Consumer, TopicPartition

from integrations.test_events import make_certificates, read_nats, start_kafka, start_nats
from support.brokers import PASSWORD, Broker, Event, Mosquitto, RabbitMq, Redis
from support.sandbox import BINARY, ROOT_KEY, curl, eventually, expect, run, s3, spawn

SEED, ROUNDS = 1, 8
KEYS = ["plain", "a b.txt", "a+b.txt", "in/café ☕.txt", "100%25&x=y?#", "star*~(it's)!", "in/deep/er/f", 'quote"<tag>']
PORTS = {"minio": 9000, "holdfast": 9100}
SIGNING = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", ":".join(ROOT_KEY), "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]

# The differences that docs/reference/events.md lists, and the fields whose values differ between any two servers.
ONLY_PRESENT = {"eventTime", "sequencer", "versionId", "principalId", "awsRegion", "region", "configurationId", "sourceIPAddress"}
ONLY_PRESENT |= {"host", "userAgent", "x-amz-id-2", "x-amz-request-id"}
LEFT_OUT = {"x-minio-deployment-id", "x-minio-origin-endpoint", "content-length"}


def comparable(value: object) -> object:
    if isinstance(value, list):
        return [comparable(each) for each in value]
    if not isinstance(value, dict):
        return value
    kept = {name: each for name, each in value.items() if name not in LEFT_OUT and (name, each) != ("size", 0)}
    return {name: name in ONLY_PRESENT or comparable(each) for name, each in kept.items()}


def by_key(events: list[Event]) -> list[object]:
    """Only the events of one key have an order."""

    def place(event: Event) -> tuple[str, str]:
        s3 = event["Records"][0]["s3"]
        return s3["bucket"]["name"], s3["object"]["key"]

    return [comparable(event) for event in sorted(events, key=place)]


class Store:
    def __init__(self, work: Path, name: str, brokers: dict[str, Broker], kafka: str) -> None:
        self.url, self.name, self.work = f"http://127.0.0.1:{PORTS[name]}", name, work
        self.versions: dict[tuple[str, str], list[str]] = {}
        posted: list[Event] = []

        class Webhook(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                event = json.loads(self.rfile.read(int(self.headers["content-length"])))
                posted.append(event | {"authorization": self.headers["authorization"]})
                self.send_response(200)
                self.end_headers()

        threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", PORTS[name] + 9), Webhook).serve_forever, daemon=True).start()
        self.targets = {(kind, "APP"): broker.minio_settings(name) for kind, broker in brokers.items()} | {
            ("webhook", "APP"): {"ENDPOINT": f"http://127.0.0.1:{PORTS[name] + 9}/", "AUTH_TOKEN": "token"},
            ("redis", "_"): brokers["redis"].minio_settings(f"{name}-names") | {"FORMAT": "namespace"},
            ("kafka", "APP"): {"BROKERS": kafka, "TOPIC": name},
            ("nats", "APP"): {"ADDRESS": "localhost:4222", "SUBJECT": f"s3.{name}", "JETSTREAM": "on"}
            | {"USERNAME": "events", "PASSWORD": PASSWORD},
        }
        self.readers: dict[str, Callable[[], list[Event]]] = {
            "webhook": lambda: posted,
            "listener": self.heard,
            "kafka": partial(read_kafka, kafka, name),
            "nats": lambda: [json.loads(message) for message in read_nats(False, None, f"s3.{name}")],
        }
        for kind, broker in brokers.items():
            self.readers[kind] = partial(self.accumulate, [], broker)
        for read in self.readers.values():
            assert read() == []

    def accumulate(self, events: list[Event], broker: Broker) -> list[Event]:
        events += broker.take(self.name)
        return events

    def heard(self) -> list[Event]:
        lines = [line for log in sorted(self.work.glob(f"{self.name}-*.heard")) for line in log.read_text().split("\n")[:-1]]
        return [{"Records": json.loads(line)["Records"]} for line in lines]

    def start(self, *program: str | Path) -> None:
        variables = [f"MINIO_ROOT_USER={ROOT_KEY[0]}", f"MINIO_ROOT_PASSWORD={ROOT_KEY[1]}", "MINIO_BROWSER=off", "MINIO_UPDATE=off"]
        for (kind, target), settings in self.targets.items():
            suffix = "" if target == "_" else f"_{target}"
            variables += [f"MINIO_NOTIFY_{kind.upper()}_{name}{suffix}={value}" for name, value in (settings | {"ENABLE": "on"}).items()]
        arguments = ["server", self.work / self.name, "--address", self.url.removeprefix("http://")]
        spawn(self.work / f"{self.name}.log", "env", f"HOME={self.work}", *variables, *program, *arguments)  # type: ignore[arg-type]
        eventually(lambda: s3(ROOT_KEY, f"{self.url}/"))
        alias = f"MC_HOST_s=http://{':'.join(ROOT_KEY)}@{self.url.removeprefix('http://')}"
        mc = partial(run, "env", f"HOME={self.work}", alias, "mc")
        for bucket in "flat", "versioned":
            eventually(partial(mc, "mb", f"s/{bucket}", *(["--with-versioning"] if bucket == "versioned" else [])))
            for kind, target in self.targets:
                mc("event", "add", f"s/{bucket}", f"arn:minio:sqs::{target}:{kind}")
            log, events = self.work / f"{self.name}-{bucket}.heard", "events=s3%3AObjectCreated%3A%2A&events=s3%3AObjectRemoved%3A%2A"
            spawn(log, "curl", "-sN", "--noproxy", "*", *SIGNING, f"{self.url}/{bucket}?{events}")
            eventually(lambda log=log: expect(log.read_text() != "", "the listener has a sign of life"))  # type: ignore[misc]

    def send(self, method: str, path: str, query: str = "", body: str = "", *headers: str) -> str:
        options = [word for header in ("Content-Type: text/plain", *headers) for word in ("-H", header)]
        return curl(f"{self.url}/{quote(path)}{query}", "-i", "-X", method, *SIGNING, *options, "--data-binary", "@-", stdin=body)

    def operate(self, operation: str, bucket: str, key: str, body: str) -> None:
        path, versions = f"{bucket}/{key}", self.versions.setdefault((bucket, key), [])
        answer = ""
        if operation == "put":
            answer = self.send("PUT", path, "", body, "Cache-Control: no-cache", f"x-amz-meta-body-size: {len(body)}")
        elif operation == "copy":
            answer = self.send("PUT", path, "", "", "x-amz-copy-source: /flat/source")
        elif operation == "parts":
            upload = re.findall("<UploadId>(.*?)<", self.send("POST", path, "?uploads="))[0]
            etag = re.findall(r"(?im)^etag: (.*)", self.send("PUT", path, f"?partNumber=1&uploadId={upload}", body))[0]
            parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
            answer = self.send("POST", path, f"?uploadId={upload}", parts)
        elif operation == "tag":
            self.send("PUT", path, "?tagging=", "<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
        elif operation == "untag":
            self.send("DELETE", path, "?tagging=")
        elif operation == "delete version" and len(versions) > 1:
            self.send("DELETE", path, f"?versionId={versions.pop(0)}")
        else:
            self.send("DELETE", path)
        versions += re.findall(r"(?im)^x-amz-version-id: (\S+)", answer)


def read_kafka(address: str, topic: str) -> list[Event]:
    consumer = Consumer({"bootstrap.servers": address, "group.id": "check", "allow.auto.create.topics": True})
    partitions = consumer.list_topics(topic, timeout=10).topics[topic].partitions
    consumer.assign([TopicPartition(topic, number, 0) for number in partitions])
    records = consumer.consume(1000, timeout=1)
    consumer.close()
    return [json.loads(record.value() or b"") | {"record key": record.key()} for record in records]


@pytest.mark.long
@pytest.mark.needs("minio", "mc", "mosquitto", "nats-server", "rabbitmq", "redis")
def test_listeners_and_targets_get_the_events_that_minio_sends(work: Path) -> None:
    make_certificates(work)
    redis = Redis(work)
    brokers = {"amqp": RabbitMq(work), "mqtt": Mosquitto(work), "redis": redis}
    for broker in brokers.values():
        broker.start()
    start_nats(work, tls=False)
    kafka = start_kafka(work)[1]
    stores = [Store(work, name, brokers, kafka) for name in PORTS]
    stores[0].start("minio")
    stores[1].start(BINARY)

    choices, existing, count = random.Random(SEED), set[tuple[str, str]](), 0

    def has_all(read: Callable[[], list[Event]], name: str) -> list[Event]:
        events = read()
        expect(len(events) >= count, f"{name} has {count} events, not {len(events)}")
        return events

    for number in range(ROUNDS):
        operations = [("put", "flat", "source", "text")] if number == 0 else []
        for place in [(bucket, key) for bucket in ("flat", "versioned") for key in KEYS]:
            operation = choices.choice(["put", "copy", "parts"] + ["tag", "untag", "delete", "delete version"] * (place in existing))
            operations.append((operation, *place, "x" * choices.choice([0, 1, 5000])))
            existing = existing - {place} if operation.startswith("delete") else existing | {place}
        count += len(operations)
        for store in stores:
            for step in operations:
                store.operate(*step)
        # An event lacks the metadata of a version that is already gone, so each round waits for its events.
        for kind in stores[0].readers:
            theirs, ours = (by_key(eventually(partial(has_all, store.readers[kind], f"{store.name}'s {kind}"), 30)) for store in stores)
            for own, other in zip(ours, theirs, strict=True):
                expect(own == other, f"{kind} to get in round {number}\n{other}, and not\n{own}")

        def check_names() -> None:
            theirs, ours = ({key: json.loads(text) for key, text in redis.call("HGETALL", f"{name}-names").items()} for name in PORTS)
            assert comparable(ours) == comparable(theirs) and ours

        eventually(check_names, 10)
