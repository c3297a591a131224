//! What creating a user, signing in, the first page of users and suggestions cost among 1,000 and among 100,000 users.
//!
//! With the argument `suggestions`, it measures only those, on one server with 100,000 users.

#[path = "../tests/web/client.rs"]
#[allow(dead_code)]
mod client;

use client::{Web, ok};
use holdfast_e2e::devices::World;
use serde_json::{Value, json};
use std::time::Instant;

const SIZES: [usize; 2] = [1_000, 100_000];
const WRITERS: usize = 8;
const SAMPLES: usize = 101;

const GIVEN_NAMES: [&str; 5] = ["Alice", "Bob", "Chloé", "Søren", "小明"];
const FAMILY_NAMES: [&str; 5] = ["Müller", "García", "Smith", "Nguyễn", "王"];

/// They match all users, many, one and none.
const SEARCHES: [&str; 5] = ["u", "bob mü", "小明", "user-99999@example.org", "nobody"];
const SUGGESTION_MS_MAX: f64 = 100.0;

fn create(admin: &Web, name: String) {
    let person = name.bytes().fold(0, |sum: usize, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    let display_name = format!("{} {}", GIVEN_NAMES[person % 5], FAMILY_NAMES[person / 5 % 5]);
    let email = format!("{name}@example.org");
    ok(admin.admin("POST", "/users", json!({ "name": name, "display_name": display_name, "email": email })));
}

fn filled(users: usize) -> (World, Web) {
    let world = World::new();
    let admin = Web::administrator(&world);
    std::thread::scope(|scope| {
        for first in 0..WRITERS {
            let admin = &admin;
            scope.spawn(move || {
                (first..users).step_by(WRITERS).for_each(|number| create(admin, format!("user-{number}")))
            });
        }
    });
    (world, admin)
}

/// Prints the medians. The servers take turns, so both meet the same disturbances.
fn compare(what: &str, servers: &[(World, Web); 2], work: impl Fn(&Web, usize)) {
    let mut times = [Vec::new(), Vec::new()];
    for sample in 0..SAMPLES {
        for ((_, admin), times) in servers.iter().zip(&mut times) {
            let start = Instant::now();
            work(admin, sample);
            times.push(start.elapsed());
        }
    }
    let [few, many] = times.map(|mut times| times.select_nth_unstable(SAMPLES / 2).1.as_secs_f64() * 1000.0);
    println!("{what:<20} {few:>10.2} {many:>10.2} {:>6.2}", many / few);
}

/// Prints the median and the longest time of suggestions, each right after a change of identities.
fn suggestions(admin: &Web) {
    ok(admin.admin("POST", "/user-groups", json!({ "name": "team" })));
    for member in ["admin", "user-1", "user-99999"] {
        ok(admin.admin("POST", "/user-groups/team/add-member", json!({ "user": member })));
    }
    println!("{:<36} {:>10} {:>10}", "suggestions, ms:", "median", "longest");
    for mode in ["everyone", "groups", "exact"] {
        ok(admin.admin("PUT", "/discovery", json!({ "mode": mode })));
        for (number, search) in SEARCHES.into_iter().enumerate() {
            let mut times: [f64; 11] = std::array::from_fn(|sample| {
                create(admin, format!("{mode}-{number}-{sample}"));
                let start = Instant::now();
                ok(admin.get("/people", &[("q", search)]));
                start.elapsed().as_secs_f64() * 1000.0
            });
            times.sort_by(f64::total_cmp);
            let [.., longest] = times;
            let median = times[times.len() / 2];
            println!("{mode:<10} {search:<25} {median:>10.2} {longest:>10.2}");
            assert!(median < SUGGESTION_MS_MAX, "suggestions are too slow");
        }
    }
}

fn main() {
    if std::env::args().any(|argument| argument == "suggestions") {
        let (_world, admin) = filled(SIZES[1]);
        return suggestions(&admin);
    }
    let servers = SIZES.map(filled);
    println!("{:<20} {:>10} {:>10} {:>6}", "ms, with users:", SIZES[0], SIZES[1], "ratio");
    compare("create a user", &servers, |admin, sample| create(admin, format!("new-{sample}")));
    compare("sign in", &servers, |admin, _| drop(Web::sign_in(&admin.address, "alice")));
    compare("first page of 100", &servers, |admin, _| {
        drop(ok(admin.admin("GET", "/users?limit=100", Value::Null)))
    });
    suggestions(&servers[1].1);
}
