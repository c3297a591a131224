//! One person, who works at one device until all agree, and then at another. Nothing is a conflict, whoever is killed and whatever
//! is lost: all come to hold just what that person left, and every directory stays the node that has its shares, wherever it went.

use super::{Report, World, files::Body, names, people::seen};
use holdfast_client_engine::{driver::Driver, state::shown};
use holdfast_core::ids::NodeId;
use std::collections::BTreeMap;

/// Times that all settle; and what happens in between, at most.
const ROUNDS: usize = 6;
const EVENTS: u64 = 250;

/// The directories of a device by their generations, each with its path and its node on the server.
type Directories = BTreeMap<u64, (String, Option<NodeId>)>;

impl World {
    fn directories(&self, at: usize) -> Directories {
        let mut state = self.devices[at].files.state();
        let (mut all, nodes) = (seen(&state), self.cluster().nodes());
        all.retain(|(_, body)| matches!(body, Body::Directory(_)));
        let known = all.into_iter().map(|(names, _)| {
            let node = nodes.get(&shown(&names)).copied();
            (state.generation(&names).expect("it is there"), (shown(&names), node))
        });
        known.collect()
    }

    /// Something happens, while the person is at the device `desk`. Where it `is_choosy`, the others often keep only a part.
    fn event_alone(&mut self, desk: usize, is_choosy: bool) {
        let at = self.pick();
        match self.rng.below(100) {
            0..=5 => {
                // Two directories that are made within one tick of a clock may have all in common, also their inode.
                self.devices[desk].files.state().sleep(2_000_000_000);
                for _ in 0..=self.rng.below(4) {
                    self.people().act(&mut self.devices[desk].files.state());
                }
            }
            6 | 7 => self.devices[at].files.state().weather.fuse = Some(self.rng.below(200)),
            8 => {
                self.devices[at].kill();
                self.report.kills += 1;
            }
            9 if self.powerless && at != desk => {
                self.devices[at].cut_power(false);
                self.report.cuts += 1;
            }
            10 if at != desk => {
                let room = self.rng.chance(30).then(|| self.rng.below(200));
                self.devices[at].files.state().weather.room = room;
            }
            11 if at != desk && self.rng.chance(30) => self.change_selection(at),
            12..=16 if at != desk && is_choosy => self.change_selection(at),
            _ => {
                self.tell_all(at);
                self.turn(at);
            }
        }
    }

    /// Has an engine that is between two passes hear of all that was touched.
    pub(super) fn tell_all(&mut self, at: usize) {
        let device = &mut self.devices[at];
        if device.engine.is_some() {
            device.notify(device.bell.touched());
            device.files.state().touched.clear();
        }
    }

    /// The person works at a device, `hastily` also between any two steps of its engine, and all settle.
    fn work_at(&mut self, desk: usize, hastily: bool, is_choosy: bool) {
        let (files, before) = (self.devices[desk].files.clone(), self.directories(desk));
        // There is always something to rearrange.
        for path in ["a", "a/b", "a/b/c", "a/d", "b", "b/a", "c"] {
            let _there_or_no_directory = files.state().add_directory(&names(path));
        }
        self.people().left = Some(self.devices[desk].tree());
        self.cluster().loss = self.rng.below(3);
        files.state().weather.visits = if hastily { self.rng.below(30) } else { 0 };
        for _ in 0..self.rng.below(EVENTS) {
            self.event_alone(desk, is_choosy);
        }
        self.calm_down();
        self.devices.iter().for_each(|device| device.files.state().sync_all());
        self.people().look_around(&mut files.state());
        let surprise = self.people().surprise.take();
        surprise.into_iter().for_each(|what| self.violate(what));
        self.check();
        // What is moved on and on while it is looked for may be missed.
        for (generation, (path, node)) in self.directories(desk).into_iter().filter(|_| !hastily) {
            if let Some((was, known)) = before.get(&generation).filter(|(_, known)| *known != node) {
                self.violate(format!("{was} was {known:?}, and as {path} it is {node:?}"));
            }
        }
    }
}

/// Runs one seed.
pub fn run(seed: u64) -> Report {
    let mut world = World::new(seed, "copy");
    // Where a disk does not say when a directory was made, an empty one cannot be known again.
    world.devices.iter().for_each(|device| device.files.state().knows_births = true);
    if seed % 3 == 1 {
        world.let_power_be_cut();
    }
    for _ in 0..ROUNDS {
        let desk = world.pick();
        world.story.tell("all", &format!("agree, and the person is at {}", super::DEVICES[desk]));
        world.work_at(desk, seed % 5 < 2, seed % 7 < 3);
        if world.report.violation.is_some() {
            break;
        }
    }
    world.report()
}
