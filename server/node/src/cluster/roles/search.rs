//! Starts a gateway's search index and previews.

use super::{Duties, Host, until};
use crate::system::{SystemError, io_at};
use futures::FutureExt;
use holdfast_gateway_convert::{self as convert, Converter};
use holdfast_gateway_files::Files;
use holdfast_gateway_preview::{self as preview, Previews};
use holdfast_gateway_search::{EngineSettings, Search, remove_local_index};
use holdfast_server_config::search::SearchEngine;
use std::{io::ErrorKind, path::Path};

/// Adds the indexer to the duties. A directory that cannot be written does not stop the gateway.
pub(super) fn start(
    host: &Host,
    files: &Files,
    duties: &mut Duties,
) -> Result<(Search, Previews), SystemError> {
    let config = &host.config.search;
    let converter = Converter::new(convert::Settings {
        // Converter processes have another working directory.
        scratch: std::path::absolute(&config.scratch_dir).map_err(io_at(&config.scratch_dir))?,
        ocr: config.ocr,
        ocr_languages: config.ocr_languages.clone(),
        memory_bytes: config.converter_memory_bytes,
        shared_memory_bytes: config.converter_shared_memory_bytes,
    });
    let cache =
        preview::Settings { directory: config.preview_dir.clone(), cache_bytes: config.preview_cache_bytes };
    let previews = Previews::new(files.gateway().clone(), converter.clone(), cache);
    let engine = match &config.engine {
        SearchEngine::Off => EngineSettings::Off,
        SearchEngine::Tantivy => EngineSettings::Local { directory: config.index_dir.clone() },
        SearchEngine::OpenSearch(settings) => EngineSettings::OpenSearch(settings.clone()),
    };
    if config.engine != SearchEngine::Tantivy {
        let directory = config.index_dir.clone();
        drop(tokio::task::spawn_blocking(move || remove_unused_index(&directory)));
    }
    let search =
        Search::new(files.clone(), converter, engine, host.id, host.config.name.clone(), &host.registry)?;
    duties.spawn(host.watch.monitor.clone().watch_search(search.clone()));
    // A duty that ends stops the host, which the end of the indexer must not do.
    let indexer = Box::pin(search.clone().run(until(host.stopped.clone())));
    duties.spawn(indexer.then(|()| std::future::pending()));
    Ok((search, previews))
}

/// An index that is no longer updated would keep the text of files that are deleted later.
fn remove_unused_index(directory: &Path) {
    match remove_local_index(directory) {
        Ok(()) => tracing::info!(path = %directory.display(), "removed the unused search index"),
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => {
            tracing::warn!(path = %directory.display(), %error, "cannot remove the unused search index")
        }
    }
}
