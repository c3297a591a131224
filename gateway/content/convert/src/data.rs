//! The result of [`Job::Data`](crate::Job::Data): a file's content in a form that the web app lays out itself.

mod ods_texts;
mod sheets;

use crate::{Format, Mail, Refusal, job::OUTPUT_BYTES_MAX, text};
use serde::Serialize;
use std::{fs::File, ops::ControlFlow};
use utoipa::ToSchema;

/// Limits of the messages of one file.
const MESSAGES_MAX: usize = 200;
const MAIL_BYTES_MAX: usize = 4 << 20;

/// People in one header, or attachments of one message.
const LIST_MAX: usize = 500;

#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum PreviewData {
    Sheets {
        sheets: Vec<Sheet>,
    },
    Mail {
        messages: Vec<Mail>,
        /// Later messages, or the end of a text, are left out.
        is_cut: bool,
    },
    Text {
        /// A name from the Encoding Standard.
        encoding: &'static str,
    },
}

#[derive(Debug, Default, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = PreviewSheet)]
pub struct Sheet {
    pub name: String,
    pub is_hidden: bool,
    /// The values from A1 on, in their number formats, except in xls and xlsb files. A row ends with its last value.
    pub rows: Vec<Vec<String>>,
    /// Cells are left out, because they are beyond the limits or cannot be read.
    pub is_cut: bool,
}

impl PreviewData {
    /// Reads a spreadsheet or mail. This parses untrusted input, so the server calls it only in the sandbox.
    ///
    /// # Errors
    /// [`Refusal::Protected`] or [`Refusal::Damaged`] if nothing can be read, and [`Refusal::Unsupported`] for other formats.
    pub fn read(format: Format, input: &File) -> Result<Self, Refusal> {
        if matches!(format, Format::Office | Format::LegacyOffice) {
            return Ok(Self::Sheets { sheets: sheets::read(input)? });
        }
        let (mut messages, mut left) = (Vec::new(), MAIL_BYTES_MAX);
        let mut is_cut = input.metadata().map_err(Refusal::failed)?.len() > text::MAIL_BYTES_MAX;
        text::read_mail(format, input, &mut |mut message, _| {
            if messages.len() == MESSAGES_MAX || left == 0 {
                is_cut = true;
                return ControlFlow::Break(());
            }
            is_cut |= message.is_cut;
            message.words = String::new();
            message.attachment_bytes.truncate(LIST_MAX);
            let Mail { subject, from, to, cc, bcc, attachments, text, .. } = &mut message;
            let mut lists = [from, to, cc, bcc, attachments];
            is_cut |= lists.iter().any(|list| list.len() > LIST_MAX);
            lists.iter_mut().for_each(|list| list.truncate(LIST_MAX));
            for text in [subject].into_iter().chain(lists.into_iter().flatten()).chain([text]) {
                is_cut |= text.len() > left;
                text.truncate(text.floor_char_boundary(left));
                left -= text.len();
            }
            messages.push(message);
            ControlFlow::Continue(())
        })?;
        Ok(Self::Mail { messages, is_cut })
    }

    /// The content of an attachment, by its position and that of its message in [`Self::Mail`]. This parses untrusted input too.
    ///
    /// # Errors
    /// [`Refusal::NoAttachment`], or those of [`Self::read`].
    pub fn attachment(
        format: Format,
        input: &File,
        message: u16,
        attachment: u16,
    ) -> Result<Vec<u8>, Refusal> {
        let (mut before, mut found) = (0..message, Err(Refusal::NoAttachment));
        text::read_mail(format, input, &mut |mail, content_of| {
            if before.next().is_some() {
                return ControlFlow::Continue(());
            }
            match mail.attachment_bytes.get(usize::from(attachment)) {
                Some(Some(bytes)) if *bytes > OUTPUT_BYTES_MAX as u64 => found = Err(Refusal::TooLarge),
                Some(Some(_)) => found = content_of(attachment.into()).ok_or(Refusal::Damaged),
                Some(None) | None => {}
            }
            ControlFlow::Break(())
        })?;
        found
    }

    pub(crate) fn into_json(self) -> Result<Vec<u8>, Refusal> {
        serde_json::to_vec(&self).map_err(Refusal::failed)
    }
}
