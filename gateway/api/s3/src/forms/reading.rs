//! Taking a form apart: its fields are read before it is known who sent it, and its file as it comes.

use super::Fields;
use crate::error;
use bytes::Bytes;
use futures::{Stream, TryStreamExt, ready};
use http_body_util::{BodyDataStream, StreamBody};
use hyper::{
    StatusCode,
    body::{Body, Frame},
    header::CONTENT_DISPOSITION,
};
use multer::{Field, Multipart};
use s3s::{S3Error, S3Result, StdError, s3_error};
use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
};
use thiserror::Error;

/// Bytes of a form that may come before its file.
const FIELDS_BYTES_MAX: usize = 64 << 10;

/// Fields that a form has, at most.
const FIELDS_MAX: usize = 100;

/// Fields that say what others stand for: nothing is filled in there.
const SIGNED: [&str; 3] = ["policy", "x-amz-signature", "signature"];

/// A form that was read once, for all who judge it and carry it out.
pub struct Form {
    pub fields: Fields,
    pub file: s3s::Body,
}

#[derive(Debug, Error)]
#[error("the form's fields are too large")]
struct TooLarge;

/// A body that comes one piece at a time: multer would take all that is there.
struct Paced<B> {
    body: BodyDataStream<B>,
    rests: bool,
    /// Bytes that came before the file.
    fields: usize,
    at_file: Arc<AtomicBool>,
}

impl<B> Stream for Paced<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<StdError>,
{
    type Item = Result<Bytes, StdError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if std::mem::take(&mut self.rests) {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        if !self.at_file.load(Ordering::Relaxed) && self.fields > FIELDS_BYTES_MAX {
            return Poll::Ready(Some(Err(TooLarge.into())));
        }
        let next = ready!(Pin::new(&mut self.body).poll_next(context));
        self.rests = true;
        if let Some(Ok(piece)) = &next {
            self.fields += piece.len();
        }
        Poll::Ready(next.map(|piece| piece.map_err(Into::into)))
    }
}

fn not_well_formed() -> S3Error {
    error::custom(
        "MalformedPOSTRequest",
        StatusCode::BAD_REQUEST,
        "The body of your POST request is not well-formed multipart/form-data.",
    )
}

fn too_large() -> S3Error {
    error::custom(
        "MaxPostPreDataLengthExceededError",
        StatusCode::BAD_REQUEST,
        "Your POST request fields preceding the upload file were too large.",
    )
}

/// Why a part cannot be read.
fn unreadable(error: multer::Error) -> S3Error {
    let is_large = matches!(&error, multer::Error::StreamReadFailed(source) if source.is::<TooLarge>());
    if is_large { too_large() } else { not_well_formed() }
}

/// Says the file's name where fields ask for it. Few bytes may ask for very many.
fn fill(fields: &mut Fields, name: &str) -> S3Result<()> {
    const VARIABLE: &str = "${filename}";
    let filled = |field: &String| !SIGNED.contains(&field.as_str());
    let asked = fields.iter().filter(|(field, _)| filled(field));
    let times: usize = asked.map(|(_, value)| value.matches(VARIABLE).count()).sum();
    if times.saturating_mul(name.len()) > FIELDS_BYTES_MAX {
        return Err(too_large());
    }
    let asked = fields.iter_mut().filter(|(field, _)| filled(field));
    asked.for_each(|(_, value)| *value = value.replace(VARIABLE, name));
    Ok(())
}

/// The name of a part, in small letters as it counts in any; it must say it once.
fn name_of(field: &Field<'_>) -> S3Result<String> {
    let name = field.name().unwrap_or_default().to_ascii_lowercase();
    let is_plain = name.bytes().all(|byte| (b' '..=b'~').contains(&byte));
    match is_plain && field.headers().get_all(CONTENT_DISPOSITION).iter().count() == 1 {
        true => Ok(name),
        false => Err(not_well_formed()),
    }
}

/// Reads the fields before the file, and finds that.
async fn read_fields(form: &mut Multipart<'static>) -> S3Result<(Fields, Field<'static>)> {
    let mut fields = Fields::new();
    while let Some(field) = form.next_field().await.map_err(unreadable)? {
        let name = name_of(&field)?;
        if name == "file" {
            return Ok((fields, field));
        }
        let value = field.bytes().await.map_err(unreadable)?;
        let value = String::from_utf8(value.into()).map_err(|_| not_well_formed())?;
        if fields.insert(name, value).is_some() || fields.len() > FIELDS_MAX {
            return Err(not_well_formed());
        }
    }
    Err(s3_error!(InvalidArgument, "POST requires exactly one file upload per request."))
}

impl Form {
    /// Reads a form's fields.
    ///
    /// # Errors
    /// Where it is malformed.
    pub async fn read<B>(kind: &str, body: B) -> S3Result<Self>
    where
        B: Body<Data = Bytes> + Unpin + Send + 'static,
        B::Error: Into<StdError> + Send,
    {
        let boundary = multer::parse_boundary(kind).map_err(|_| not_well_formed())?;
        let at_file = Arc::new(AtomicBool::new(false));
        let body = BodyDataStream::new(body);
        let mut form =
            Multipart::new(Paced { body, rests: false, fields: 0, at_file: at_file.clone() }, boundary);
        let (mut fields, file) = read_fields(&mut form).await?;
        at_file.store(true, Ordering::Relaxed);
        // Some browsers send a whole path.
        if let Some(name) = file.file_name().and_then(|name| name.rsplit(['/', '\\']).next()) {
            fill(&mut fields, name)?;
        }
        Ok(Self { fields, file: s3s::Body::http_body_unsync(StreamBody::new(file.map_ok(Frame::data))) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_files_name_is_said_where_it_is_asked_for_and_not_without_end() {
        let fields = |value: &str| {
            Fields::from([("key".to_owned(), value.to_owned()), ("policy".into(), value.into())])
        };
        let mut asked = fields("a/${filename}");
        fill(&mut asked, "b").expect("it is short");
        assert_eq!((asked["key"].as_str(), asked["policy"].as_str()), ("a/b", "a/${filename}"));
        assert!(fill(&mut fields(&"${filename}".repeat(20_000)), &"x".repeat(100)).is_err());
    }
}
