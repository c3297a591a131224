//! What the gateway serves to browsers: the web app with its JSON API, and the pages of public links.

mod api;
mod app;
mod assets;
mod download;
mod links;
mod zip;
mod zip_names;

pub use app::{AdminApi, AdminCall, Endpoints, WebApp};
pub use links::{Links, Overloaded};
