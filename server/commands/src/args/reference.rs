//! Generates the table of commands in the manual.

use clap::Command;

/// More do not fit a table cell.
const OPTIONS_MAX: usize = 25;

fn list(command: &Command, words: &str, table: &mut String) {
    for child in command.get_subcommands().filter(|child| !child.is_hide_set()) {
        let words = format!("{words}{} ", child.get_name());
        if !child.has_subcommands() || !child.is_subcommand_required_set() {
            let operands = child.get_positionals().filter(|operand| !operand.is_hide_set());
            let usage = operands.fold(words.clone(), |usage, operand| {
                let name =
                    operand.get_value_names().map_or(operand.get_id().as_str(), |names| names[0].as_str());
                let name = name.to_uppercase().replace('|', "\\|");
                usage + &if operand.is_required_set() { format!("{name} ") } else { format!("[{name}] ") }
            });
            let about =
                child.get_about().expect("each command has a doc comment").to_string().replace('|', "\\|");
            let options = child.get_arguments().filter(|option| !option.is_hide_set());
            let options =
                Vec::from_iter(options.filter_map(|option| Some(format!("`--{}`", option.get_long()?))));
            let usage = usage.trim_end();
            let options = match options.len() {
                count if count > OPTIONS_MAX => format!("{count} options: see `holdfast {usage} --help`"),
                _ => options.join(" "),
            };
            *table += &format!("| `{usage}` | {about} | {options} |\n");
        }
        list(child, &words, table);
    }
}

#[test]
fn the_reference_lists_the_commands() {
    let mut table = "| Command | Purpose | Options |\n|---|---|---|\n".to_owned();
    list(&<super::Args as clap::CommandFactory>::command(), "", &mut table);
    xtask::check_table("reference/holdfast.md", &table);
}
