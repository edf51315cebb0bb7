//! Lines, indentation and blank lines of a .proto file.

use super::options::OptionList;

/// The kind of a statement. A blank line separates statements of different kinds.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Section {
    /// Nothing has been written in the current block.
    #[default]
    Start,
    Header,
    Imports,
    Options,
    Reserved,
    Members,
    Oneofs,
    ExtensionRanges,
    Types,
    Extends,
    Services,
}

#[derive(Default)]
pub(super) struct Layout {
    text: String,
    section: Section,
    /// The section of each open block.
    blocks: Vec<Section>,
}

impl Layout {
    pub(super) fn finish(self) -> String {
        self.text
    }

    pub(super) fn statement(&mut self, section: Section, statement: &str) {
        self.line(section, statement);
        self.text += ";\n";
    }

    pub(super) fn open(&mut self, section: Section, header: &str) {
        self.line(section, header);
        self.text += " {\n";
        self.blocks.push(section);
        self.section = Section::Start;
    }

    pub(super) fn close(&mut self) {
        let section = self.blocks.pop().unwrap_or_default();
        if self.section == Section::Start {
            self.text.pop();
        } else {
            self.text += &"  ".repeat(self.blocks.len());
        }
        self.text += "}\n";
        self.section = section;
    }

    pub(super) fn option_statements(&mut self, options: &OptionList) {
        for (name, value) in options {
            self.statement(Section::Options, &format!("option {name} = {}", value.print(self.blocks.len())));
        }
    }

    /// The options after a field or a constant, with the space before them.
    pub(super) fn bracketed(&self, options: &OptionList) -> String {
        let depth = self.blocks.len();
        let indent = "  ".repeat(depth);
        match &options[..] {
            [] => String::new(),
            [(name, value)] => format!(" [{name} = {}]", value.print(depth)),
            _ => {
                let lines = options
                    .iter()
                    .map(|(name, value)| format!("{indent}  {name} = {}", value.print(depth + 1)));
                format!(" [\n{}\n{indent}]", lines.collect::<Vec<_>>().join(",\n"))
            }
        }
    }

    fn line(&mut self, section: Section, line: &str) {
        if self.section != Section::Start && self.section != section {
            self.text.push('\n');
        }
        self.section = section;
        self.text += &"  ".repeat(self.blocks.len());
        self.text += line;
    }
}
