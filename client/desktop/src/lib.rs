//! The parts of `hf` that people use without a terminal, and the steps that the commands share with them.

pub mod browser;
pub mod login;
pub mod logout;
pub mod report;
mod request_error;
pub mod service;
pub mod setup;
pub mod space_choice;
pub mod tray;
pub mod window;
