//! Exports traces over OTLP/HTTP, configured by OpenTelemetry's standard environment variables.

use opentelemetry::{KeyValue, global};
use opentelemetry_otlp::{SpanExporter, WithHttpConfig};
use opentelemetry_sdk::{Resource, trace::SdkTracerProvider};
use std::time::Duration;

const ENDPOINTS: [&str; 2] = ["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT"];
const PROTOCOLS: [&str; 2] = ["OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL"];

const EXPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the last spans may delay the exit.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends the remaining spans when it is dropped.
pub struct Exporter(SdkTracerProvider);

impl Drop for Exporter {
    fn drop(&mut self) {
        if let Err(error) = self.0.shutdown_with_timeout(FLUSH_TIMEOUT) {
            tracing::warn!(%error, "the last spans were not exported");
        }
    }
}

/// Starts the export if an endpoint is set. A wrong setting is logged, and the server runs without traces.
/// Call it outside the runtime.
pub fn start() -> Option<Exporter> {
    let (name, endpoint) = first_set(&ENDPOINTS)?;
    if first_set(&["OTEL_SDK_DISABLED"]).is_some_and(|(_, value)| value.eq_ignore_ascii_case("true")) {
        return None;
    }
    let provider =
        provider(name, &endpoint).map_err(|error| tracing::error!("traces are off: {error}")).ok()?;
    global::set_tracer_provider(provider.clone());
    holdfast_net::trace::enable(global::tracer("holdfast"));
    Some(Exporter(provider))
}

fn first_set(names: &[&'static str]) -> Option<(&'static str, String)> {
    names
        .iter()
        .find_map(|name| Some((*name, std::env::var(name).ok().filter(|value| !value.trim().is_empty())?)))
}

fn provider(name: &str, endpoint: &str) -> Result<SdkTracerProvider, String> {
    if !reqwest::Url::parse(endpoint).is_ok_and(|url| ["http", "https"].contains(&url.scheme())) {
        return Err(format!("{name} must be a URL such as http://collector:4318"));
    }
    if let Some((name, _)) = first_set(&PROTOCOLS).filter(|(_, protocol)| protocol != "http/protobuf") {
        return Err(format!("{name} must be http/protobuf, which collectors serve on port 4318"));
    }
    let builder = || reqwest::blocking::Client::builder().no_proxy().timeout(EXPORT_TIMEOUT);
    // A host without CA certificates can still export over http.
    let client = builder().build().or_else(|_| builder().tls_certs_only([]).build());
    let exporter =
        SpanExporter::builder().with_http().with_http_client(client.map_err(|error| error.to_string())?);
    let exporter = exporter.build().map_err(|error| error.to_string())?;
    Ok(SdkTracerProvider::builder().with_batch_exporter(exporter).with_resource(resource()).build())
}

/// Describes this process. `OTEL_SERVICE_NAME` and `OTEL_RESOURCE_ATTRIBUTES` override the defaults.
fn resource() -> Resource {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let defaults = [
        KeyValue::new("service.name", "holdfast"),
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        KeyValue::new("host.name", host),
    ];
    let detected = Resource::builder().build();
    let given = detected.iter().filter(|(_, value)| !value.as_str().starts_with("unknown_service"));
    let given = given.map(|(name, value)| KeyValue::new(name.clone(), value.clone()));
    Resource::builder_empty().with_attributes(defaults).with_attributes(given).build()
}
