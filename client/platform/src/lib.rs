//! What a sync engine gets from the machine that it runs on. The engine itself opens nothing: files, threads and the clock come
//! from [`linux`], its database from [`sqlite`].

#[cfg(target_os = "linux")]
pub mod linux;
pub mod sqlite;
