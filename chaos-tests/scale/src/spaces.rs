//! The scenario `spaces`: thousands of spaces with one file each, and a device that waits for changes in each.

use crate::{
    Result,
    cost::{cpu_per_request_us, cpu_percent, idle_cpu_percent},
    host::{Host, parallel, pause, request},
    row::Target,
    scenario::{Cells, Measure, Run, Scenario},
};
use futures::{StreamExt, TryStreamExt, future::try_join_all, stream};
use holdfast_client_link::{Connection, Transport};
use holdfast_e2e::{
    devices::{PASSWORD, feed},
    door::{PATIENCE, begin, call, pair, sign_in},
    noise,
};
use holdfast_proto::sync::{
    ListSpaces, MakeSpace, ReadChanges, ShareFolder, SignIn, call::Call, reply::Reply,
};
use std::{
    fs,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{runtime::Runtime, task::JoinSet};

pub const SCENARIO: Scenario = Scenario {
    name: "spaces",
    sizes: [1000, 10_000],
    counts: "spaces",
    measures: &[LISTING, IDLE, LIFECYCLE, FOLLOWED, TRICKLE, TRICKLE_ALONE],
    prepare,
    measure,
};

const LISTING: Measure = Measure("Server CPU to list one person's spaces", "µs", Target::Growth(1.5));
const IDLE: Measure = Measure("Idle CPU without connections", "% of a core", Target::Growth(1.5));
const LIFECYCLE: Measure =
    Measure("Idle CPU with a lifecycle day of 20 s, nothing due", "% of a core", Target::Growth(1.5));
const FOLLOWED: Measure =
    Measure("CPU while every space is followed, 10 by each device", "% of a core", Target::None);
const TRICKLE: Measure =
    Measure("CPU with those devices and 10 unrelated PUTs a second", "% of a core", Target::Growth(1.5));
const TRICKLE_ALONE: Measure = Measure("CPU that those PUTs add", "% of a core", Target::Growth(1.5));

const HOST: &str = "host";
const DISKS: u64 = 3;

/// The bucket of the unrelated writes.
const BUCKET: &str = "trickle";
const TRICKLE_INTERVAL: Duration = Duration::from_millis(100);

const OWNER_SPACES: u64 = 100;

/// Spaces that are followed over one connection. With one each, the handshakes and keep-alives of the client would take
/// a small machine's cores. The benchmark `idle` measures 10,000 connections.
const CONNECTION_SPACES: u64 = 10;

/// The person whose spaces are listed owns these, and one more is shared with them.
const PERSON: &str = "alice";
const PERSON_SPACES: usize = 3;

/// Calls and handshakes in flight. The server admits only a few connections that have not signed in.
const CONCURRENCY: usize = 32;

/// The server's longest wait for a change.
const WAIT_MS: u64 = 30_000;

/// Two keep-alive intervals of a sync connection.
const PERIOD: Duration = Duration::from_millis(6667);

/// Gives the server time to finish its start, or to accept the last connections.
const SETTLE: Duration = Duration::from_secs(2);

fn owner(space: u64) -> String {
    format!("owner-{}", space / OWNER_SPACES)
}

fn space_name(space: u64) -> String {
    format!("space-{space}")
}

fn prepare(run: &Run) -> Result {
    let mut host = run.create_host(HOST, "meta,storage,gateway", DISKS, "")?;
    host.init_cluster()?;
    host.create_pool(DISKS, &["--profile", "2+1", "--domain", "device"])?;
    host.wait_until_ready()?;
    Runtime::new()?.block_on(create_spaces(run, &host))?;
    let client = host.client()?;
    client.create_bucket(BUCKET);
    parallel(CONCURRENCY as u64, |first| {
        let mut connection = client.connect()?;
        (first..run.size).step_by(CONCURRENCY).try_for_each(|space| {
            request(&mut connection, "PUT", &format!("/{}/notes.txt", space_name(space)), &[], b"notes")
                .map(drop)
        })
    })?;
    host.stop()
}

/// Each owner shares one space: the first with [`PERSON`], and the others with the owner before them.
async fn create_spaces(run: &Run, host: &Host) -> Result {
    let person = create_user(run, host, PERSON).await?;
    for number in 0..PERSON_SPACES {
        create_space(&person, format!("{PERSON}-{number}")).await?;
    }
    let mut guest = PERSON.to_owned();
    for first in (0..run.size).step_by(OWNER_SPACES as usize) {
        let connection = create_user(run, host, &owner(first)).await?;
        let spaces = stream::iter(first..(first + OWNER_SPACES).min(run.size)).map(Ok);
        spaces
            .try_for_each_concurrent(CONCURRENCY, |space| create_space(&connection, space_name(space)))
            .await?;
        let user = std::mem::replace(&mut guest, owner(first));
        let share =
            ShareFolder { space: space_name(first), path: Vec::new(), user, role: "viewer".to_owned() };
        call(&connection, Call::ShareFolder(share)).await?;
    }
    Ok(())
}

/// Creates a user with one device, and saves the device's credentials in the state.
async fn create_user(run: &Run, host: &Host, user: &str) -> Result<Connection> {
    let mut command = host.command();
    command.args(["user", "create", user, "--password-stdin", "--data", "data"]);
    let output = feed(command, PASSWORD);
    if !output.status.success() {
        return Err(format!("holdfast user create: {}", String::from_utf8_lossy(&output.stderr)).into());
    }
    let connection = Connection::open(&host.address("sync")?, None, Some(Transport::Quic)).await?;
    let device = pair(&connection, user).await;
    fs::write(run.dir.join(format!("{user}.json")), serde_json::to_vec(&(&device.device, &device.secret))?)?;
    sign_in(&connection, device).await;
    Ok(connection)
}

async fn create_space(connection: &Connection, name: String) -> Result {
    call(connection, Call::MakeSpace(MakeSpace { name, versions: 10, ..MakeSpace::default() })).await?;
    Ok(())
}

async fn connect(run: &Run, address: &str, user: String) -> Result<Connection> {
    let (device, secret) = serde_json::from_slice(&fs::read(run.dir.join(format!("{user}.json")))?)?;
    let connection = Connection::open(address, None, Some(Transport::Quic)).await?;
    sign_in(&connection, SignIn { user, device, secret, gateway: None }).await;
    Ok(connection)
}

fn measure(run: &Run, cells: &mut Cells) -> Result {
    let mut host = run.host(HOST);
    host.start()?;
    pause(SETTLE);
    cells.record(&IDLE, idle_cpu_percent(host.pid(), PERIOD / 2));
    cells.record(&LISTING, listing_cost_us(run, &host));
    let followed = with_followers(run, &host, cells);
    host.kill();
    host.add_setting("lifecycle_day = 20")?;
    host.start()?;
    // Past the first pass, which a tenth of a day brings.
    pause(4 * SETTLE);
    cells.record(&LIFECYCLE, idle_cpu_percent(host.pid(), Duration::from_secs(6)));
    followed
}

fn listing_cost_us(run: &Run, host: &Host) -> Result<f64> {
    let runtime = Runtime::new()?;
    let connection = runtime.block_on(connect(run, &host.address("sync")?, PERSON.to_owned()))?;
    let _context = runtime.enter();
    cpu_per_request_us(host.pid(), || {
        match runtime.block_on(call(&connection, Call::ListSpaces(ListSpaces { provide_personal: true })))? {
            Some(Reply::Spaces(list)) if list.spaces.len() == PERSON_SPACES + 2 => Ok(()),
            other => Err(format!("unexpected list of spaces: {other:?}").into()),
        }
    })
}

fn with_followers(run: &Run, host: &Host, cells: &mut Cells) -> Result {
    let (runtime, address) = (Runtime::new()?, host.address("sync")?);
    let mut followers = runtime.block_on(start_followers(run, &address))?;
    let mut check_followers = || -> Result {
        let Some(ended) = followers.try_join_next() else { return Ok(()) };
        ended?.map_err(|error| format!("a waiting device failed: {error}").into())
    };
    pause(SETTLE);
    let followed = idle_cpu_percent(host.pid(), PERIOD)?;
    check_followers()?;
    cells.set(&FOLLOWED, followed);
    let with_writes = cpu_percent(host.pid(), || trickle(host))?;
    check_followers()?;
    cells.set(&TRICKLE, with_writes);
    cells.set(&TRICKLE_ALONE, with_writes - followed);
    Ok(())
}

async fn start_followers(run: &Run, address: &str) -> Result<JoinSet<Result>> {
    let open = |first| async move {
        connect(run, address, owner(first)).await.map(|connection| (first, connection))
    };
    let firsts = (0..run.size).step_by(CONNECTION_SPACES as usize);
    let connections: Vec<_> =
        stream::iter(firsts).map(open).buffer_unordered(CONCURRENCY).try_collect().await?;
    let mut followers = JoinSet::new();
    for (first, connection) in connections {
        let connection = Arc::new(connection);
        let spaces = first..(first + CONNECTION_SPACES).min(run.size);
        let heads = try_join_all(spaces.clone().map(|space| read_head(&connection, space, 0, 0))).await?;
        for (space, head) in spaces.zip(heads) {
            followers.spawn(follow(connection.clone(), space, head));
        }
    }
    Ok(followers)
}

/// Waits for changes as a sync client does. Returns only with an error.
async fn follow(connection: Arc<Connection>, space: u64, mut cursor: u64) -> Result {
    // The first waits differ, so that the devices do not all ask again at the same moment.
    let mut wait_ms = space * 7919 % WAIT_MS;
    loop {
        cursor = read_head(&connection, space, cursor, wait_ms).await?;
        wait_ms = WAIT_MS;
    }
}

/// The end of a space's journal, as soon as it is past `cursor` or the wait is over.
async fn read_head(connection: &Connection, space: u64, cursor: u64, wait_ms: u64) -> Result<u64> {
    let read = ReadChanges { space: space_name(space), cursor, limit: 10, wait_ms: wait_ms as u32, mark: 0 };
    let mut stream = begin(connection, Call::ReadChanges(read)).await;
    stream.finish().await?;
    match stream.reply(Duration::from_millis(wait_ms) + PATIENCE).await? {
        Some(Reply::Changes(changes)) => Ok(changes.head),
        other => Err(format!("unexpected answer to a wait for changes: {other:?}").into()),
    }
}

fn trickle(host: &Host) -> Result {
    let (mut connection, start) = (host.client()?.connect()?, Instant::now());
    for number in (1..).take_while(|_| start.elapsed() < PERIOD) {
        request(&mut connection, "PUT", &format!("/{BUCKET}/{number}"), &[], &noise(number.into(), 100))?;
        pause((TRICKLE_INTERVAL * number).saturating_sub(start.elapsed()));
    }
    Ok(())
}
