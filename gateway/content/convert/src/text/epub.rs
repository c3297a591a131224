//! The text of an EPUB book.

use std::collections::{HashMap, HashSet};

use super::{
    archive::{Archive, attribute, resolve},
    html,
    sink::Sink,
};
use crate::Refusal;

pub(super) const CONTAINER: &str = "meta-inf/container.xml";
const ENCRYPTION: &str = "meta-inf/encryption.xml";

pub(super) fn extract(archive: &Archive<'_>, sink: &mut Sink) {
    let package = linked_parts(archive, CONTAINER, "full-path").into_iter().next().unwrap_or_default();
    // Books without DRM also list their obfuscated fonts here.
    let encrypted: HashSet<String> = linked_parts(archive, ENCRYPTION, "URI").into_iter().collect();
    let (mut items, mut spine) = (HashMap::new(), Vec::new());
    archive.elements(&package, |element| match element.local_name().as_ref() {
        "item" => items.extend(attribute(element, "id").zip(attribute(element, "href"))),
        "itemref" => spine.extend(attribute(element, "idref")),
        _ => {}
    });
    for link in spine.iter().filter_map(|id| items.remove(id)) {
        let chapter = resolve(&package, &link);
        if sink.is_full() {
            break;
        } else if encrypted.contains(&chapter) {
            archive.report(Refusal::Protected);
        } else if let Err(problem) = html::extract(&archive.read(&chapter), sink) {
            archive.report(problem);
        }
    }
}

fn linked_parts(archive: &Archive<'_>, name: &str, link_attribute: &str) -> Vec<String> {
    let mut parts = Vec::new();
    if archive.contains(name) {
        archive.elements(name, |element| {
            parts.extend(attribute(element, link_attribute).map(|link| resolve("", &link)))
        });
    }
    parts
}
