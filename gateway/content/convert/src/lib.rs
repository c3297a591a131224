//! Extracts text and renders previews in a sandboxed child process.
//!
//! The child is the running binary, so `main` must call [`run_child_if_asked`] first.

mod budget;
mod child;
mod converter;
mod data;
mod format;
mod free_space;
mod job;
mod picture;
mod process;
mod program;
mod refusal;
mod render;
mod sandbox;
mod scratch;
mod text;

pub use self::{
    child::run_child_if_asked,
    converter::{Capabilities, Converter, Input, Settings},
    data::PreviewData,
    format::Format,
    free_space::check_free_space,
    job::{Job, Output, Priority},
    program::Program,
    refusal::Refusal,
    sandbox::{Access, confine},
    text::{decode_text, extract as extract_text, mail::Mail},
};

/// Longer texts are cut. This is about 700 printed pages.
pub const TEXT_BYTES_MAX: usize = 2 << 20;
