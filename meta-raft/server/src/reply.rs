//! The typed future of a metadata query.
//!
//! A generic async function is compiled again for every query, in every crate that awaits it. So the code that answers
//! takes any query, and only this wrapper knows the answer's type.

use crate::MetaError;
use holdfast_meta_raft_machine::ask::AnyAnswer;
use holdfast_meta_raft_router::Call;
use std::{
    marker::PhantomData,
    pin::Pin,
    task::{Context, Poll},
};

/// The future answer to a query.
#[must_use = "the query is sent when this is awaited"]
pub struct Reply<'a, T>(Call<'a, AnyAnswer, MetaError>, PhantomData<fn() -> T>);

impl<'a, T> Reply<'a, T> {
    pub(crate) fn new(call: Call<'a, AnyAnswer, MetaError>) -> Self {
        Self(call, PhantomData)
    }
}

impl<T: 'static> Future for Reply<'_, T> {
    type Output = Result<T, MetaError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        self.0
            .as_mut()
            .poll(context)
            .map_ok(|answer| *answer.downcast().expect("an answer has its query's type"))
    }
}
