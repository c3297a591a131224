//! `hf mount` with the real kernel.

mod access;
mod crash;
mod desktop;
mod harness;
mod lifecycle;
mod long;
mod moves;
mod offline;
mod programs;
mod proxy;
mod reading;
mod restore;
mod saves;
mod sites;
mod transfers;
mod writing;
