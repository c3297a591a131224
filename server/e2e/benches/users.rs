//! What creating a user, signing in and the first page of users cost among 1,000 and among 100,000 users.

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

fn create(admin: &Web, name: String) {
    ok(admin.admin("POST", "/users", json!({ "name": name })));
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

fn main() {
    let servers = SIZES.map(filled);
    println!("{:<20} {:>10} {:>10} {:>6}", "ms, with users:", SIZES[0], SIZES[1], "ratio");
    compare("create a user", &servers, |admin, sample| create(admin, format!("new-{sample}")));
    compare("sign in", &servers, |admin, _| drop(Web::sign_in(&admin.address, "alice")));
    compare("first page of 100", &servers, |admin, _| {
        drop(ok(admin.admin("GET", "/users?limit=100", Value::Null)))
    });
}
