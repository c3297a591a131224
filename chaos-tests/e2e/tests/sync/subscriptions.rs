//! Subscriptions: one call that waits for changes of many spaces.

use crate::common::{
    devices::World,
    door::{Door, PATIENCE, call, code, commit, pair, sign_in, subscribe},
    eventually,
};
use holdfast_client_link::{Connection, Stream, Transport};
use holdfast_proto::sync::{
    Failure, ListNames, MakeDirectory, MakeSpace, Notice, RevokeDevice, ShareFolder, Subscribe, Watch,
    call::Call as Asked, failure::Code, name_change::Change, reply::Reply,
};
use std::time::Duration;
use tokio::time::{sleep, timeout};

pub async fn make_space(owner: &Connection, name: &str) {
    let make = MakeSpace { name: name.into(), versions: 3, ..MakeSpace::default() };
    call(owner, Asked::MakeSpace(make)).await.expect("the space is made");
}

pub async fn make_directory(owner: &Connection, space: &str, name: &str) {
    let change = Change::MakeDirectory(MakeDirectory { path: format!("{name}/").into_bytes() });
    call(owner, commit(space, change)).await.expect("the directory is made");
}

/// A watch from the present end of the journal, for an editor.
pub async fn from_now(connection: &Connection, id: u64, space: &str) -> Watch {
    let list = Asked::ListNames(ListNames { space: space.into(), after: Vec::new(), limit: 1 });
    let Ok(Some(Reply::Names(names))) = call(connection, list).await else { panic!("{space} is not listed") };
    Watch { id, space: space.into(), cursor: names.cursor, read_only: Some(false), ..Watch::default() }
}

pub async fn notice(stream: &mut Stream) -> Notice {
    match stream.reply(PATIENCE).await {
        Ok(Some(Reply::Notice(notice))) => notice,
        other => panic!("no notice: {other:?}"),
    }
}

async fn refusal(stream: &mut Stream) -> (u64, u64, Option<Code>) {
    let notice = notice(stream).await;
    (notice.id, notice.head, notice.failure.as_ref().map(Failure::code))
}

