"""Checks that bucket events reach NATS JetStream and Kafka. Run it through deploy/tests/events."""

import asyncio
import json
import os
import secrets
import signal
import ssl
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import nats
from confluent_kafka import Consumer, TopicPartition
from sandbox import BINARY, ROOT_KEY, eventually, expect, passed, run, s3, spawn, start_server, workspace

PASSWORD = secrets.token_hex(8)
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


def expect_logged(work: Path, text: str) -> None:
    eventually(lambda: expect(text in (work / "data.log").read_text(), f"the log says {text!r}"))


def start_nats(work: Path) -> subprocess.Popen[bytes]:
    tls = ["--tls", "--tlscert", str(work / "nats.pem"), "--tlskey", str(work / "nats.key")]
    login = ["--user", "events", "--pass", PASSWORD]
    return spawn(work / "nats.log", "nats-server", "-a", "127.0.0.1", "-js", "-sd", work / "nats", *tls, *login)


async def read_stream() -> list[bytes]:
    """Creates the stream if it does not exist."""
    client = await nats.connect("tls://localhost:4222", user="events", password=PASSWORD, tls=ssl.create_default_context())
    streams = client.jetstream()
    info = await streams.add_stream(name="events", subjects=["s3.events"])
    messages = [(await streams.get_msg("events", number + 1)).data or b"" for number in range(info.state.messages)]
    await client.close()
    return messages


def make_certificates(work: Path) -> None:
    request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes"]
    authority = ["-subj", "/CN=ca", "-addext", "keyUsage=keyCertSign"]
    run(*request, *authority, "-keyout", work / "ca.key", "-out", work / "ca.pem")
    leaf = ["-subj", "/CN=nats", "-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=CA:FALSE"]
    signer = ["-CA", str(work / "ca.pem"), "-CAkey", str(work / "ca.key")]
    run(*request, *leaf, *signer, "-keyout", work / "nats.key", "-out", work / "nats.pem")
    os.environ["SSL_CERT_FILE"] = str(work / "ca.pem")


def check_nats(work: Path, server: subprocess.Popen[bytes]) -> None:
    def read() -> list[bytes]:
        return asyncio.run(read_stream())

    broker = start_nats(work)
    subscribe(work, "to-nats", "nats+tls://events@localhost/s3.events", "--secret", PASSWORD)
    write_round("to-nats", 1)
    expect_logged(work, "no JetStream stream has the subject s3.events")
    expect_rounds(read, 1)
    passed("NATS over TLS with a password: events wait until a stream stores them")

    broker.kill()
    broker.wait()
    for number in range(2, ROUNDS + 1):
        write_round("to-nats", number)
    server.kill()
    server.wait()
    start_server(work, "data", 9000)
    expect_logged(work, "Connection refused")
    start_nats(work)
    eventually(lambda: expect((work / "nats.log").read_text().count("Server is ready") == 2, "NATS is up again"))
    expect_rounds(read, ROUNDS)
    expect(PASSWORD not in (work / "data.log").read_text(), "no password in the log")
    passed("NATS: nothing is lost or reordered while the broker is down and Holdfast is killed")


def check_kafka(work: Path) -> None:
    log = work / "kafka.log"
    broker = spawn(log, sys.executable, "-c", MOCK_KAFKA)
    eventually(lambda: expect("\nbrokers " in "\n" + log.read_text(), "the mock broker runs"))
    address = next(line.split()[1] for line in log.read_text().splitlines() if line.startswith("brokers "))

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
    broker.send_signal(signal.SIGSTOP)
    for number in range(2, ROUNDS + 1):
        write_round("to-kafka", number)
    expect_logged(work, "the broker did not answer")
    broker.send_signal(signal.SIGCONT)
    expect_rounds(read, ROUNDS)
    passed("Kafka: nothing is lost or reordered while the brokers hang")


def main() -> None:
    with workspace() as work:
        make_certificates(work)
        check_nats(work, start_server(work, "data", 9000))
        check_kafka(work)


if __name__ == "__main__":
    main()
