//! Embeds the web app.

#[path = "build/embed.rs"]
mod embed;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    embed::embed("../../..", "web/dist/index.html.gz", false)
}
