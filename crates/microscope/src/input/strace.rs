//! The output of strace: the data of the system calls that read and write, by file descriptor.

use super::string::literals;
use super::{Block, Candidate, Candidates, Form, InputOptions};
use std::collections::BTreeMap;

/// The calls of each side.
const CALLS: [[&str; 5]; 2] =
    [["write", "writev", "send", "sendto", "sendmsg"], ["read", "readv", "recv", "recvfrom", "recvmsg"]];

/// The file descriptor and the side of a call.
type Stream = (usize, usize);

pub(super) fn read(text: &str, _: &InputOptions) -> Candidates {
    let mut blocks = Vec::new();
    // With -f, a call may be printed in two lines. The second names only the process.
    let mut unfinished: BTreeMap<&str, Stream> = BTreeMap::new();
    // Whether each stream began with the first byte of a size. A process also reads and writes files.
    let mut has_frames: BTreeMap<Stream, bool> = BTreeMap::new();
    for (line, number) in text.lines().zip(1_usize..) {
        let head = line.split('"').next().unwrap_or_default();
        let process = head.trim_start_matches("[pid").split_whitespace().next().unwrap_or_default();
        let stream = if head.contains(" resumed>") { unfinished.remove(process) } else { stream_of(head) };
        let Some(stream @ (connection, side)) = stream else { continue };
        if line.ends_with("<unfinished ...>") {
            unfinished.insert(process, stream);
        }
        let (bytes, is_shortened) = data(line).map_err(|reason| format!("line {number}: {reason}"))?;
        let Some(first) = bytes.first() else { continue };
        if *has_frames.entry(stream).or_insert(*first == 0) && is_shortened {
            return Err(format!("line {number}: strace truncated the data; run it with -s 1000000"));
        }
        blocks.push(Block { connection, side, bytes: bytes.into() });
    }
    Ok(if blocks.is_empty() { Vec::new() } else { vec![Candidate { form: Form::String, blocks }] })
}

fn stream_of(head: &str) -> Option<Stream> {
    let (before, arguments) = head.split_once('(')?;
    let name = before.rsplit(' ').next()?;
    let side = CALLS.iter().position(|calls| calls.contains(&name))?;
    Some((arguments.split([',', '<']).next()?.parse().ok()?, side))
}

/// The bytes that the call transferred, and whether strace left some out.
fn data(line: &str) -> Result<(Vec<u8>, bool), String> {
    let mut bytes = Vec::new();
    let mut is_shortened = false;
    for (index, literal) in literals(line).enumerate() {
        // The other strings are addresses.
        if literal.before.ends_with("iov_base=") || (index == 0 && !literal.before.contains('{')) {
            bytes.extend(literal.bytes()?);
            is_shortened |= literal.is_shortened;
        }
    }
    let after_data = line.rsplit('"').next().unwrap_or_default();
    let result = after_data.rsplit_once(" = ").and_then(|(_, result)| result.split(' ').next()?.parse().ok());
    if let Some(count) = result.map(|count: i64| usize::try_from(count).unwrap_or(0)) {
        bytes.truncate(count);
        is_shortened &= count > 0;
    }
    Ok((bytes, is_shortened))
}
