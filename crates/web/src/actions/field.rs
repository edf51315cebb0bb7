//! The fields of a form.

pub(super) struct Field {
    pub(super) name: &'static str,
    pub(super) label: &'static str,
    pub(super) hint: String,
    pub(super) control: Control,
    pub(super) value: String,
}

pub(super) enum Control {
    Line,
    Lines,
    Checkbox,
    /// The value and the label of each option.
    Choice(&'static [(&'static str, &'static str)]),
}

impl Field {
    /// An empty field.
    pub(super) fn new(name: &'static str, label: &'static str, control: Control, hint: &str) -> Field {
        Field { name, label, control, hint: hint.to_owned(), value: String::new() }
    }
}
