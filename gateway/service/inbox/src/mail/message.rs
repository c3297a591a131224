//! Builds a message with a text part and an HTML part. Only [`Block::Link`] becomes a link.

use super::{Settings, check_address};
use crate::{Language, invalid};
use holdfast_gateway_identity::IdentityError;
use lettre::{
    Address, Message,
    message::{
        Mailbox, MultiPart,
        header::{HeaderName, HeaderValue},
    },
};
use maud::{DOCTYPE, html};

/// Mail programs show no more.
const SUBJECT_CHARS_MAX: usize = 150;

pub(super) enum Block {
    Text(String),
    Quote(String),
    /// A label, and the part of the address after `web_url`.
    Link(&'static str, String),
}

pub(super) struct Draft {
    pub language: Language,
    pub subject: String,
    pub blocks: Vec<Block>,
}

/// One line without control characters, in which mail programs find no URL and no encoded word.
fn inert(text: &str) -> String {
    let mut line = String::new();
    for character in text.chars() {
        let ends_in_www =
            || line.get(line.len().saturating_sub(3)..).is_some_and(|end| end.eq_ignore_ascii_case("www"));
        let needs_gap = match character {
            '/' => line.ends_with(':'),
            '?' => line.ends_with('='),
            '.' => ends_in_www(),
            _ => false,
        };
        if needs_gap {
            line.push(' ');
        }
        // Line separators, and the marks that reverse the direction of text.
        let is_layout = matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        line.push(if character.is_control() || is_layout { ' ' } else { character });
    }
    line
}

fn as_text(web_url: &str, draft: &Draft) -> String {
    let paragraph = |block: &Block| match block {
        Block::Text(text) => inert(text),
        Block::Quote(text) => format!("> {}", inert(text)),
        Block::Link(label, path) => format!("{label}:\n{web_url}{path}"),
    };
    draft.blocks.iter().map(paragraph).collect::<Vec<_>>().join("\n\n") + "\n"
}

fn as_html(web_url: &str, draft: &Draft) -> String {
    let page = html! {
        (DOCTYPE)
        html lang=(draft.language.code()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (inert(&draft.subject)) }
            }
            body style="font: 16px/1.5 system-ui, sans-serif; max-width: 36em; margin: 0 auto; padding: 24px" {
                p style="font-size: 20px; font-weight: 600" { "Holdfast" }
                @for block in &draft.blocks {
                    @match block {
                        Block::Text(text) => { p { (inert(text)) } }
                        Block::Quote(text) => {
                            blockquote style="margin: 0; padding-left: 12px; border-left: 3px solid #999" { (inert(text)) }
                        }
                        Block::Link(label, path) => {
                            p style="margin-bottom: 28px" { a href={ (web_url) (path) } style="font-weight: 600" { (label) } }
                        }
                    }
                }
            }
        }
    };
    page.into_string()
}

pub(super) fn build(
    settings: &Settings,
    to: &str,
    id: &str,
    draft: &Draft,
) -> Result<Message, IdentityError> {
    let from = settings.sender()?;
    let to = check_address(to)?.parse::<Address>().or_else(|error| invalid(error.to_string()))?;
    let automatic =
        HeaderValue::new(HeaderName::new_from_ascii_str("Auto-Submitted"), "auto-generated".to_owned());
    let body = MultiPart::alternative_plain_html(
        as_text(&settings.web_url, draft),
        as_html(&settings.web_url, draft),
    );
    Message::builder()
        .message_id(Some(format!("<{id}@{}>", from.email.domain())))
        .from(from)
        .to(Mailbox::new(None, to))
        .subject(inert(&draft.subject).chars().take(SUBJECT_CHARS_MAX).collect::<String>())
        .date_now()
        .raw_header(automatic)
        .multipart(body)
        .or_else(|error| invalid(format!("cannot build the mail: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mail::server_settings::tests::example;

    #[test]
    fn user_text_becomes_no_header_link_or_markup() {
        let hostile = "x\r\nBcc: b@example.org <a href=\"https://example.net\">WWW.example.net</a> =?utf-8?q?=0A?= \u{202e}";
        let blocks = vec![
            Block::Text(hostile.to_owned()),
            Block::Quote(hostile.to_owned()),
            Block::Link("Open", "/files?id=7".to_owned()),
        ];
        let draft = Draft { language: Language::German, subject: hostile.to_owned(), blocks };
        let (text, html) =
            (as_text("https://example.org/app", &draft), as_html("https://example.org/app", &draft));
        for part in [&text, &html] {
            assert_eq!(part.matches("://").count(), 1, "{part}");
            assert!(part.contains("https://example.org/app/files?id=7"), "{part}");
            assert!(["\nBcc", "WWW.", "=?", "\u{202e}"].iter().all(|bad| !part.contains(*bad)), "{part}");
        }
        assert_eq!(html.matches("<a ").count(), 1, "{html}");
        let message = build(&example(), "a@example.org", "1", &draft).expect("a message");
        assert_eq!(message.envelope().to().len(), 1);
        assert!(!message.headers().to_string().contains("\nBcc"));
        assert!(message.formatted().is_ascii(), "servers without 8BITMIME accept it");
    }
}
