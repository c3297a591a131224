use super::{PageFile, PagedMap};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use std::{collections::BTreeMap, os::unix::fs::FileExt, sync::Arc};

fn file() -> Arc<PageFile> {
    PageFile::create_in(&std::env::temp_dir()).expect("a temporary file")
}

fn spilled(file: &Arc<PageFile>) -> PagedMap {
    let mut map = PagedMap::default();
    map.set("key/a", Some("a secret"));
    map.spill(file).expect("written");
    map
}

fn contents(file: &PageFile) -> Vec<u8> {
    let mut bytes = vec![0; file.file.metadata().expect("its size").len() as usize];
    file.file.read_exact_at(&mut bytes, 0).expect("read");
    bytes
}

#[test]
fn every_snapshot_equals_a_plain_map() {
    for seed in 0..8 {
        let (file, mut random) = (file(), StdRng::seed_from_u64(seed));
        let names: Vec<String> =
            (0..200).map(|number| format!("{}{}", ["a/", "a", "é/"][number % 3], number / 3)).collect();
        let (mut map, mut model, mut snapshots) = (PagedMap::default(), BTreeMap::new(), Vec::new());
        for step in 0..1500 {
            let name = &names[random.random_range(0..names.len())];
            let value = format!("{step}ü").repeat([0, 1, 300, 300, 300, 6000][random.random_range(0..6)]);
            // Phases of removals empty whole pages.
            let value = random.random_bool([0.8, 0.05][step / 500 % 2]).then_some(value);
            map.set(name, value.as_deref());
            model.remove(name);
            model.extend(value.map(|value| (name.clone(), value)));
            match random.random_range(0..100) {
                0..3 => map.spill(&file).expect("written"),
                3 => snapshots.push((map.clone(), model.clone())),
                _ => {}
            }
        }
        assert!(map.pages.len() > 5 && !snapshots.is_empty(), "seed {seed}");
        for (map, model) in snapshots {
            assert!(names.iter().all(|name| map.get(name).as_ref() == model.get(name)), "seed {seed}");
            for (prefix, after) in [
                ("", None),
                ("a/", None),
                ("a/", Some("3")),
                ("a1", Some("")),
                ("é", Some("/41")),
                ("b", None),
            ] {
                let below = model
                    .iter()
                    .filter_map(|(name, value)| Some((name.strip_prefix(prefix)?.to_owned(), value.clone())));
                let expected = below.filter(|(name, _)| Some(name.as_str()) > after);
                assert!(map.below(prefix, after).eq(expected), "seed {seed}: {prefix} {after:?}");
            }
        }
    }
}

#[test]
fn the_file_has_no_plain_text_and_any_damage_is_noticed() {
    let file = file();
    let (map, bytes) = (spilled(&file), contents(&file));
    assert!(!String::from_utf8_lossy(&bytes).contains("secret"));
    for (offset, byte) in (0..).zip(bytes) {
        file.file.write_all_at(&[byte ^ 1], offset).expect("written");
        assert!(map.pages[0].read().is_err());
        file.file.write_all_at(&[byte], offset).expect("written");
    }
    assert_eq!(map.get("key/a").as_deref(), Some("a secret"));
}

#[test]
fn a_slot_is_reused_and_its_old_page_is_not_accepted() {
    let file = file();
    drop(spilled(&file));
    let (old, map) = (contents(&file), spilled(&file));
    assert_eq!(contents(&file).len(), old.len());
    file.file.write_all_at(&old, 0).expect("written");
    assert!(map.pages[0].read().is_err());
}

#[test]
fn writes_stay_in_memory_while_the_disk_is_full() {
    let (mut map, mut full) = (spilled(&file()), file());
    Arc::get_mut(&mut full).expect("unused").file =
        std::fs::File::options().write(true).open("/dev/full").expect("opened");
    map.set("key/a", None);
    map.set("key/b", Some(""));
    assert!(map.spill(&full).is_err());
    assert!(map.names("key/", None).eq(["b"]));
}
