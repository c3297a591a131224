//! Embeds the window's page.

#[path = "../../gateway/api/web/build/embed.rs"]
mod embed;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    embed::embed("../..", "web/dist-desktop/index.html", true)
}
