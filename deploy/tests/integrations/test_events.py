"""Checks that bucket events reach real NATS, RabbitMQ, Mosquitto and Redis servers, and the mock Kafka broker of librdkafka."""

import asyncio
import json
import os
import signal
import ssl
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

import nats
import pytest
from confluent_kafka import Consumer, TopicPartition

from support.brokers import PASSWORD, Broker, Mosquitto, RabbitMq, Redis
from support.sandbox import BINARY, ROOT_KEY, eventually, expect, run, s3, spawn, start_server

KEYS = 5
ROUNDS = 4

MOCK_KAFKA = """
import confluent_kafka, signal
producer = confluent_kafka.Producer({"test.mock.num.brokers": 3})
brokers = producer.list_topics("events", timeout=10).brokers.values()
print("brokers", ",".join(f"{broker.host}:{broker.port}" for broker in brokers), flush=True)
signal.pause()
"""


def subscribe(work: Path, bucket: str, *target: str) -> None:
    run(BINARY, "webhook", "--data", work / "data", "create", bucket, *target)
    s3(ROOT_KEY, f"http://127.0.0.1:9000/{bucket}", put="")
    queue = f"<Queue>arn:aws:sqs:us-east-1:000000000000:{bucket}</Queue><Event>s3:ObjectCreated:*</Event>"
    document = f"<NotificationConfiguration><QueueConfiguration>{queue}</QueueConfiguration></NotificationConfiguration>"
    s3(ROOT_KEY, f"http://127.0.0.1:9000/{bucket}?notification=", put=document)


def write_round(bucket: str, number: int) -> None:
    """An object's size tells its round."""
    for key in range(KEYS):
        s3(ROOT_KEY, f"http://127.0.0.1:9000/{bucket}/k{key}", put="x" * number)


def expect_rounds(read: Callable[[], list[bytes]], rounds: int) -> None:
    def check() -> None:
        objects = [json.loads(message)["Records"][0]["s3"]["object"] for message in read()]
        for key in range(KEYS):
            sizes = [each["size"] for each in objects if each["key"] == f"k{key}"]
            firsts = list(dict.fromkeys(sizes))
            expect(firsts == list(range(1, rounds + 1)) and sizes[-1] == rounds, f"every event in order, not {sizes}")

    eventually(check)


def delivery_failures(work: Path) -> list[str]:
    return [line for line in (work / "data.log").read_text().splitlines() if "subscription=" in line and "error=" in line]


def expect_logged(work: Path, text: str) -> None:
    eventually(lambda: expect(any(text in line for line in delivery_failures(work)), f"the log says {text!r}"))


def start_nats(work: Path, tls: bool) -> subprocess.Popen[bytes]:
    certificate = ["--tls", "--tlscert", str(work / "broker.pem"), "--tlskey", str(work / "broker.key")] if tls else []
    login = ["--user", "events", "--pass", PASSWORD]
    log = work / "nats.log"
    log.write_text("")
    broker = spawn(log, "nats-server", "-a", "127.0.0.1", "-js", "-sd", work / "nats", *certificate, *login)
    eventually(lambda: expect("Server is ready" in log.read_text(), "NATS is up"))
    return broker


def read_nats(tls: bool, bucket: str | None, subject: str = "s3.events") -> list[bytes]:
    """Creates the stream if it does not exist."""

    async def read() -> list[bytes]:
        url, context = ("tls://localhost:4222", ssl.create_default_context()) if tls else ("nats://localhost:4222", None)
        client = await nats.connect(url, user="events", password=PASSWORD, tls=context)
        streams = client.jetstream()
        name = subject.replace(".", "-")
        info = await streams.add_stream(name=name, subjects=[subject])
        messages = [(await streams.get_msg(name, number + 1)).data or b"" for number in range(info.state.messages)]
        await client.close()
        return messages

    return [message for message in asyncio.run(read()) if bucket in (None, json.loads(message)["Records"][0]["s3"]["bucket"]["name"])]


def subscribe_to_nats(work: Path, tls: bool, bucket: str, servers: str = "localhost") -> None:
    subscribe(work, bucket, f"{'nats+tls' if tls else 'nats'}://events@{servers}/s3.events", "--secret", PASSWORD)


def start_kafka(work: Path) -> tuple[subprocess.Popen[bytes], str]:
    """Returns the mock and its brokers' addresses."""
    log = work / "kafka.log"
    broker = spawn(log, sys.executable, "-c", MOCK_KAFKA)
    eventually(lambda: expect("\nbrokers " in "\n" + log.read_text(), "the mock broker runs"))
    return broker, next(line.split()[1] for line in log.read_text().splitlines() if line.startswith("brokers "))


def make_certificates(work: Path) -> None:
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    authority = ["-subj", "/CN=ca", "-addext", "keyUsage=keyCertSign"]
    run(*request, *authority, "-keyout", work / "ca.key", "-out", work / "ca.pem")
    leaf = ["-subj", "/CN=broker", "-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=CA:FALSE"]
    signer = ["-CA", str(work / "ca.pem"), "-CAkey", str(work / "ca.key")]
    run(*request, *leaf, *signer, "-keyout", work / "broker.key", "-out", work / "broker.pem")
    os.environ["SSL_CERT_FILE"] = str(work / "ca.pem")


