//! The options of `hf search`. The doc comments in this file are the text of its help.

#[derive(Debug, clap::Args)]
pub struct SearchOptions {
    /// Words that a file's name or content must all contain. An argument with spaces is a phrase
    #[arg(required_unless_present_any = ["kinds", "after", "before", "size", "by"])]
    pub words: Vec<String>,
    /// Search only this space or folder
    #[arg(long = "in", value_name = "SPACE[/FOLDER]")]
    pub within: Option<String>,
    /// Only these types: folder, document, spreadsheet, presentation, pdf, text, mail, image, video,
    /// audio, archive or other
    #[arg(long = "type", value_name = "TYPE", value_delimiter = ',')]
    pub kinds: Vec<String>,
    /// Only files changed on or after this day (2026-11-23)
    #[arg(long, value_name = "DATE")]
    pub after: Option<String>,
    /// Only files changed before this day
    #[arg(long, value_name = "DATE")]
    pub before: Option<String>,
    /// Only files of this size (">10MB", "<500kB", 1MB..5MB)
    #[arg(long)]
    pub size: Option<String>,
    /// Only files that this person saved last: a user name, a full name, or "me"
    #[arg(long, value_name = "PERSON")]
    pub by: Option<String>,
    /// Show at most this many results
    #[arg(long, default_value_t = 20, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    pub limit: u32,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}
