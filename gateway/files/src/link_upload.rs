//! Receives a file through an upload link. The sender replaces nothing, and learns nothing about the folder.

use crate::{LinkKind, LinkVisit, OnConflict, Operation, Placement, WriteOptions, fail};
use bytes::Bytes;
use futures::Stream;
use holdfast_gateway_bucket::{ErrorKind, Result};
use holdfast_gateway_pipeline::upload::BoxError;

/// Bytes of a received file's name, so that a prefix and a number still fit.
const NAME_BYTES_MAX: usize = 230;

/// The name under which a stranger's file is stored. It is never hidden, because hidden files configure programs on
/// the devices that sync the folder.
fn stored_name(name: &str) -> Result<String> {
    let problem = if name.is_empty() || name.chars().all(|letter| letter == '.') {
        "the file needs a name".to_owned()
    } else if name.contains(['/', '\\']) || name.chars().any(char::is_control) {
        "a file's name cannot contain slashes or control characters".to_owned()
    } else if name.len() > NAME_BYTES_MAX {
        format!("a file's name must be at most {NAME_BYTES_MAX} bytes long")
    } else {
        return Ok(if name.starts_with('.') { format!("_{name}") } else { name.to_owned() });
    };
    fail(ErrorKind::Invalid, problem)
}

impl LinkVisit {
    /// Stores a file in the link's folder. If the name is taken, the file gets another, which the sender is not told.
    ///
    /// # Errors
    /// If this is no upload link, the name is invalid, the body is incomplete, the owner's quota is too small, or the
    /// link is removed meanwhile.
    pub async fn upload<S>(&self, name: &str, length: Option<u64>, mut body: S) -> Result<()>
    where
        S: Stream<Item = Result<Bytes, BoxError>> + Send + Unpin,
    {
        let space = self.space(LinkKind::Upload).await?;
        let (sent, name) = (space.to_key(name.as_bytes()), stored_name(name)?);
        // A denied name is refused, and not stored under another.
        space.require(Operation::Write, Some(&sent))?;
        let placement = Placement { on_conflict: OnConflict::KeepBoth, ..Placement::default() };
        let mut path = name.clone();
        match space.destination(name.as_bytes(), placement, false).await {
            // All numbered names are taken.
            Err(error) if error.kind() == ErrorKind::Exists => {
                path = format!("{:08x} {name}", rand::random::<u32>())
            }
            Err(error) => return Err(error),
            Ok(_) => {}
        }
        let options = WriteOptions { length, mtime_ns: None, placement };
        space.write_file(path.as_bytes(), options, &mut body).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_received_name_is_one_visible_name() {
        assert_eq!(stored_name("Résumé 2.pdf").expect("a name"), "Résumé 2.pdf");
        assert_eq!(stored_name(".profile").expect("a name"), "_.profile");
        for bad in ["", ".", "..", "../a", "a\\b", "a\nb", "a\0", &"x".repeat(NAME_BYTES_MAX + 1)] {
            assert!(stored_name(bad).is_err(), "{bad:?}");
        }
    }
}
