//! Reads a password that must not be among the arguments.

use crate::failure::Failure;
use crate::output::terminal::HiddenInput;
use std::fs::File;
use std::io::{BufReader, IsTerminal};
use std::path::Path;

/// The first line of the file, or of standard input.
pub(crate) fn read(file: Option<&Path>) -> Result<String, Failure> {
    let read = match file {
        Some(path) => {
            let name = path.display().to_string();
            let file = File::open(path).map_err(|error| Failure::new(format!("{name}: {error}")))?;
            ottla_text::first_line(&name, BufReader::new(file))
        }
        None => {
            let _hidden = std::io::stdin().is_terminal().then(|| {
                let hidden = HiddenInput::begin();
                eprintln!("Type the password and press Enter:");
                hidden
            });
            ottla_text::first_line("standard input", std::io::stdin().lock())
        }
    };
    let password = read.map_err(|error| Failure::new(error.to_string()))?;
    if password.is_empty() {
        return Err(Failure::new("the password is empty")
            .remedy("Put it on the first line of the password file or of standard input."));
    }
    Ok(password)
}
