//! The gateway's comparison of a device's files with the history, over the production queries.

use super::{BUCKET, Cluster};
use holdfast_meta_raft_machine::{
    matching::{Candidate, Moves, Sought, find},
    renames::renames,
};
use holdfast_proto::sync::{FoundVersion, SoughtFile};

impl Cluster {
    pub(super) fn find_versions(&self, files: &[SoughtFile]) -> Vec<FoundVersion> {
        let mut moves = Moves::new(Vec::new(), Vec::new());
        let page = renames(&self.store, BUCKET, 0, None).expect("memory reads");
        let _ended = page.renames.into_iter().try_for_each(|rename| moves.step_back(rename));
        let find_one = |(at, file): (usize, &SoughtFile)| {
            let content = file.content.as_deref().map(|hash| <[u8; 32]>::try_from(hash).expect("a hash"));
            let in_place = Candidate { path: file.path.clone(), moved_folders: 0 };
            std::iter::once(in_place).chain(moves.follow(&file.path)).find_map(|candidate| {
                let sought = Sought { key: candidate.path, bytes: file.bytes, content };
                let matched = find(&self.store, BUCKET, &[sought]).expect("memory reads").pop()??;
                Some(FoundVersion {
                    at: at as u32,
                    node: matched.node.0,
                    version: matched.version.0,
                    deleted: matched.is_deleted,
                    moved_folders: candidate.moved_folders,
                })
            })
        };
        files.iter().enumerate().filter_map(find_one).collect()
    }
}
