//! OpenTelemetry spans, and their propagation to tasks and to other processes.
//!
//! A span is current while the future that it [wraps](Span::wrap) is polled. Only [`Span::root`] starts a trace, so
//! background work has no spans. Outside a sampled trace, a [`Span`] is empty and costs one check.
//!
//! Spans also carry the [`Timings`] of a request that an operator traces. That needs no OpenTelemetry.

pub use opentelemetry::{Value, trace::SpanKind};

use crate::timing::{self, Timed, Timings, Wait};
use opentelemetry::{
    Context, ContextGuard, KeyValue,
    global::BoxedTracer,
    trace::{SpanContext, SpanId, Status, TraceContextExt, TraceFlags, TraceId, TraceState, Tracer},
};
use std::{
    borrow::Cow,
    pin::Pin,
    sync::{Arc, OnceLock},
    task::{self, Poll},
};

static TRACER: OnceLock<BoxedTracer> = OnceLock::new();

/// Turns tracing on for this process.
pub fn enable(tracer: BoxedTracer) {
    TRACER.get_or_init(|| tracer);
}

/// A span that ends when it is dropped, or a handle to the current one.
#[derive(Default)]
pub struct Span(Option<Box<Active>>, Timed);

/// Keeps a span current on this thread until it is dropped.
pub struct Entered {
    _context: Option<ContextGuard>,
    _timed: Option<timing::Entered>,
}

struct Active {
    context: Context,
    ends_on_drop: bool,
}

impl Drop for Active {
    fn drop(&mut self) {
        if self.ends_on_drop {
            self.context.span().end();
        }
    }
}

impl Span {
    /// The span of a client's request. It continues the client's trace if `traceparent` is valid.
    pub fn root(name: &'static str, traceparent: &str) -> Self {
        match TRACER.get() {
            Some(_) => Self::start(name, SpanKind::Server, &remote(traceparent).unwrap_or_default()),
            None => Self::default(),
        }
    }

    /// The span of another process's call, if that call is part of a trace.
    pub fn of_call(name: &'static str, traceparent: &str) -> Self {
        remote(traceparent).map_or_else(Self::default, |parent| Self::start(name, SpanKind::Server, &parent))
    }

    /// A span below the current one.
    pub fn child(name: &'static str, kind: SpanKind) -> Self {
        let Self(parent, timed) = Self::current();
        Self(parent.and_then(|parent| Self::start(name, kind, &parent.context).0), timed)
    }

    /// Adds the waits below this span to `timings`.
    #[must_use]
    pub fn timed(self, timings: Arc<Timings>) -> Self {
        Self(self.0, Timed::of(timings))
    }

    /// Counts the time until this span ends as `wait`.
    #[must_use]
    pub fn waiting_for(mut self, wait: Wait) -> Self {
        self.1.start(wait);
        self
    }

    /// A handle to the current span, for work that another task does on its behalf.
    pub fn current() -> Self {
        let context =
            TRACER.get().and_then(|_| Context::map_current(|now| now.has_active_span().then(|| now.clone())));
        Self(context.map(|context| Box::new(Active { context, ends_on_drop: false })), Timed::current())
    }

    /// Work that several requests share appears in the trace of the first that has one, and in the timings of all.
    pub fn first_of<'a>(spans: impl IntoIterator<Item = &'a mut Self>) -> Self {
        let (mut first, mut requests) = (None, Vec::new());
        for span in spans {
            first = first.or_else(|| span.0.take());
            requests.extend_from_slice(span.1.requests());
        }
        Self(first, Timed::shared_by(requests))
    }

    fn start(name: &'static str, kind: SpanKind, parent: &Context) -> Self {
        let Some(tracer) = TRACER.get() else { return Self::default() };
        let context =
            parent.with_span(tracer.span_builder(name).with_kind(kind).start_with_context(tracer, parent));
        let is_sampled = context.span().span_context().is_sampled();
        Self(is_sampled.then(|| Box::new(Active { context, ends_on_drop: true })), Timed::default())
    }

    pub fn is_sampled(&self) -> bool {
        self.0.is_some()
    }

    pub fn set(&self, name: &'static str, value: impl Into<Value>) {
        if let Some(active) = &self.0 {
            active.context.span().set_attribute(KeyValue::new(name, value));
        }
    }

    pub fn rename(&self, name: String) {
        if let Some(active) = &self.0 {
            active.context.span().update_name(name);
        }
    }

    pub fn fail(&self, reason: impl Into<Cow<'static, str>>) {
        if let Some(active) = &self.0 {
            active.context.span().set_status(Status::error(reason));
        }
    }

    /// Makes the span current until the guard is dropped.
    pub fn enter(&self) -> Entered {
        Entered {
            _context: self.0.as_ref().map(|active| active.context.clone().attach()),
            _timed: self.1.enter(),
        }
    }

    /// Another handle to this span, which does not end it.
    pub fn handle(&self) -> Self {
        Self(
            self.0
                .as_ref()
                .map(|active| Box::new(Active { context: active.context.clone(), ends_on_drop: false })),
            self.1.handle(),
        )
    }

    /// Makes the span current while `work` runs, and drops it afterwards.
    pub fn wrap<F: Future>(self, work: F) -> Traced<F> {
        Traced { work, span: self }
    }

    /// The span as a W3C `traceparent` value; empty outside a trace.
    pub fn traceparent(&self) -> String {
        self.0.as_ref().map_or_else(String::new, |active| {
            let span = active.context.span();
            format!("00-{}-{}-01", span.span_context().trace_id(), span.span_context().span_id())
        })
    }
}

fn remote(traceparent: &str) -> Option<Context> {
    let mut fields = traceparent.strip_prefix("00-")?.split('-');
    let trace = TraceId::from_hex(fields.next().filter(|id| id.len() == 32)?).ok()?;
    let span = SpanId::from_hex(fields.next().filter(|id| id.len() == 16)?).ok()?;
    let flags = TraceFlags::new(u8::from_str_radix(fields.next()?, 16).ok()?) & TraceFlags::SAMPLED;
    let parent = SpanContext::new(trace, span, flags, true, TraceState::default());
    parent.is_valid().then(|| Context::new().with_remote_span_context(parent))
}

pin_project_lite::pin_project! {
    /// See [`Span::wrap`].
    pub struct Traced<F> {
        #[pin]
        work: F,
        span: Span,
    }
}

impl<F: Future> Future for Traced<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut task::Context<'_>) -> Poll<F::Output> {
        let this = self.project();
        let _current = this.span.enter();
        let polled = this.work.poll(context);
        if polled.is_ready() {
            *this.span = Span::default();
        }
        polled
    }
}
