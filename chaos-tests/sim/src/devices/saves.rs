//! Programs that save a file in several steps, and an engine that looks at it between any two of them.

use super::{Report, Turn, World, names};

const AT: usize = 0;

impl World {
    /// Has the engine hear of what was touched, and do a pass.
    fn see(&mut self) {
        self.tell_all(AT);
        while matches!(self.devices[AT].turn(), Turn::Goes) {}
    }

    /// What is there goes out of the way, another file is written in its place, and the old one goes if it is not kept.
    fn save(&mut self, aside: &str, text: &str, keeps: bool) {
        let files = self.devices[AT].files.clone();
        files.state().move_over(&names("report"), &names(aside)).expect("a disk renames");
        self.see();
        // A large document takes a while.
        files.state().sleep(6_000_000_000);
        self.see();
        files.state().write_over(&names("report"), text.as_bytes()).expect("a disk writes");
        self.see();
        if !keeps {
            files.state().remove(&names(aside)).expect("a disk removes");
            self.see();
        }
    }
}

/// Runs one seed.
pub fn run(seed: u64) -> Report {
    let mut world = World::new(seed, "copy");
    let files = world.devices[AT].files.clone();
    files.state().write_over(&names("report"), b"0").expect("a disk writes");
    world.settle();
    let node = world.cluster().nodes().remove("report");
    for (aside, text, keeps) in [
        ("~WRL0001.tmp", "1", false),
        ("report~", "2", true),
        ("report~", "3", true),
        ("report.bak", "4", false),
    ] {
        world.save(aside, text, keeps);
        world.settle();
        let now = world.cluster().nodes().remove("report");
        if now != node {
            world.violate(format!("after {aside} the report is {now:?}, and not {node:?}"));
        }
    }
    let tree = world.cluster().tree();
    if tree != ["report=4", "report~=2"] {
        world.violate(format!("the server has {tree:?}"));
    }
    world.report()
}
