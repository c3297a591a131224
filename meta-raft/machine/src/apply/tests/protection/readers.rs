//! No step of a rewind puts a content into a folder that never had it, because a share of that folder would show it.

use super::*;

const TOPS: [&str; 3] = ["one/", "two/", "private/"];

/// Each content, and each folder's node, with the outermost folder that it is in.
fn exposed(space: &Space) -> BTreeSet<(String, String)> {
    let top = |key: &str| key.split_once('/').map(|(top, _)| top.to_owned());
    let split = |file: &String| Some((top(file)?, file.split_once('=')?.1.to_owned()));
    let folders = space.entries(Tree::Live).into_iter().filter(|(key, _)| key.ends_with('/'));
    let folders = folders.filter_map(|(key, entry)| Some((top(&key)?, format!("folder {}", entry.node().0))));
    space.files().iter().filter_map(split).chain(folders).collect()
}

proptest! {
    #[test]
    fn no_step_of_a_rewind_shows_a_content_in_a_new_place(history in actions(40), moment in 0usize..40) {
        let mut space = Space::new();
        TOPS.iter().for_each(|top| drop(space.change(TreeChange::MakeDirectory { path: top.as_bytes().to_vec() })));
        let (mut known, mut moments) = (BTreeSet::new(), vec![(space.now_ms, space.snapshot())]);
        for (content, (kind, one, other)) in history.into_iter().enumerate() {
            let live = Vec::from_iter(space.entries(Tree::Live).into_keys().filter(|key| !TOPS.contains(&key.as_str())));
            let folder = format!("{}{}", TOPS[other % 3], ["x/", "y/", "", "x/y/", "y/x/"][other / 3 % 5]);
            let place = format!("{folder}{}", ["a", "b"][other / 15 % 2]);
            match (kind % 4, live.get(one % live.len().max(1))) {
                (0 | 1, Some(from)) if from.ends_with('/') && !TOPS.contains(&folder.as_str()) => space.rename(from, &folder),
                (1, Some(from)) if !from.ends_with('/') => space.rename(from, &place),
                (2, Some(path)) if !path.ends_with('/') => drop(space.put(path, content as u8)),
                _ => drop(space.put(&place, content as u8)),
            }
            known.extend(exposed(&space));
            moments.push((space.now_ms, space.snapshot()));
        }
        let (at_ms, tree) = &moments[moment % moments.len()];
        let mut next = rewind::start(&space.machine.store, BUCKET, &to(*at_ms), space.now_ms).expect("the state has it");
        while let Some(cursor) = next {
            let page = rewind::page(&space.machine.store, BUCKET, &cursor).expect("the state has it").expect("a page");
            next = page.next;
            for planned in page.steps {
                let (actor, step) = (space.actor(), Box::new(planned.step));
                let outcome = space.run(ProtectionChange::Rewind { actor, step, undoes: None, is_privileged: false }.of(BUCKET));
                next.iter_mut().for_each(|next| next.has_rejections |= outcome != Outcome::Done);
                prop_assert!(exposed(&space).is_subset(&known), "{:?}", space.files());
            }
        }
        prop_assert_eq!(&space.snapshot(), tree);
    }
}
