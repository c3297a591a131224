//! Extracts text and renders previews in a sandboxed child process.