@pytest.fixture
def server(work: Path) -> subprocess.Popen[bytes]:
    """A server that trusts the brokers' certificate."""
    make_certificates(work)
    return start_server(work, "data", 9000)


@pytest.mark.needs("nats-server")
@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_nats_gets_every_event_in_order_despite_outages(work: Path, server: subprocess.Popen[bytes], tls: bool) -> None:
    read = partial(read_nats, tls, "to-nats")
    broker = start_nats(work, tls)
    subscribe_to_nats(work, tls, "to-nats")
    write_round("to-nats", 1)
    expect_logged(work, "no JetStream stream has the subject s3.events")
    expect_rounds(read, 1)

    broker.kill()
    broker.wait()
    for number in range(2, ROUNDS + 1):
        write_round("to-nats", number)
    server.kill()
    server.wait()
    start_server(work, "data", 9000)
    expect_logged(work, "Connection refused")
    start_nats(work, tls)
    expect_rounds(read, ROUNDS)
    expect(PASSWORD not in (work / "data.log").read_text(), "no password in the log")


@pytest.mark.needs("nats-server")
@pytest.mark.usefixtures("server")
@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
def test_nats_delivery_never_fails_while_one_of_two_servers_is_down(work: Path, tls: bool) -> None:
    start_nats(work, tls)
    assert read_nats(tls, "to-nats-0") == []
    # Each target connects by itself, and tries the servers in random order.
    buckets = [f"to-nats-{number}" for number in range(6)]
    for bucket in buckets:
        subscribe_to_nats(work, tls, bucket, "localhost:4223,localhost:4222")
        write_round(bucket, 1)
    for bucket in buckets:
        expect_rounds(partial(read_nats, tls, bucket), 1)
    assert delivery_failures(work) == []


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize("brokers_hang", [pytest.param(False, id="healthy"), pytest.param(True, id="hanging", marks=pytest.mark.long)])
def test_kafka_gets_every_event_in_order(work: Path, brokers_hang: bool) -> None:
    broker, address = start_kafka(work)

    def read() -> list[bytes]:
        consumer = Consumer({"bootstrap.servers": address, "group.id": "check"})
        partitions = consumer.list_topics("events", timeout=10).topics["events"].partitions
        consumer.assign([TopicPartition("events", number, 0) for number in partitions])
        records = consumer.consume(1000, timeout=2)
        consumer.close()
        places = {(record.key(), record.partition()) for record in records}
        expect(len(places) == len({key for key, _ in places}), "one partition for each key")
        expect(all((key or b"").startswith(b"to-kafka/k") for key, _ in places), "BUCKET/KEY as the record's key")
        return [record.value() or b"" for record in records]

    subscribe(work, "to-kafka", f"kafka://{address}/events")
    write_round("to-kafka", 1)
    expect_rounds(read, 1)
    if brokers_hang:
        broker.send_signal(signal.SIGSTOP)
    for number in range(2, ROUNDS + 1):
        write_round("to-kafka", number)
    if brokers_hang:
        expect_logged(work, "the broker did not answer")
        broker.send_signal(signal.SIGCONT)
    expect_rounds(read, ROUNDS)


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(
    "kind",
    [
        pytest.param(Mosquitto, marks=pytest.mark.needs("mosquitto")),
        pytest.param(Redis, marks=pytest.mark.needs("redis")),
        pytest.param(RabbitMq, marks=[pytest.mark.needs("rabbitmq"), pytest.mark.long]),
    ],
)
def test_a_broker_gets_every_event_in_order_despite_an_outage(work: Path, kind: type[Broker]) -> None:
    broker = kind(work)
    broker.start()
    taken: dict[str, list[bytes]] = {"plain": [], "secure": []}

    def read(bucket: str) -> list[bytes]:
        taken[bucket] += [json.dumps(event).encode() for event in broker.take(bucket)]
        return taken[bucket]

    for bucket in taken:
        assert kind is RabbitMq or read(bucket) == []
        subscribe(work, bucket, broker.url(bucket, tls=bucket == "secure"), "--secret", "wrong" if bucket == "plain" else PASSWORD)
        write_round(bucket, 1)
    expect_logged(work, 'bucket="plain"')
    if kind is RabbitMq:
        expect_logged(work, "no queue is bound")
    run(BINARY, "webhook", "--data", work / "data", "create", "plain", broker.url("plain", tls=False), "--secret", PASSWORD)
    for bucket in taken:
        expect_rounds(partial(read, bucket), 1)

    broker.stop()
    for number in range(2, ROUNDS + 1):
        for bucket in taken:
            write_round(bucket, number)
    expect_logged(work, "Connection refused")
    broker.start()
    for bucket in taken:
        expect_rounds(partial(read, bucket), ROUNDS)
    expect(PASSWORD not in (work / "data.log").read_text(), "no password in the log")
