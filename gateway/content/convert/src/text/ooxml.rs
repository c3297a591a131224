//! The text of Word, Excel and PowerPoint documents. Parts are found through the package's relationships.

use std::{
    collections::{HashMap, HashSet},
    ops::ControlFlow,
};

use quick_xml::events::BytesStart;

use super::{
    archive::{Archive, Node, attribute, resolve},
    html, mail,
    markup::{Role, push_part},
    sink::Sink,
    workbook::Workbook,
};
use crate::Refusal;

pub(super) const ROOT_RELATIONSHIPS: &str = "_rels/.rels";

/// The kinds of related parts that have text, in the order of output. Layouts and masters have only placeholders.
const RELATED: &[&str] = &[
    "aFChunk",
    "drawing",
    "diagramData",
    "chart",
    "footnotes",
    "endnotes",
    "header",
    "footer",
    "notesSlide",
    "comments",
];

/// The longest real chain is sheet, drawing, chart.
const RELATED_DEPTH_MAX: usize = 3;

struct Relationship {
    id: String,
    /// The last segment of the type, which is the same in strict and transitional documents.
    kind: String,
    target: String,
}

struct Package<'a> {
    archive: &'a Archive<'a>,
    visited: HashSet<String>,
}

pub(super) fn extract(archive: &Archive<'_>, sink: &mut Sink) -> Result<(), Refusal> {
    let mut package = Package { archive, visited: HashSet::new() };
    let roots = package.relationships("");
    let Some(main) = target(&roots, "officeDocument") else {
        // Visio drawings are packages too.
        archive.report(Refusal::Unsupported);
        return Ok(());
    };
    if main.ends_with(".bin") {
        return Err(Refusal::Unsupported);
    }
    let mut root = String::new();
    archive.walk(main, |node| {
        let Node::Open(element) = node else { return ControlFlow::Continue(()) };
        root = element.local_name().as_ref().to_owned();
        ControlFlow::Break(())
    });
    match root.as_str() {
        "workbook" => package.push_workbook(main, sink),
        "presentation" => {
            for (_, slide) in package.listed_parts(main, "sldId") {
                package.push_with_related(&slide, 0, sink);
            }
        }
        _ => package.push_with_related(main, 0, sink),
    }
    Ok(())
}

impl Package<'_> {
    fn push_workbook(&mut self, main: &str, sink: &mut Sink) {
        let related = self.relationships(main);
        let workbook =
            Workbook::read(self.archive, main, target(&related, "sharedStrings"), target(&related, "styles"));
        let mut plain = Sink::default();
        for (name, sheet) in self.listed_parts(main, "sheet") {
            sink.push_lines(&name);
            if !sink.is_full() && self.visited.insert(sheet.clone()) {
                workbook.push_sheet(self.archive, &sheet, sink, &mut plain);
                self.push_related(&sheet, 0, sink);
            }
        }
        // They come last, so that passages and phrases read as the sheet does.
        sink.push_lines(&plain.finish());
    }

    fn push_with_related(&mut self, part: &str, depth: usize, sink: &mut Sink) {
        if depth > RELATED_DEPTH_MAX || sink.is_full() || !self.visited.insert(part.to_owned()) {
            return;
        }
        // Generated Word documents often embed their whole text as a web page.
        match part.rsplit('.').next() {
            Some("htm" | "html" | "xhtml") => {
                html::extract(&self.archive.read(part), sink).unwrap_or_default()
            }
            Some("mht" | "mhtml") => {
                mail::read(&self.archive.read(part), &mut |mail, _| mail.push_to(sink)).unwrap_or_default()
            }
            _ => push_part(self.archive, part, sink, role),
        }
        self.push_related(part, depth, sink);
    }

    fn push_related(&mut self, part: &str, depth: usize, sink: &mut Sink) {
        let related = self.relationships(part);
        for kind in RELATED {
            for relationship in related.iter().filter(|relationship| relationship.kind == *kind) {
                self.push_with_related(&relationship.target, depth + 1, sink);
            }
        }
    }

    /// The titles and parts of the sheets or slides, in the order in which the document shows them.
    fn listed_parts(&self, main: &str, element_name: &str) -> Vec<(String, String)> {
        let mut targets: HashMap<_, _> =
            self.relationships(main).into_iter().map(|found| (found.id, found.target)).collect();
        let mut parts = Vec::new();
        self.archive.elements(main, |element| {
            if element.local_name().as_ref() == element_name
                && let Some(part) = attribute(element, "id").and_then(|id| targets.remove(&id))
            {
                parts.push((attribute(element, "name").unwrap_or_default(), part));
            }
        });
        parts
    }

    /// The relationships of a part to other parts that exist.
    fn relationships(&self, part: &str) -> Vec<Relationship> {
        let name = resolve(part, &format!("_rels/{}.rels", part.rsplit('/').next().unwrap_or_default()));
        let parse = |element: &BytesStart<'_>| {
            let target = Some(resolve(part, &attribute(element, "Target")?))
                .filter(|target| self.archive.contains(target))?;
            let kind = attribute(element, "Type")?.rsplit('/').next()?.to_owned();
            Some(Relationship { id: attribute(element, "Id")?, kind, target })
        };
        let mut found = Vec::new();
        if self.archive.contains(&name) {
            self.archive.elements(&name, |element| found.extend(parse(element)));
        }
        found
    }
}

fn target<'a>(relationships: &'a [Relationship], kind: &str) -> Option<&'a str> {
    relationships.iter().find(|relationship| relationship.kind == kind).map(|found| found.target.as_str())
}

/// Field codes have an element of their own, so they need no rule.
fn role(element: &BytesStart<'_>) -> Role {
    match element.local_name().as_ref() {
        "t" => Role::Run,
        // `text` is a comment, and `v` a label in a chart.
        "text" | "v" => Role::Paragraph,
        "p" | "br" | "cr" => Role::Block,
        "tab" | "ptab" => Role::Literal(" "),
        "noBreakHyphen" => Role::Literal("-"),
        "txbxContent" => Role::Aside,
        // `Fallback` repeats a text box for older programs. `rt` and `rPh` are pronunciation guides.
        "del" | "moveFrom" | "Fallback" | "rt" | "rPh" | "numCache" => Role::Hidden,
        _ => Role::Transparent,
    }
}
