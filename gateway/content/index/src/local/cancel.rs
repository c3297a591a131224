//! Ends a read whose caller has gone, because it timed out or its client disconnected.
//!
//! tantivy cannot cancel a search, and takes an I/O error for damage. So a checkpoint unwinds the thread's stack, as in salsa.
//! There is one before each pass over a segment's dictionary, at each read from the disk, and at each matching document.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Weak;
use tantivy::query::{EnableScoring, Explanation, Query, Scorer, Weight};
use tantivy::{DocId, Score, SegmentReader};

thread_local! {
    /// The caller of this thread's read. Writers and merges have none.
    static CALLER: RefCell<Option<Weak<()>>> = const { RefCell::new(None) };
}

struct Cancelled;

/// Runs `work`, and returns `None` from the first checkpoint after `caller` was dropped.
pub fn run<T>(caller: Weak<()>, work: impl FnOnce() -> T) -> Option<T> {
    CALLER.set(Some(caller));
    let outcome = catch_unwind(AssertUnwindSafe(work));
    CALLER.set(None);
    match outcome {
        Ok(value) => Some(value),
        Err(cause) if cause.is::<Cancelled>() => None,
        Err(panic) => resume_unwind(panic),
    }
}

pub fn checkpoint() {
    if CALLER.with_borrow(|caller| caller.as_ref().is_some_and(|caller| caller.strong_count() == 0)) {
        // Unlike a panic, this is not logged.
        resume_unwind(Box::new(Cancelled));
    }
}

/// A query, or its weight, with a checkpoint before each segment. A scan that matches no term meets no other.
#[derive(Debug, Clone)]
pub struct Checked<T>(pub T);

impl<T: Query + Clone> Query for Checked<T> {
    fn weight(&self, scoring: EnableScoring<'_>) -> tantivy::Result<Box<dyn Weight>> {
        Ok(Box::new(Checked(self.0.weight(scoring)?)))
    }
}

impl Weight for Checked<Box<dyn Weight>> {
    fn scorer(&self, segment: &SegmentReader, boost: Score) -> tantivy::Result<Box<dyn Scorer>> {
        checkpoint();
        self.0.scorer(segment, boost)
    }

    fn explain(&self, segment: &SegmentReader, doc: DocId) -> tantivy::Result<Explanation> {
        self.0.explain(segment, doc)
    }
}

#[cfg(test)]
mod tests {
    use crate::{Change, Document, Engine, LocalEngine, Order, Query, TextField::Content};
    use std::time::Duration;
    use tokio::{sync::oneshot, time::timeout};

    #[tokio::test]
    async fn a_search_ends_when_its_caller_has_gone_and_leaves_the_index_usable() {
        let directory = tempfile::tempdir().unwrap();
        let engine = LocalEngine::new(directory.path().to_owned());
        engine.reset().await.unwrap();
        let document = Document { id: "a".into(), content: "harbour crane".into(), ..Document::default() };
        engine.commit(vec![Change::Put(Box::new(document))], Vec::new()).await.unwrap();
        for (query, hits) in [
            (Query::Pattern(Content, "[a-z]{1,4}77".into()), 0),
            (Query::Typo(Content, "receipt".into()), 0),
            (Query::Part(Content, "rechnung".into()), 0),
            (Query::Prefix(Content, "har".into()), 1),
            (Query::Phrase(Content, vec!["crane".into(), "harbour".into()]), 0),
        ] {
            let ((started, has_started), (running, has_ended)) =
                (oneshot::channel(), oneshot::channel::<()>());
            let repeated = query.clone();
            // Only a checkpoint inside the search can end this.
            let endless = engine.read::<()>(move |index| {
                index.search(&repeated, Order::Relevance, 0, 1)?;
                started.send(()).unwrap();
                while !running.is_closed() {
                    index.search(&repeated, Order::Relevance, 0, 1)?;
                }
                Ok(())
            });
            tokio::select! {
                result = endless => panic!("{query:?} ended by itself: {result:?}"),
                _ = has_started => {}
            }
            assert!(timeout(Duration::from_secs(60), has_ended).await.is_ok(), "{query:?} goes on");
            assert_eq!(engine.count(&query).await.unwrap(), hits, "{query:?}");
        }
    }
}
