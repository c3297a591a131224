//! A lost or damaged index is rebuilt, and names are searched meanwhile.

use super::{Engine, metric, names, page, until, until_complete, until_found};
use crate::client::Web;
use holdfast_e2e::{devices::World, files, noise};
use std::fs;

/// Stops the server, runs `harm`, and starts it again.
fn restart(world: &mut World, alice: &mut Web, harm: impl FnOnce()) {
    assert_eq!(world.server.take().expect("a running server").stop(), Some(0));
    harm();
    world.start();
    alice.address = world.web().to_owned();
}

/// At every moment the name is found, and a search that misses the content says that it is incomplete.
fn until_rebuilt(world: &World, alice: &Web) {
    let search = || {
        assert_eq!(names(&super::results(alice, &[("q", "recipe")])), ["recipe.txt"]);
        let answer = page(alice, &[("q", "saffron")]);
        assert!(answer["results"][0].is_object() || answer["incomplete"] == true, "{answer}");
        answer
    };
    until("the index is rebuilt", search, |answer| answer["incomplete"] == false);
    assert!(metric(world, "holdfast_search_rebuilds_total") >= 1.0);
}

pub fn run(engine: &Engine) {
    let mut world = engine.world("rebuilding");
    let mut alice = Web::alice(&world);
    alice.put("docs", "kitchen/recipe.txt", b"rice with saffron");
    until_found(&alice, "saffron", &["recipe.txt"]);
    until_complete(&alice);

    if let Engine::OpenSearch(address) = engine {
        restart(&mut world, &mut alice, || {
            let deleted = Web::stranger(address).raw("DELETE", "/rebuilding", b"");
            assert_eq!(deleted.status, 200, "{}", deleted.text());
        });
        return until_rebuilt(&world, &alice);
    }
    // A file in place of the directory keeps the rebuild from beginning.
    let directory = world.data().join("cache/search-index");
    restart(&mut world, &mut alice, || {
        fs::remove_dir_all(&directory).expect("it is removed");
        fs::write(&directory, "").expect("it is written");
    });
    let answer = page(&alice, &[("q", "recipe")]);
    assert!(answer["incomplete"] == true && answer["results"][0]["path"] == "kitchen/recipe.txt", "{answer}");
    fs::remove_file(&directory).expect("it is removed");
    until_rebuilt(&world, &alice);

    restart(&mut world, &mut alice, || {
        for file in files(&directory) {
            let bytes = fs::metadata(&file).expect("a file").len() as usize;
            fs::write(file, noise(1, bytes)).expect("it is written");
        }
    });
    until_rebuilt(&world, &alice);
}

#[test]
fn a_failing_index_is_a_health_warning_until_it_works_again() {
    let mut world = World::new();
    let (mut alice, index) = (Web::alice(&world), world.data().join("cache/search-index"));
    restart(&mut world, &mut alice, || {
        let _perhaps_not_created = fs::remove_dir_all(&index);
        fs::create_dir_all(index.parent().expect("a parent")).expect("the cache");
        fs::write(&index, "in the way").expect("a file");
    });
    let warning = "holdfast_health_reasons{code=\"search_failing\"} 1";
    let warns = || world.server.as_ref().expect("a running server").metrics_page().contains(warning);
    holdfast_e2e::eventually("the health warns", warns);
    fs::remove_file(&index).expect("the file is removed");
    holdfast_e2e::eventually("the warning ends", || !warns());
}
