//! Legal holds, and the room that an owner's logs get after a lower quota or a hand-over.

use super::*;
use crate::records::LEGAL_HOLD;

const GIB: u64 = 1 << 30;

impl Space {
    fn status(&self) -> protection::Status {
        protection::status(&self.machine.store, BUCKET, self.now_ms)
            .expect("the state has it")
            .expect("a log")
    }

    fn set_quota(&mut self, owner: &str, bytes: u64) {
        assert_eq!(
            self.run(Command::SetQuota { owner: owner.to_owned(), bytes: Some(bytes) }),
            Outcome::Done
        );
    }
}

#[test]
fn a_lower_quota_and_a_hand_over_leave_room_for_what_was_stored() {
    let changes: [fn(&mut Space); 2] =
        [|space| space.set_quota("ann", 1), |space| space.configure(ConfigChange::Owner("bob".to_owned()))];
    for change in changes {
        let mut space = Space::new();
        space.configure(ConfigChange::Owner("ann".to_owned()));
        space.set_quota("ann", 100 * GIB);
        space.set_quota("bob", 1);
        space.put("file", 2);
        let used =
            query::usage(&space.machine.store, BUCKET).expect("the state has it").expect("a bucket").bytes;
        let stored = used + space.status().state.bytes;
        change(&mut space);
        assert_eq!(space.status().limit_bytes, Some(GIB + stored));
        space.purge("file");
        space.pass(31 * DAY_MS);
        assert_eq!(space.status().limit_bytes, Some(GIB), "the room ends with what it was for");
    }
}

#[test]
fn nothing_expires_or_is_erased_during_a_legal_hold() {
    let mut space = Space::new();
    let hold = |text: Option<&str>| ConfigChange::Document(LEGAL_HOLD.to_owned(), text.map(str::to_owned));
    space.put("file", 2);
    let then = space.now_ms;
    space.purge("file");
    space.configure(hold(Some("")));
    space.protect("0");
    space.pass(4000 * DAY_MS);
    let (held, _) =
        protection::held(&space.machine.store, BUCKET, b"", &(0..u64::MAX), b"").expect("the state has it");
    let erase = ProtectionChange::Erase(held.iter().map(|held| (held.node, held.version)).collect());
    assert_eq!(space.run(erase.of(BUCKET)), Outcome::Rejected(Rejection::Locked));
    assert_eq!((space.problems(&to(then)), space.files()), (vec![], vec!["file=2".to_owned()]));
    space.configure(hold(None));
    space.collect();
    assert_eq!(space.rewind(&to(then)), None);
}
