"""Debian's RabbitMQ, Redis and Mosquitto. Each has a plain and a TLS port, needs a password, and keeps its data in a restart."""

import json
import secrets
import socket
import subprocess
from abc import ABC, abstractmethod
from pathlib import Path
from typing import Any

import pika

from support.sandbox import eventually, expect, run, spawn
from support.tools import require

USER, PASSWORD = "events", secrets.token_hex(8)

Event = dict[str, Any]


def program(tool: str, path: str) -> list[str]:
    """The command for a program of an unpacked package."""
    root = require(tool)
    return ["env", f"LD_LIBRARY_PATH={':'.join(map(str, root.glob('lib/*-linux-gnu')))}", str(root / path)]


class Broker(ABC):
    """Needs the files of `make_certificates` in `work`. A channel is a queue, a topic or a key."""

    port: int
    process: subprocess.Popen[bytes]

    def __init__(self, work: Path) -> None:
        self.work, self.home = work, work / type(self).__name__.lower()
        self.home.mkdir()
        self.certificate, self.key = work / "broker.pem", work / "broker.key"

    def start(self) -> None:
        self.process = spawn(self.home.with_suffix(".log"), *self.command())
        for port in self.port, self.port + 1:
            eventually(lambda port=port: expect(self.listens(port), f"the broker listens on {port}"))  # type: ignore[misc]

    @staticmethod
    def listens(port: int) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()

    def address(self, scheme: str, tls: bool) -> str:
        return f"{scheme}{'+tls' if tls else ''}://{USER}@localhost:{self.port + tls}"

    @abstractmethod
    def command(self) -> list[str]: ...

    @abstractmethod
    def url(self, channel: str, tls: bool) -> str: ...

    @abstractmethod
    def minio_settings(self, channel: str) -> dict[str, str]:
        """The variables without `MINIO_NOTIFY_TYPE_` and the id."""

    @abstractmethod
    def take(self, channel: str) -> list[Event]:
        """Removes the channel's events. The first call creates it."""


class RabbitMq(Broker):
    port = 5672
    plain_url = f"amqp://{USER}:{PASSWORD}@localhost:{port}"

    def command(self) -> list[str]:
        root = require("rabbitmq")
        # Debian's own script names the directory of an installed Erlang.
        erts = next(root.glob("lib/erlang/erts-*/bin"))
        (self.home / "erl").write_text(f'#!/bin/sh\nROOTDIR={erts.parents[1]} BINDIR={erts} EMU=beam PROGNAME=erl exec {erts}/erlexec "$@"\n')
        (self.home / "erl").chmod(0o755)
        run(erts / "epmd", "-daemon")
        (self.home / "rabbitmq.conf").write_text(
            f"default_user = {USER}\ndefault_pass = {PASSWORD}\nlisteners.ssl.default = {self.port + 1}\n"
            f"ssl_options.certfile = {self.certificate}\nssl_options.keyfile = {self.key}\n"
        )
        paths = {"CONFIG_FILE": "rabbitmq.conf", "MNESIA_BASE": "data", "LOG_BASE": "log", "ENABLED_PLUGINS_FILE": "plugins"}
        variables = [f"RABBITMQ_{name}={self.home / path}" for name, path in paths.items()]
        variables += [f"HOME={self.home}", f"PATH={self.home}:/usr/bin:/bin", "RABBITMQ_NODENAME=rabbit@localhost"]
        return ["env", "-C", str(self.home), *variables, str(next(root.glob("lib/rabbitmq/lib/*/sbin/rabbitmq-server")))]

    def url(self, channel: str, tls: bool) -> str:
        return f"{self.address('amqp', tls)}?exchange={channel}&type=fanout"

    def minio_settings(self, channel: str) -> dict[str, str]:
        return {"URL": self.plain_url, "EXCHANGE": channel, "EXCHANGE_TYPE": "fanout", "DURABLE": "on"}

    def take(self, channel: str) -> list[Event]:
        events = []
        with pika.BlockingConnection(pika.URLParameters(self.plain_url)) as connection:
            link = connection.channel()
            link.exchange_declare(channel, "fanout", durable=True)
            link.queue_declare(channel, durable=True)
            link.queue_bind(channel, channel)
            while True:
                _, properties, body = link.basic_get(channel, auto_ack=True)
                if properties is None or body is None:
                    break
                events.append(json.loads(body) | {"headers": properties.headers, "type": properties.content_type})
        return events


class Mosquitto(Broker):
    port = 1883

    def command(self) -> list[str]:
        run(*program("mosquitto", "bin/mosquitto_passwd"), "-c", "-b", self.home / "passwords", USER, PASSWORD)
        (self.home / "mosquitto.conf").write_text(
            f"user root\npassword_file {self.home}/passwords\npersistence true\npersistence_location {self.home}/\n"
            f"listener {self.port}\nlistener {self.port + 1}\ncertfile {self.certificate}\nkeyfile {self.key}\n"
        )
        return [*program("mosquitto", "sbin/mosquitto"), "-c", str(self.home / "mosquitto.conf")]

    def url(self, channel: str, tls: bool) -> str:
        return f"{self.address('mqtt', tls)}/s3/{channel}"

    def minio_settings(self, channel: str) -> dict[str, str]:
        return {"BROKER": f"tcp://localhost:{self.port}", "TOPIC": f"s3/{channel}", "QOS": "1", "USERNAME": USER, "PASSWORD": PASSWORD}

    def take(self, channel: str) -> list[Event]:
        # The broker keeps the messages for this session. The program fails after its second of waiting.
        session = ["-u", USER, "-P", PASSWORD, "-c", "-i", channel, "-q", "1", "-t", f"s3/{channel}", "-W", "1"]
        done = subprocess.run([*program("mosquitto", "bin/mosquitto_sub"), *session], capture_output=True, check=False)
        return [json.loads(line) for line in done.stdout.splitlines()]


class Redis(Broker):
    port = 6379

    def command(self) -> list[str]:
        # The package has one program, whose name says what it does.
        *environment, path = program("redis", "bin/redis-check-rdb")
        server = self.home / "redis-server"
        server.unlink(missing_ok=True)
        server.symlink_to(path)
        (self.home / "redis.conf").write_text(
            f"dir {self.home}\nappendonly yes\nuser default off\nuser {USER} on >{PASSWORD} ~* +@all\n"
            f"tls-port {self.port + 1}\ntls-auth-clients no\ntls-cert-file {self.certificate}\ntls-key-file {self.key}\n"
        )
        return [*environment, str(server), str(self.home / "redis.conf")]

    def url(self, channel: str, tls: bool) -> str:
        return f"{self.address('redis', tls)}?key={channel}"

    def minio_settings(self, channel: str) -> dict[str, str]:
        return {"ADDRESS": f"localhost:{self.port}", "KEY": channel, "FORMAT": "access", "USER": USER, "PASSWORD": PASSWORD}

    def call(self, *words: str) -> Any:
        return json.loads(run(*program("redis", "bin/redis-cli"), "--user", USER, "--pass", PASSWORD, "--json", *words))

    def take(self, channel: str) -> list[Event]:
        entries = [json.loads(text) for text in self.call("LPOP", channel, "1000") or []]
        expect(all(entry["EventTime"] == entry["Event"][0]["eventTime"] for [entry] in entries), "each entry has its event's time")
        return [{"Records": entry["Event"]} for [entry] in entries]
