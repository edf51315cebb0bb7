//! Lists subcommands under headings in a program's help, which clap can only do for options. xtask shares this file.

use clap::Command;

/// A heading, and the names of the subcommands below it.
pub(crate) type Group = (&'static str, &'static [&'static str]);

/// Groups the subcommands in the help of `program`.
///
/// # Panics
/// Unless the groups name each subcommand exactly once, because one that they omit would vanish from the help.
#[expect(clippy::expect_used, reason = "the groups are constants, and the checks run both programs")]
pub(crate) fn group_subcommands(program: Command, groups: &[Group]) -> Command {
    let names: Vec<&str> = groups.iter().flat_map(|(_, names)| names.iter().copied()).collect();
    assert_eq!(names.len(), program.get_subcommands().count(), "the groups must name each subcommand once");
    let program = program.mut_subcommands(|command| {
        let position = names.iter().position(|name| *name == command.get_name());
        command.display_order(position.expect("the groups name each subcommand"))
    });

    // Clap aligns, wraps and styles the list as usual, and the headings go between its lines.
    let list = program.clone().help_template("{subcommands}").render_help();
    let header = program.get_styles().get_header();
    let mut lines = Vec::new();
    for (plain, styled) in list.to_string().lines().zip(list.ansi().to_string().lines()) {
        let name = plain.strip_prefix("  ").and_then(|entry| entry.split(' ').next());
        if let Some((heading, _)) = groups.iter().find(|(_, names)| Some(names[0]) == name) {
            lines.push(format!("\n {header}{heading}{header:#}"));
        }
        lines.push(styled.to_owned());
    }
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n\
         {header}Commands:{header:#}{}\n\n\
         {header}Options:{header:#}\n{{options}}",
        lines.join("\n")
    );
    program.help_template(template)
}
