//! What a gateway says about restricted folders saves reads, and never changes an answer.

use super::*;
use crate::{
    command::ShareChange,
    restrictions::{Mask, Verdicts},
};

#[test]
fn a_query_ignores_verdicts_from_before_a_restriction() {
    let mut space = Space::new();
    space.put("hr/deep/pay", 1);
    space.put("open/menu", 2);
    let number =
        |space: &Space| query::bucket_config(&space.machine.store, BUCKET).expect("it exists").number;
    let [hr, deep, open] = ["hr/", "hr/deep/", "open/"].map(|key| space.entries(Tree::Live)[key].node());
    let earlier = Verdicts { number: number(&space), ..Verdicts::default() };
    let change =
        ShareChange::Restrict { path: b"hr/".to_vec(), node: Some(hr), members: Some(BTreeMap::new()) };
    assert!(space.run(Command::ChangeShares { bucket: BUCKET, change }).accepted().is_ok());
    let current = Verdicts { number: number(&space), closed: vec![hr], open: Vec::new() };

    let subjects = BTreeSet::from(["bob".to_owned()]);
    for known in [None, Some(&earlier), Some(&current)] {
        let mask = Mask::new(&space.machine.store, BUCKET, &subjects, known).expect("the state has it");
        let hidden = [deep, hr, open].map(|folder| mask.hides_content_of(folder).expect("the state has it"));
        assert_eq!(hidden, [true, true, false], "{known:?}");
    }
}
