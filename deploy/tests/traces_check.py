"""Checks that one trace spans gateway, metadata and storage hosts. Run it through deploy/tests/traces."""

import os
import re
import secrets
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import NamedTuple

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from sandbox import BINARY, ROOT, curl, eventually, expect, passed, run, s3, workspace


class Span(NamedTuple):
    trace: str
    id: str
    parent: str
    name: str
    service: str


SPANS: list[Span] = []


class Collector(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = ExportTraceServiceRequest.FromString(self.rfile.read(int(self.headers["content-length"])))
        for of_process in request.resource_spans if self.path == "/v1/traces" else []:
            service = next(pair.value.string_value for pair in of_process.resource.attributes if pair.key == "service.name")
            for span in (span for scope in of_process.scope_spans for span in scope.spans):
                SPANS.append(Span(span.trace_id.hex(), span.span_id.hex(), span.parent_span_id.hex(), span.name, service))
        self.send_response(200)
        self.end_headers()

    def log_message(self, format: str, *args: object) -> None:
        pass


def check_request(key: tuple[str, str], url: str, options: list[str], body: str, paths: list[str]) -> None:
    """Each path names a span and its ancestors, from the client's span down."""
    trace, client = secrets.token_hex(16), secrets.token_hex(8)
    signing = ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", ":".join(key)]
    headers = ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "-H", f"traceparent: 00-{trace}-{client}-01"]
    curl(url, *signing, *headers, *options, stdin=body)

    def check() -> None:
        spans = {span.id: span for span in SPANS if span.trace == trace}

        def path(span: Span) -> str:
            expect(span.parent == client or span.parent in spans, f"{span.name} has its parent")
            return span.name if span.parent == client else f"{path(spans[span.parent])} > {span.name}"

        found = {path(span) for span in spans.values()}
        expect(set(paths) <= found, f"the spans {paths}, not {sorted(found)}")
        expect({span.service for span in spans.values()} == {"holdfast"}, "the service name")

    eventually(check, 20)


def main() -> None:
    with workspace() as work:
        collector = ThreadingHTTPServer(("127.0.0.1", 4318), Collector)
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        os.environ |= {
            "HOLDFAST_BIN": str(BINARY),
            "OTEL_EXPORTER_OTLP_ENDPOINT": "http://127.0.0.1:4318",
            "OTEL_TRACES_SAMPLER": "parentbased_always_off",
            "OTEL_BSP_SCHEDULE_DELAY": "200",
        }
        layout = ["--meta", "3", "--storage", "3", "--gateways", "1"]
        output = run(ROOT / "deploy/local/cluster", "up", *layout, "--data", work / "cluster")
        found = dict(re.findall(r"^(\w+)=(.*)$", output, re.MULTILINE))
        key, bucket = (found["ACCESS_KEY"], found["SECRET_KEY"]), f"http://{found['S3_ENDPOINTS']}/traced"
        s3(key, bucket, put="")
        upload = ["-X", "PUT", "--data-binary", "@-"]
        commit = "PutObject > metadata write > metadata Submit"
        small = "PutObject > shared pack > shard write > storage PutShard"
        check_request(key, f"{bucket}/small", upload, secrets.token_hex(50_000), [commit, small])
        large = "PutObject > shard write > storage PutShard"
        check_request(key, f"{bucket}/large", upload, secrets.token_hex(10_000_000), [commit, large])
        reads = ["GetObject > metadata read > metadata Ask", "GetObject > shard read > storage ReadShard"]
        check_request(key, f"{bucket}/large", [], "", reads)
        passed("the spans of gateway, metadata and storage hosts form one tree below the client's span")
        expect(len({span.trace for span in SPANS}) == 3, "no spans of unsampled requests or of background work")
        collector.shutdown()
        collector.server_close()
        check = s3(key, f"{bucket}/small")
        expect(len(check) == 100_000, "requests work without the collector")
        passed("only sampled requests have spans, and a collector that is down stops nothing")


if __name__ == "__main__":
    main()
