//! Notifies the recipients of a new share.

use crate::{
    Role, Space, display_name_of,
    share::invitation::{GuestMail, Recipient},
    tree::paths::split,
};
use holdfast_core::ids::NodeId;
use holdfast_gateway_bucket::Result;
use holdfast_gateway_inbox::{Event, Target, notify};

impl Space {
    pub(crate) fn whole_space_target(&self) -> Target {
        let bucket = self.bucket.bucket.name.clone();
        Target { node: 0, name: display_name_of(&bucket, &self.bucket.config), bucket, is_folder: true }
    }

    /// The target of a notification for sharing `path`, whose key is `key`. `None` if there is nothing new to say.
    pub(crate) async fn target_to_announce(
        &self,
        path: &[u8],
        key: &[u8],
        to: &Recipient,
    ) -> Result<Option<Target>> {
        let user = to.subject.as_str();
        let (id, bucket) = (self.bucket.bucket.id, self.bucket.bucket.name.clone());
        let is_folder = key.is_empty() || key.ends_with(b"/");
        let exists = if is_folder {
            self.files.shares_for(id, user.to_owned()).await?.0.iter().any(|share| share.path == key)
        } else {
            self.files.file_shares(Some(id), Some(user)).await?.iter().any(|(_, _, share)| share.path == key)
        };
        if exists && !to.guest.as_ref().is_some_and(GuestMail::has_news) {
            return Ok(None);
        }
        if key.is_empty() {
            return Ok(Some(self.whole_space_target()));
        }
        let node = if is_folder {
            self.files.directory_node(id, key).await?
        } else {
            self.node_at(path).await?.map(|node| node.entry(path).node)
        };
        let name = String::from_utf8_lossy(split(key.strip_suffix(b"/").unwrap_or(key)).1).into_owned();
        Ok(node.map(|NodeId(node)| Target { node, bucket, name, is_folder }))
    }

    pub(crate) async fn notify_of_share(&self, target: Target, user: &str, role: Role) {
        let identities = self.gateway().identities.directory.now();
        let event = Event::Shared { by: self.caller.user.clone(), target, can_edit: role != Role::Viewer };
        notify(self.gateway().meta(), &identities, &[user.to_owned()], event).await;
    }
}
