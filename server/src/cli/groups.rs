//! The list of commands in `vivarium --help`, grouped by task. clap itself has only one heading for all commands.

use clap::Command;

/// Each heading with its commands, in the order in which they are listed.
#[rustfmt::skip]
const GROUPS: [(&str, &[&str]); 5] = [
    ("Development", &["demo", "init", "dev", "schema", "explain", "sim"]),
    ("Data", &["query", "watch", "import", "export", "undrop", "erase", "expiry", "jobs"]),
    ("Users and access", &["user", "key", "access", "audit", "encryption", "mail"]),
    ("Operations", &[
        "serve", "status", "cluster", "database", "backup", "restore", "check", "compact", "operation", "session",
    ]),
    ("Help", &["docs", "man", "completion"]),
];

/// Makes the top-level help list the commands in groups.
///
/// Scripts read the block below `Commands:`. So it has no empty line, and only commands are indented by two spaces.
pub fn add(command: Command) -> Command {
    let header = *command.get_styles().get_header();
    let lists = GROUPS.map(|(heading, names)| format!(" {header}{heading}:{header:#}\n{}", list(&command, names)));
    let commands = format!("{header}Commands:{header:#}\n{}", lists.concat());
    let options = format!("{header}Options:{header:#}\n{{options}}");

    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{commands}\n{options}{{after-help}}"
    ))
}

/// Lets clap align, wrap and style the summaries of these commands.
fn list(command: &Command, names: &[&'static str]) -> String {
    let summaries = names.iter().map(|&name| {
        let about = command.find_subcommand(name).and_then(Command::get_about);
        Command::new(name).about(about.expect("a group lists only commands that have a summary").clone())
    });

    let mut group =
        Command::new("group").subcommands(summaries).disable_help_subcommand(true).help_template("{subcommands}");
    group.render_help().ansi().to_string()
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_help_lists_every_command_once_below_a_heading() {
        let mut command = crate::cli::command();
        let mut declared = Vec::from_iter(command.get_subcommands().map(|it| it.get_name().to_owned()));
        let help = command.render_help().to_string();

        let block = help.split("\n\n").find_map(|paragraph| paragraph.strip_prefix("Commands:\n")).unwrap();
        assert!(block.starts_with(" Development:\n  demo "), "{help}");
        let entries = block.lines().filter_map(|line| line.strip_prefix("  ")).filter(|line| !line.starts_with(' '));
        let mut listed = Vec::from_iter(entries.filter_map(|line| line.split_whitespace().next()));

        declared.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, declared, "{help}");
        assert!(help.contains("Options:\n  -h, --help") && help.contains("Exit codes:"), "{help}");
    }
}
