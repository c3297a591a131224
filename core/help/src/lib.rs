//! Lists a program's commands under headings in its `--help`. clap has headings only for options.

use clap::Command;

/// A heading, and the names of its commands in their order, separated by spaces.
pub type Group = (&'static str, &'static str);

/// Commands that no group names appear last, under "Other", so that none is ever missing.
pub fn with_groups(program: Command, groups: &[Group]) -> Command {
    let named = |(_, names): &Group| {
        names.split(' ').filter_map(|name| program.find_subcommand(name)).collect::<Vec<_>>()
    };
    let is_named = |command: &Command| {
        groups.iter().any(|(_, names)| names.split(' ').any(|name| name == command.get_name()))
    };
    let others = program.get_subcommands().filter(|command| !is_named(command)).collect();
    let sections = groups.iter().map(|group| (group.0, named(group))).chain([("Other", others)]);
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (heading, commands) in sections {
        let visible = commands.into_iter().filter(|command| !command.is_hide_set()).enumerate();
        let lines = visible.map(|(order, command)| command.clone().display_order(order));
        let mut list = Command::new("list").subcommands(lines).disable_help_subcommand(true);
        if list.has_subcommands() {
            list = list.max_term_width(100).help_template("{subcommands}");
            template.push_str(&format!("\n{heading}:\n{}\n", list.render_help().to_string().trim_end()));
        }
    }
    program.help_template(template + "\nOptions:\n{options}{after-help}")
}
