//! Files on demand: a FUSE file system that fetches chunks when they are read.

#![cfg(target_os = "linux")]
