//! The server's notifications, which are hints: they are lost, come twice, and overtake each other. A device that has nothing to
//! do sleeps until one comes, something is touched on its disk, or it has listened in vain for long enough.

use super::files::Files;
use crate::Rng;
use async_trait::async_trait;
use holdfast_client_engine::{Dirty, driver::Driver, engine::Called, store::Left, system::yield_now};
use std::sync::atomic::{AtomicBool, Ordering};

/// Turns that a device sleeps at most.
const LISTENED: u64 = 60;

pub struct Hints {
    rng: Rng,
    /// Where the journal ended when a hint was sent last, and the latest that has come.
    sent: u64,
    heard: u64,
    on_the_way: Vec<u64>,
    sleeps: u64,
    /// How many were lost, and came after a later one or a second time.
    pub lost: usize,
    pub stale: usize,
}

impl Hints {
    pub fn new(rng: Rng) -> Self {
        Self { rng, sent: 0, heard: 0, on_the_way: Vec::new(), sleeps: 0, lost: 0, stale: 0 }
    }

    /// A turn passes in which the journal ends at `head`. Whether a hint comes.
    pub fn tick(&mut self, head: u64) -> bool {
        if std::mem::replace(&mut self.sent, head) != head {
            let copies = self.rng.below(3) as usize;
            self.lost += usize::from(copies == 0);
            self.on_the_way.extend(vec![head; copies]);
        }
        self.sleeps = self.sleeps.saturating_sub(1);
        if self.on_the_way.is_empty() || !self.rng.chance(10) {
            return false;
        }
        let hint = self.on_the_way.swap_remove(self.rng.below(self.on_the_way.len() as u64) as usize);
        self.stale += usize::from(hint <= self.heard);
        (self.heard, self.sleeps) = (self.heard.max(hint), 0);
        true
    }

    pub fn fall_asleep(&mut self) {
        self.sleeps = LISTENED;
    }

    pub fn is_asleep(&self) -> bool {
        self.sleeps > 0
    }
}

/// Whether a hint has come since a pass began, and what was touched on the disk.
pub struct Bell {
    rings: AtomicBool,
    files: Files,
}

impl Bell {
    pub fn new(files: Files) -> Self {
        Self { rings: AtomicBool::new(false), files }
    }

    pub fn set(&self, rings: bool) {
        self.rings.store(rings, Ordering::Relaxed);
    }
}

#[async_trait]
impl Driver for Bell {
    fn called(&self) -> Called {
        if self.rings.load(Ordering::Relaxed) { Called::ForSome } else { Called::No }
    }

    async fn until_called(&self) {
        while self.called() == Called::No {
            yield_now().await;
        }
    }

    fn touched(&self) -> Dirty {
        let mut dirty = Dirty::Nothing;
        self.files.state().touched.iter().for_each(|names| dirty.add(names.clone()));
        dirty
    }

    fn heard(&self, _: Option<u64>) {}

    fn left(&self, _: Left) {}
}
