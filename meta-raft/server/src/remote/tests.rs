//! Tests of the choice of a member, against members that answer in set ways.

use super::*;
use futures::future::{BoxFuture, join_all};
use holdfast_core::roles::Roles;
use holdfast_net::{
    Answer, Caller, Handler, Listener,
    authority::{self, Signed},
    serve,
};
use holdfast_proto::Failure;

type Answers = fn() -> BoxFuture<'static, Answer>;

/// Counts calls, and answers them in its way.
struct Member {
    calls: AtomicUsize,
    answers: Answers,
}

impl Handler for Member {
    fn call(&self, _: Caller, _: Method, _: Bytes) -> BoxFuture<'static, Answer> {
        self.calls.fetch_add(1, Ordering::SeqCst);
        (self.answers)()
    }
}

pub(super) fn tls(authority: &Signed, host: u64, role: Role) -> Tls {
    let (key, request) = authority::request().expect("a request");
    let signed =
        authority::sign(authority, &request, HostId(host), Roles::NONE.with(role), authority::HOST_LIFE);
    Tls::new(&key, &signed.expect("a certificate"), &authority.certificate).expect("an identity")
}

/// How often two members were called that were asked three times by four at once, the first of which answers so.
async fn calls_where_the_first(answers: Answers) -> Vec<usize> {
    let well: Answers =
        || Box::pin(async { Ok((reply::Result::Health(HealthNow::default()), Bytes::new())) });
    let authority = authority::make("c").expect("an authority");
    let mut seeds = Vec::new();
    let mut members = Vec::new();
    for answers in [answers, well] {
        let tls = tls(&authority, 1 + seeds.len() as u64, Role::Meta);
        let listener = Listener::bind(([127, 0, 0, 1], 0).into(), tls).await.expect("a listener");
        seeds.push(listener.address().expect("an address").to_string());
        let member = Arc::new(Member { calls: AtomicUsize::new(0), answers });
        tokio::spawn(serve(listener, member.clone(), BufferPool::new(0)));
        members.push(member);
    }
    let meta = GroupClient::start(tls(&authority, 9, Role::Gateway), &seeds, BufferPool::new(0));
    for _ in 0..3 {
        // An even number: each that fails makes it another member's turn.
        let answers =
            join_all((0..4).map(|_| meta.call(Method::Health(proto::Health::default()), Bytes::new())));
        assert!(answers.await.into_iter().all(|answer| answer.is_ok()));
    }
    members.iter().map(|member| member.calls.load(Ordering::SeqCst)).collect()
}

#[tokio::test]
async fn a_member_that_hangs_is_left_alone_however_many_waited_for_it() {
    assert_eq!(calls_where_the_first(|| Box::pin(std::future::pending())).await, [4, 12]);
}

#[tokio::test]
async fn a_member_that_says_itself_that_it_is_too_late_hangs_too() {
    let late: Answers = || Box::pin(async { Err(Failure::new(Code::Deadline, "the call took too long")) });
    assert_eq!(calls_where_the_first(late).await, [4, 12]);
}
