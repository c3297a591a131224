//! Turns an XML part into text, given the role of each element.

use quick_xml::events::BytesStart;

use super::{
    archive::{Archive, Node, stop_if},
    sink::Sink,
};

pub(super) enum Role {
    /// Has no effect of its own.
    Transparent,
    /// Left out, with all that it contains.
    Hidden,
    /// Contains text that continues the current word.
    Run,
    /// Contains text on a line of its own.
    Paragraph,
    /// Begins and ends a line.
    Block,
    /// Stands for this text.
    Literal(&'static str),
    /// Stands for this line.
    Title(String),
    /// A note or text box. It follows the text of the part, so that it does not split the sentence at its anchor.
    Aside,
}

#[derive(Clone, Copy, Default)]
struct Scope {
    is_hidden: bool,
    has_text: bool,
    is_aside: bool,
    ends_line: bool,
}

pub(super) fn push_part(
    archive: &Archive<'_>,
    name: &str,
    sink: &mut Sink,
    mut role_of: impl FnMut(&BytesStart<'_>) -> Role,
) {
    let mut asides = Sink::default();
    let mut scopes: Vec<Scope> = Vec::new();
    archive.walk(name, |node| {
        let outer = scopes.last().copied().unwrap_or_default();
        let target = if outer.is_aside { &mut asides } else { &mut *sink };
        match node {
            Node::Open(element) => {
                let mut scope = Scope { ends_line: false, ..outer };
                match if outer.is_hidden { Role::Hidden } else { role_of(element) } {
                    Role::Transparent => {}
                    Role::Hidden => scope.is_hidden = true,
                    Role::Run => scope.has_text = true,
                    Role::Paragraph => (scope.has_text, scope.ends_line) = (true, true),
                    Role::Block => scope.ends_line = true,
                    Role::Literal(text) => target.push(text),
                    Role::Title(text) => target.push_lines(&text),
                    Role::Aside => (scope.is_aside, scope.has_text) = (true, false),
                }
                if scope.ends_line {
                    target.end_line();
                }
                scopes.push(scope);
            }
            Node::Close(_) => {
                if outer.ends_line {
                    target.end_line();
                }
                scopes.pop();
            }
            Node::Text(text) if outer.has_text && !outer.is_hidden => target.push(text),
            Node::Text(_) => {}
        }
        stop_if(sink.is_full())
    });
    sink.push_lines(&asides.finish());
}
