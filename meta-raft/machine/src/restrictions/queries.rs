//! The queries that can be answered for a reader whom restrictions bind.

use super::{Mask, Verdicts, number, opened_key};
use crate::{
    ask::{self, Question},
    names::{ChangesPage, NameChange},
    protection::{chart, rewind},
};
use holdfast_core::{
    ids::BucketId,
    kv::{KvError, View},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A query that [`ask::AsReader`] can carry.
pub trait Limited: Question {
    fn wrap(self) -> LimitedAsk;

    /// `None` for the answer to another query.
    fn unwrap(answer: LimitedAnswer) -> Option<Self::Answer>;
}

macro_rules! limited {
    ($($name:ident => |$query:ident, $mask:ident| $body:expr;)*) => {
        /// Sent by position: append new variants.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum LimitedAsk { $($name(Box<ask::$name>)),* }

        #[derive(Debug, Serialize, Deserialize)]
        pub enum LimitedAnswer { $($name(Box<<ask::$name as Question>::Answer>)),* }

        $(impl Limited for ask::$name {
            fn wrap(self) -> LimitedAsk {
                LimitedAsk::$name(Box::new(self))
            }

            fn unwrap(answer: LimitedAnswer) -> Option<Self::Answer> {
                if let LimitedAnswer::$name(answer) = answer { Some(*answer) } else { None }
            }
        })*

        impl LimitedAsk {
            pub fn bucket(&self) -> BucketId {
                match self { $(Self::$name(query) => query.bucket,)* }
            }

            pub(crate) fn answer(
                &self,
                view: &dyn View,
                subjects: &BTreeSet<String>,
                known: Option<&Verdicts>,
            ) -> Result<LimitedAnswer, KvError> {
                let mask = Mask::new(view, self.bucket(), subjects, known)?;
                match self {
                    $(Self::$name($query) => {
                        let $mask = &mask;
                        $body.map(|answer| LimitedAnswer::$name(Box::new(answer)))
                    })*
                }
            }
        }
    };
}

limited! {
    Listing => |query, mask| query.answer(mask);
    VersionListing => |query, mask| query.answer(mask);
    NamesIn => |query, mask| query.answer(mask);
    NamesAfter => |query, mask| query.answer(mask);
    NamesMatching => |query, mask| query.answer(mask);
    TrashBelow => |query, mask| query.answer(mask);
    NamesChanged => |query, mask| changes(query, mask);
    RewindPage => |query, mask| rewind::page_for(mask.view, query.bucket, &query.cursor, Some(mask));
    ChangeChart => |query, mask| chart::page_for(mask.view, query.bucket, &query.range, query.from, Some(mask));
}

/// Judges each name by where its folder is now, because the journal has the keys of earlier times.
fn changes(query: &ask::NamesChanged, mask: &Mask<'_>) -> Result<ChangesPage, KvError> {
    let mut page = query.answer(mask.view)?;
    // The reader has not seen what such a folder brings along.
    let opened = mask.view.get(&opened_key(query.bucket))?.map(|bytes| number(&bytes)).transpose()?;
    if opened.is_some_and(|opened| opened >= query.from) {
        return Ok(ChangesPage { changes: Vec::new(), next: query.from, lost: true, ..page });
    }
    for change in std::mem::take(&mut page.changes) {
        match &change {
            NameChange::Is(named) if mask.hides_content_of(named.parent)? => {}
            NameChange::Moved(named) if mask.hides_content_of(named.parent)? => {
                page.changes.push(NameChange::Left(named.node));
            }
            NameChange::Is(_)
            | NameChange::Gone(_)
            | NameChange::Moved(_)
            | NameChange::Passed(_)
            | NameChange::Left(_) => page.changes.push(change),
        }
    }
    Ok(page)
}
