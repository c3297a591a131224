//! The scenario `users`: a gateway on a host of its own, and users who each have an access key and two devices.

use crate::{
    Result,
    cost::cpu_per_request_us,
    fill::Metadata,
    host::{parallel, request},
    row::Target,
    scenario::{Cells, Measure, Run, Scenario},
};
use holdfast_e2e::{Client, memory_mib, random::Rng};
use serde_json::{Value, json};
use std::time::Instant;

pub const SCENARIO: Scenario = Scenario {
    name: "users",
    sizes: [10_000, 1_000_000],
    counts: "users",
    measures: &[START, MEMORY, PEAK, REQUEST],
    prepare,
    measure,
};

const START: Measure = Measure("Until a gateway serves", "s", Target::None);
const MEMORY: Measure =
    Measure("Its memory after 20,000 requests of random users", "MiB", Target::Growth(1.5));
const PEAK: Measure = Measure("Its peak memory", "MiB", Target::Growth(1.5));
const REQUEST: Measure =
    Measure("Its CPU for a connection and a ListBuckets of a random user", "µs", Target::Growth(1.5));

const DISKS: u64 = 3;
const CLIENTS: u64 = 8;
const REQUESTS: u64 = 20_000;
const BATCH_USERS: u64 = 1000;

/// Hexadecimal digits that depend only on the arguments. Real ids are random, and so is their order in an index.
fn digits(user: u64, field: u64, words: usize) -> String {
    let mut rng = Rng::new(user << 8 | field);
    (0..words).map(|_| format!("{:016x}", rng.bits())).collect()
}

fn key_pair(user: u64) -> (String, String) {
    (format!("HFHF{}", digits(user, 0, 1)), digits(user, 1, 3))
}

fn records(user: u64) -> [(String, Value); 4] {
    let (name, (access, secret)) = (format!("user-{user}"), key_pair(user));
    let device = |field| {
        let id = digits(user, field, 1);
        (
            format!("device/{name}/{id}"),
            json!({"id": id, "name": "laptop", "secret_hash": digits(user, field, 4), "paired_ms": 1}),
        )
    };
    let record = json!({
        "name": name,
        "account": format!("{:012}", (user + 1) * 618_033_988_749 % 1_000_000_000_000),
        "display_name": format!("User {user}"),
        "email": format!("{}@example.org", digits(user, 2, 1)),
        "password": digits(user, 3, 6),
        "created_ms": 1,
    });
    let key = json!({"user": name, "secret": secret, "created_ms": 1});
    [(format!("user/{name}"), record), (format!("key/{access}"), key), device(4), device(5)]
}

fn prepare(run: &Run) -> Result {
    let mut member = run.create_host("member", "meta,storage", DISKS, "")?;
    member.init_cluster()?;
    member.create_pool(DISKS, &["--profile", "2+1", "--domain", "device"])?;
    let mut gateway = run.create_host("gateway", "gateway", 0, "")?;
    gateway.join(&member, "gateway")?;
    gateway.wait_until_ready()?;
    gateway.stop()?;
    member.stop()?;
    let metadata = Metadata::open(&member)?;
    for first in (0..run.size).step_by(BATCH_USERS as usize) {
        metadata.add_identities((first..run.size.min(first + BATCH_USERS)).flat_map(records))?;
    }
    metadata.wait_until_idle();
    Ok(())
}

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let [mut member, mut gateway] = ["member", "gateway"].map(|name| run.host(name));
    member.start()?;
    let (address, began, mut rng) = (gateway.address("s3")?, Instant::now(), Rng::new(CLIENTS));
    let list = |rng: &mut Rng| {
        let (access, secret) = key_pair(rng.bits() % run.size);
        request(&mut Client::with_keys(&address, &access, &secret).connect()?, "GET", "/", &[], b"").map(drop)
    };
    gateway.start()?;
    list(&mut rng)?;
    cells.set(&START, began.elapsed().as_secs_f64());
    parallel(CLIENTS, |client| {
        let mut rng = Rng::new(client);
        (0..REQUESTS / CLIENTS).try_for_each(|_| list(&mut rng))
    })?;
    cells.set(&MEMORY, memory_mib(gateway.pid(), "VmRSS"));
    cells.set(&PEAK, memory_mib(gateway.pid(), "VmHWM"));
    cells.record(&REQUEST, cpu_per_request_us(gateway.pid(), || list(&mut rng)));
    Ok(())
}
