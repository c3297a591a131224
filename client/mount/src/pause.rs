//! The user's pause of background transfers.

use std::{path::PathBuf, time::Duration};

const POLL: Duration = Duration::from_millis(250);

/// While this file exists, a mount neither uploads changes nor downloads pinned files.
#[derive(Debug, Clone)]
pub struct Pause(pub PathBuf);

impl Pause {
    pub(crate) fn is_set(&self) -> bool {
        self.0.exists()
    }
}

pub async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        tokio::time::sleep(POLL).await;
    }
}
