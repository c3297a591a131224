//! What the gateway serves to browsers: the web app with its JSON API, and the pages of public links.

mod api;
mod app;
mod assets;
mod links;

pub use app::{Endpoints, WebApp};
pub use links::{Links, Overloaded};
