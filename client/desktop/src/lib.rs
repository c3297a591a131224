//! The parts of `hf` that people use without a terminal, and the sign-in and set-up steps that the commands share with them.

pub mod browser;
pub mod login;
pub mod page;
mod request_error;
pub mod setup;
pub mod space_choice;
pub mod tray;
