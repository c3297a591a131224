//! Texts with `*`, `?` and variables.

use crate::{
    Request,
    wildcards::{self, ANY_ONE, ANY_RUN, Case, read},
};
use std::borrow::Cow;

/// `arn:aws:SERVICE:REGION:ACCOUNT:RESOURCE`.
const ARN_PARTS: usize = 6;

/// `*` is any run of characters, `?` any one; `${name}` stands for what the request has under that name, and
/// `${name, 'text'}` for that text where it has nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pattern {
    text: String,
    /// The same, where wildcards are told from characters and variables are text.
    read: Vec<u8>,
    has_variables: bool,
}

impl Pattern {
    pub fn new(text: String) -> Self {
        let has_variables = text.contains("${");
        Self { has_variables, ..Self::without_variables(text) }
    }

    /// One in which `${` is text.
    pub fn without_variables(text: String) -> Self {
        Self { read: read(&text).collect(), text, has_variables: false }
    }

    /// Whether a variable is not closed, or its default no text: it could never match, and a denial would be void.
    pub fn is_malformed(&self) -> bool {
        let mut rest = if self.has_variables { self.text.as_str() } else { "" };
        while let Some(at) = rest.find("${") {
            match rest[at..].find('}') {
                Some(end) if variable(&rest[at + 2..at + end]).is_some() => rest = &rest[at + end..],
                Some(_) | None => return true,
            }
        }
        false
    }

    /// Whether it matches some texts that begin with `prefix` and not others, or might.
    pub fn tells_apart(&self, prefix: &str) -> bool {
        let wild = self.text.find(['*', '?']).unwrap_or(self.text.len());
        let (literal, rest) = self.text.split_at(wild);
        let all = rest == "*" && prefix.starts_with(literal);
        let none = !prefix.starts_with(literal) && !literal.starts_with(prefix)
            || rest.is_empty() && !literal.starts_with(prefix);
        self.has_variables || !(all || none)
    }

    pub fn has_variables(&self) -> bool {
        self.has_variables
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn matches(&self, text: &str, request: &impl Request) -> bool {
        let filled = self.filled(request);
        filled.is_some_and(|filled| wildcards::matches(&filled, text.as_bytes(), Case::Counts))
    }

    /// The same where variables are text.
    pub fn matches_as_written(&self, text: &str) -> bool {
        wildcards::matches(&self.read, text.as_bytes(), Case::Counts)
    }

    /// As [`Pattern::matches`], part by part: a wildcard stands for nothing beyond a colon, but in the last part.
    pub fn matches_arn(&self, text: &str, request: &impl Request) -> bool {
        let Some(pattern) = self.filled(request) else { return false };
        let is_colon = |byte: &u8| *byte == b':';
        let patterns: Vec<&[u8]> = pattern.splitn(ARN_PARTS, is_colon).collect();
        let parts: Vec<&[u8]> = text.as_bytes().splitn(patterns.len(), is_colon).collect();
        patterns.len() == parts.len()
            && patterns
                .iter()
                .zip(parts)
                .all(|(pattern, part)| wildcards::matches(pattern, part, Case::Counts))
    }

    pub fn matches_ignoring_case(&self, text: &str) -> bool {
        wildcards::matches(&self.read, text.as_bytes(), Case::Ignored)
    }

    /// The pattern with its variables replaced: what is filled in is text, and never a wildcard. `None` where one has no value.
    fn filled(&self, request: &impl Request) -> Option<Cow<'_, [u8]>> {
        if !self.has_variables {
            return Some(Cow::Borrowed(&self.read));
        }
        let mut filled = Vec::with_capacity(self.text.len());
        let mut rest = self.text.as_str();
        while let Some(at) = rest.find("${") {
            filled.extend(read(&rest[..at]));
            let end = rest[at..].find('}')? + at;
            match &rest[at + 2..end] {
                escaped @ ("*" | "?" | "$") => filled.extend(escaped.bytes()),
                inside => {
                    let (name, default) = variable(inside)?;
                    let mut value = None;
                    request.values(&name.to_ascii_lowercase(), &mut |found| {
                        value.get_or_insert_with(|| found.to_owned());
                    });
                    filled.extend(value.as_deref().or(default)?.bytes());
                }
            }
            rest = &rest[end + 1..];
        }
        filled.extend(read(rest));
        Some(Cow::Owned(filled))
    }
}

/// A variable's name, and its default, as in `aws:PrincipalTag/team, 'everybody'`.
fn variable(inside: &str) -> Option<(&str, Option<&str>)> {
    let Some((name, default)) = inside.split_once(',') else { return Some((inside, None)) };
    let quoted = default.trim().strip_prefix('\'')?.strip_suffix('\'')?;
    (!quoted.contains('\'')).then_some((name.trim(), Some(quoted)))
}

impl Pattern {
    /// Equality, where wildcards are only characters.
    pub fn equals(&self, text: &str, request: &impl Request) -> bool {
        match self.has_variables {
            true => self.said(request).is_some_and(|said| said == text.as_bytes()),
            false => self.text == text,
        }
    }

    pub fn equals_ignoring_case(&self, text: &str, request: &impl Request) -> bool {
        match self.has_variables {
            true => self.said(request).is_some_and(|said| said.eq_ignore_ascii_case(text.as_bytes())),
            false => self.text.eq_ignore_ascii_case(text),
        }
    }

    fn said(&self, request: &impl Request) -> Option<Vec<u8>> {
        let plain = |byte: &u8| match *byte {
            ANY_RUN => b'*',
            ANY_ONE => b'?',
            byte => byte,
        };
        Some(self.filled(request)?.iter().map(plain).collect())
    }
}
