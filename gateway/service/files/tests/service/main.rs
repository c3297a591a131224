//! The file service, in one test program so that it is compiled and linked once.

mod backfill;
mod file_log;
mod files;
mod grants;
mod ids;
mod matching;
mod quotas;
mod remotes;
mod saves;
mod spaces;
mod support;
mod trash;
mod uploads;
