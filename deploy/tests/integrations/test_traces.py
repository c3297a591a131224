"""Checks that one trace spans gateway, metadata and storage hosts."""

import os
import secrets
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import NamedTuple

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from support.sandbox import curl, eventually, expect, s3, start_cluster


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


@pytest.mark.long
def test_only_sampled_requests_have_spans_and_they_form_one_tree(work: Path) -> None:
    collector = ThreadingHTTPServer(("127.0.0.1", 4318), Collector)
    threading.Thread(target=collector.serve_forever, daemon=True).start()
    os.environ |= {
        "OTEL_EXPORTER_OTLP_ENDPOINT": "http://127.0.0.1:4318",
        "OTEL_TRACES_SAMPLER": "parentbased_always_off",
        "OTEL_BSP_SCHEDULE_DELAY": "200",
    }
    key, url = start_cluster(work)
    bucket = f"{url}/traced"
    s3(key, bucket, put="")
    upload = ["-X", "PUT", "--data-binary", "@-"]
    commit = "PutObject > metadata write > metadata Submit"
    small = "PutObject > shared pack > shard write > storage PutShard"
    # The commit can share one call with the pack's registration. That call's span belongs to the registration, which is first.
    writes = ["PutObject > metadata write", "PutObject > shared pack > metadata write > metadata Submit"]
    check_request(key, f"{bucket}/small", upload, secrets.token_hex(50_000), [*writes, small])
    large = "PutObject > shard write > storage PutShard"
    check_request(key, f"{bucket}/large", upload, secrets.token_hex(10_000_000), [commit, large])
    reads = ["GetObject > metadata read > metadata Ask", "GetObject > shard read > storage ReadShard"]
    check_request(key, f"{bucket}/large", [], "", reads)
    expect(len({span.trace for span in SPANS}) == 3, "no spans of unsampled requests or of background work")
    collector.shutdown()
    collector.server_close()
    check = s3(key, f"{bucket}/small")
    expect(len(check) == 100_000, "requests work without the collector")
