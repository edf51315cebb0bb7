//! The file with which a backup records where it ends, and which files it has. It is text, so that people can read it.

use ottla_types::Millis;

const HEADING: &str = "ottla backup 0";

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupEnd {
    /// The backup has everything that was acknowledged before this wall time.
    pub time: Millis,
    /// The position after its last group.
    pub position: u64,
    /// The name of each file, and its size in bytes.
    pub files: Vec<(String, u64)>,
}

impl BackupEnd {
    /// One line for each value, and a last one with the CRC-32C of all others.
    pub fn encode(&self) -> String {
        let files = self.files.iter().map(|(name, size)| format!("{name} {size}\n"));
        let body = format!(
            "{HEADING}\ntime {}\nposition {}\n{}",
            self.time.0,
            self.position,
            String::from_iter(files)
        );
        format!("{body}crc32c {:08x}\n", crc32c::crc32c(body.as_bytes()))
    }

    /// None if the file is damaged.
    pub fn decode(bytes: &[u8]) -> Option<BackupEnd> {
        let text = str::from_utf8(bytes).ok()?;
        let lines = text.lines().skip(1).map(|line| line.split_once(' ')).collect::<Option<Vec<_>>>()?;
        let [("time", time), ("position", position), files @ .., _] = &lines[..] else { return None };
        let files = files.iter().map(|(name, size)| Some(((*name).to_owned(), size.parse().ok()?)));
        let end = BackupEnd {
            time: Millis(time.parse().ok()?),
            position: position.parse().ok()?,
            files: files.collect::<Option<_>>()?,
        };
        (end.encode() == text).then_some(end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_format_is_frozen_and_any_damage_is_noticed() {
        let end = BackupEnd { time: Millis(7), position: 8192, files: vec![("run-1".to_owned(), 9)] };
        let text = end.encode();
        assert!(text.starts_with("ottla backup 0\ntime 7\nposition 8192\nrun-1 9\ncrc32c "), "{text}");
        assert_eq!(BackupEnd::decode(text.as_bytes()), Some(end));
        for at in 0..text.len() {
            let mut damaged = text.clone().into_bytes();
            damaged[at] ^= 1;
            assert_eq!(
                [BackupEnd::decode(&damaged), BackupEnd::decode(&text.as_bytes()[..at])],
                [None, None]
            );
        }
    }
}
