//! `holdfast report` writes one file for a bug report.

use super::Connection;
use holdfast_gateway_common::clock::{rfc3339_s, unix_ms};
use holdfast_server_node::system::{SystemError, io_at};
use serde_json::{Value, json};
use std::{fs::File, io::Write, path::PathBuf};

/// The routes that the report copies. None has a secret or a file name.
const SECTIONS: [(&str, &str); 6] = [
    ("nodes", "/v1/nodes"),
    ("pools", "/v1/pools"),
    ("members", "/v1/members"),
    ("partitions", "/v1/partitions"),
    ("jobs", "/v1/jobs"),
    ("host_reports", "/v1/host-reports"),
];

impl Connection {
    /// A section that cannot be read has its error instead, because reports are needed most when a cluster is broken.
    pub(super) async fn report(&self, output: Option<PathBuf>) -> Result<(), SystemError> {
        let (overview, time) = (self.client.overview().await?, rfc3339_s(unix_ms()));
        let mut report =
            json!({"time": time, "command_version": crate::args::version(), "overview": overview});
        let mut gaps = Vec::new();
        for (name, path) in SECTIONS {
            let section = match overview.metadata_available {
                true => self.client.get::<Value>(path).await.map_err(|error| error.to_string()),
                false => Err("the metadata is unavailable".to_owned()),
            };
            gaps.extend(section.is_err().then(|| name.to_owned()));
            report[name] = section.unwrap_or_else(|error| json!({ "error": error }));
        }
        let silent = report["host_reports"]["silent"].as_array().into_iter().flatten();
        gaps.extend(silent.map(|host| format!("host {}", host["host"])));
        let path =
            output.unwrap_or_else(|| format!("holdfast-report-{}.json", time.replace([':', '-'], "")).into());
        File::create_new(&path)
            .and_then(|mut file| file.write_all(format!("{report:#}\n").as_bytes()))
            .map_err(io_at(&path))?;
        if !gaps.is_empty() {
            eprintln!("holdfast: the report lacks {}, and says why", gaps.join(", "));
        }
        self.print_field("file", &path.display().to_string());
        Ok(())
    }
}
