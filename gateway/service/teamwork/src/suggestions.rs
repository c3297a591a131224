//! Suggests people and groups to share with or to mention.

use holdfast_boxed::boxed;
use holdfast_gateway_files::{Caller, ErrorKind, Files, GatewayError, Result};
use holdfast_gateway_identity::search::{self, Found};

/// Bytes of a search: the length of the longest address.
const TEXT_MAX: usize = 254;

/// A search reads the index of all users, so few run at once.
static SEARCHES: tokio::sync::Semaphore = tokio::sync::Semaphore::const_new(4);

/// The best matches for `text` among the people and groups that the caller may find.
///
/// # Errors
/// If the text is too long, or the caller is no longer valid.
#[boxed]
pub async fn suggest(files: &Files, caller: &Caller, text: &str) -> Result<Vec<Found>> {
    files.identify(caller).await?;
    if text.len() > TEXT_MAX {
        let message = format!("the search is longer than {TEXT_MAX} bytes: enter a name or an address");
        return Err(GatewayError::new(ErrorKind::Invalid, message));
    }
    let permit = SEARCHES.acquire().await;
    let identities = files.gateway().identities.directory.now();
    let (user, text) = (caller.user.clone(), text.to_owned());
    tokio::task::spawn_blocking(move || {
        let _permit = permit;
        search::find(&identities, &user, &text)
    })
    .await
    .map_err(|_| GatewayError::new(ErrorKind::Busy, "the search was interrupted: try again"))
}