/// Also gives the gateway time to start waiting.
pub async fn assert_silent(stream: &mut Stream) {
    assert!(timeout(Duration::from_millis(300), stream.readable()).await.is_err(), "a notice came early");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscription_reports_each_watched_space_once() {
    let door = Door::open(&["alice"]);
    for (transport, one, two) in [(Transport::Quic, "first", "second"), (Transport::Tcp, "third", "fourth")] {
        let alice = door.signed_in_by("alice", Some(transport)).await;
        make_space(&alice, one).await;
        make_space(&alice, two).await;
        let mut stream = subscribe(&alice).await;
        let (first, second) = (from_now(&alice, 1, one).await, from_now(&alice, 2, two).await);
        stream.send(&first).await.expect("it is sent");
        stream.send(&second).await.expect("it is sent");
        assert_silent(&mut stream).await;

        make_directory(&alice, two, "a").await;
        let told = notice(&mut stream).await;
        assert!(told.id == 2 && told.head > second.cursor && told.failure.is_none(), "{told:?}");
        assert_eq!(told.has_other_grants, Some(false));
        stream.send(&Watch { id: 3, cancel: vec![1], ..second }).await.expect("it is sent");
        assert_eq!(notice(&mut stream).await.id, 3, "an old cursor is answered at once");

        make_directory(&alice, one, "a").await;
        make_directory(&alice, two, "b").await;
        assert_silent(&mut stream).await;
        stream.send(&Watch { id: 4, space: "missing".into(), ..first }).await.expect("it is sent");
        assert_eq!(refusal(&mut stream).await, (4, 0, Some(Code::NotFound)));
        stream.finish().await.expect("it is sent");
        assert!(matches!(stream.reply(PATIENCE).await, Ok(None)));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_notice_says_that_other_shares_give_access() {
    let door = Door::open(&["alice", "bob"]);
    let (alice, bob) = (door.signed_in("alice").await, door.signed_in("bob").await);
    make_space(&alice, "docs").await;
    make_directory(&alice, "docs", "team").await;
    make_directory(&alice, "docs", "team/plans").await;
    let share = |path: &str, role: &str| {
        let (space, user) = ("docs".into(), "bob".into());
        call(&alice, Asked::ShareFolder(ShareFolder { space, path: path.into(), user, role: role.into() }))
    };
    share("team/plans", "editor").await.expect("it is shared");
    let mut stream = subscribe(&bob).await;
    stream.send(&from_now(&bob, 1, "docs/team/plans").await).await.expect("it is sent");
    assert_silent(&mut stream).await;
    share("team", "editor").await.expect("the parent is shared");
    assert_eq!(notice(&mut stream).await.has_other_grants, Some(true));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_subscriber_is_told_when_its_role_changes_or_its_access_ends() {
    let door = Door::open(&["alice", "bob"]);
    let (alice, bob) = (door.signed_in("alice").await, door.signed_in("bob").await);
    make_space(&alice, "docs").await;
    make_directory(&alice, "docs", "team").await;
    let share = |role: &str| {
        let (space, path) = ("docs".to_owned(), b"team".to_vec());
        call(&alice, Asked::ShareFolder(ShareFolder { space, path, user: "bob".into(), role: role.into() }))
    };
    share("editor").await.expect("it is shared");
    let mut stream = subscribe(&bob).await;
    stream.send(&from_now(&bob, 1, "docs/team").await).await.expect("it is sent");
    assert_silent(&mut stream).await;
    share("viewer").await.expect("the role changes");
    assert!(notice(&mut stream).await.read_only);

    let watch = Watch { read_only: Some(true), ..from_now(&bob, 2, "docs/team").await };
    stream.send(&watch).await.expect("it is sent");
    assert_silent(&mut stream).await;
    share("").await.expect("the share ends");
    assert_eq!(refusal(&mut stream).await, (2, 0, Some(Code::NotFound)));

    let laptop = door.connect().await;
    assert_eq!(code(&laptop, Asked::Subscribe(Subscribe {})).await, Some(Code::NotSignedIn));
    let device = pair(&laptop, "alice").await;
    sign_in(&laptop, device.clone()).await;
    let mut stream = subscribe(&laptop).await;
    stream.send(&from_now(&laptop, 1, "docs").await).await.expect("it is sent");
    assert_silent(&mut stream).await;
    call(&alice, Asked::RevokeDevice(RevokeDevice { id: device.device })).await.expect("it is revoked");
    assert_eq!(refusal(&mut stream).await, (1, 0, Some(Code::NotSignedIn)));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_daemon_notices_that_one_share_replaces_another_without_a_gap() {
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    let alice = Connection::open(&world.sync, None, None).await.expect("it answers");
    sign_in(&alice, pair(&alice, "alice").await).await;
    make_space(&alice, "docs").await;
    make_directory(&alice, "docs", "team").await;
    let share = async |path: &str, role: &str| {
        let share =
            ShareFolder { space: "docs".into(), path: path.into(), user: "bob".into(), role: role.into() };
        call(&alice, Asked::ShareFolder(share)).await.expect("the share changes");
    };
    share("team", "editor").await;
    let mut bob = world.device_of("bob", "laptop");
    bob.run(&["sync", "add", "docs/team", &bob.root.display().to_string()]);
    bob.start();
    bob.wait();
    sleep(Duration::from_secs(1)).await;

    let sent = bob.traffic().0;
    share("", "editor").await;
    eventually("the daemon reads the new share", || bob.traffic().0 > sent);
    sleep(Duration::from_secs(2)).await;
    share("team", "").await;
    bob.write("note", "no confirmation is needed");
    bob.wait();
    assert_eq!(world.client().request("GET", "/docs/team/note", &[], b"").status, 200);
}
