//! Overwrites 10,000 and then 100,000 files, and rewinds their space. `HOLDFAST_BENCH_FILES` changes the larger number.

use holdfast_e2e::{Client, cpu_s, devices::World, memory_mib, random};
use std::{
    thread,
    time::{Duration, Instant, UNIX_EPOCH},
};

const WRITERS: usize = 50;

fn key(number: usize) -> String {
    format!("/docs/{}/{number}", number / 1000)
}

fn write_all(client: &Client, files: usize, content: &[u8]) {
    thread::scope(|scope| {
        for writer in 0..WRITERS {
            scope.spawn(move || {
                let mut connection = client.connect().expect("a connection");
                for number in (writer..files).step_by(WRITERS) {
                    assert_eq!(
                        connection.request("PUT", &key(number), &[], content).expect("an answer").status,
                        200
                    );
                }
            });
        }
    });
}

fn measure(files: usize) {
    let world = World::new();
    let (laptop, s3, pid) =
        (world.device("laptop"), world.client(), world.server.as_ref().expect("it runs").pid());
    laptop.run(&["spaces", "create", "docs"]);
    write_all(&s3, files, b"good");
    let moment =
        humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_millis(world.moment())).to_string();
    write_all(&s3, files, b"spoiled");
    let (started, cpu_before, before_mib) = (Instant::now(), cpu_s(pid), memory_mib(pid, "RssAnon"));
    let mut peak_mib = before_mib;
    thread::scope(|scope| {
        let rewind = scope.spawn(|| laptop.run(&["restore", "docs", "--at", &moment]));
        while !rewind.is_finished() {
            peak_mib = peak_mib.max(memory_mib(pid, "RssAnon"));
            thread::park_timeout(Duration::from_millis(50));
        }
        assert!(rewind.join().expect("it succeeds").starts_with(&format!("Restored {files} files")));
    });
    let (seconds, cpu) = (started.elapsed().as_secs_f64(), cpu_s(pid) - cpu_before);
    (0..files).step_by(97).for_each(|number| assert_eq!(s3.get(&key(number)), b"good"));
    println!(
        "{files} files: {seconds:.1} s, {cpu:.1} s of CPU, memory from {before_mib:.0} to at most {peak_mib:.0} MiB"
    );
}

fn main() {
    let files = random::number("HOLDFAST_BENCH_FILES", 100_000) as usize;
    [files / 10, files].into_iter().for_each(measure);
}
