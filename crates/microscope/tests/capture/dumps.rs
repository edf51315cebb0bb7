//! Bytes as tools print them. `tests/dumps/make.sh` made the samples with the tools themselves.

#![expect(clippy::disallowed_methods, reason = "the test reads a folder of samples")]

use bytes::Bytes;
use data_encoding::HEXLOWER;
use ottla_microscope::hex_dump::hex_dump;
use ottla_microscope::input::{Content, Form, InputError, InputOptions, read};
use proptest::prelude::*;
use std::fs;
use std::path::{Path, PathBuf};

const FRAME: &[u8] = include_bytes!("../dumps/frame.bin");
const FRAMES: InputOptions = InputOptions { form: None, is_body: false, max_bytes: 1 << 20 };
const BODY: InputOptions = InputOptions { is_body: true, ..FRAMES };

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/dumps").join(name)
}

fn sample(name: &str) -> String {
    fs::read_to_string(path(name)).unwrap()
}

fn samples(folder: &str) -> Vec<(String, String)> {
    let names =
        fs::read_dir(path(folder)).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.map(|name| (name.clone(), sample(&format!("{folder}/{name}")))).collect()
}

fn content(input: impl AsRef<[u8]>, options: InputOptions) -> Result<Content, InputError> {
    read(&Bytes::copy_from_slice(input.as_ref()), &options)
}

/// The parts in hex, separated by blanks.
fn parts(input: impl AsRef<[u8]>, options: InputOptions) -> Result<String, InputError> {
    Ok(content(input, options)?.parts.iter().map(|part| HEXLOWER.encode(part)).collect::<Vec<_>>().join(" "))
}

fn reason(input: impl AsRef<[u8]>) -> String {
    content(input, FRAMES).unwrap_err().reason
}

/// The text as it is saved and pasted.
fn copies(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    vec![
        ("as printed", text.into()),
        ("trimmed", text.trim().into()),
        ("indented", text.lines().flat_map(|line| ["    ", line, "\n"]).collect::<String>().into()),
        ("after a prompt", format!("```\n$ show frame.bin\n{text}```\n").into()),
        ("from a web page", text.replace(' ', "\u{a0}").into()),
        ("UTF-16", windows.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("Notepad", windows.into()),
    ]
}

/// The copies of samples that do not give `expected`.
fn misread(samples: &[(String, String)], expected: &str) -> Vec<String> {
    let all = samples.iter().flat_map(|(name, text)| copies(text).into_iter().map(move |copy| (name, copy)));
    let results = all.map(|(name, (how, bytes))| (name, how, parts(bytes, FRAMES)));
    let wrong = results.filter(|(_, _, result)| result.as_deref() != Ok(expected));
    wrong.map(|(name, how, result)| format!("{name}, {how}: {result:?}")).collect()
}

#[test]
fn every_tool_gives_the_bytes_of_the_frame() {
    let samples = samples("frame");
    assert!(samples.len() >= 60);
    let wrong = misread(&samples, &HEXLOWER.encode(FRAME));
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!(content(FRAME, FRAMES).unwrap().form, Form::Raw);
}

#[test]
fn dumps_of_packets_and_streams_give_the_frames_in_their_order() {
    let expected: String = sample("conversation/payloads").split_whitespace().collect();
    let samples = samples("conversation");
    assert!(samples.len() >= 7 && expected.starts_with("0000002400120003"));
    let wrong = misread(&samples, &expected);
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!(
        content(sample("conversation/tshark-x"), FRAMES).unwrap().notes,
        ["removed the headers of 14 TCP packets", "skipped 1 of 15 blocks, which are not TCP packets"]
    );
}

/// These are written by hand: the copies of Wireshark's window, and bytes in notes and in source code.
#[test]
fn copies_and_source_code_are_read() {
    for text in [
        "0000   00 00 00 0a 00 12 00 00 00 00 00 01 ff ff",
        "0000   00 00 00 0a 00 12 00 00\n0008   00 00 00 01 ff ff\n",
        "0000   00 00 00 0a 00 12 00 00 00 00 00 01 ff ff         ..............",
        "\"\\x00\\x00\\x00\\x0a\\x00\\x12\\x00\\x00\" \\\n\"\\x00\\x00\\x00\\x01\\xff\\xff\"",
        r#""\000\000\000\n\000\022\000\000\000\000\000\001\377\377""#,
        r"\x00\x00\x00\x0a\x00\x12\x00\x00\x00\x00\x00\x01\xff\xff",
        r#"12:00 [main] can't parse 'x': b'\0\0\0\n\0\x12\0\0\0\0\0\x01\xff\xff' (14)"#,
        "static const unsigned char pkt1[14] = {\n0x00, 0x00, 0x00, 0x0a, 0x00, 0x12, 0x00, 0x00, /* .\\*/\"... */\n\
         0x00, 0x00, 0x00, 0x01, 0xff, 0xff /* ...... */\n};",
        "char peer0_0[] = { /* Packet 4 */\n0x00, 0x00, 0x00, 0x0a };\n\
         char peer0_1[] = { /* Packet 5 */\n0x00, 0x12, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01, 0xff };\n\
         char peer0_2[] = { /* Packet 6 */\n0xff };",
        "new byte[] {0, 0, 0, 10, 0, 0x12, 0, 0, 0, 0, 0, 1, (byte) 0xff, -1};",
        "00: 00 00 00 0a 00 12 00 00\n08: 00 00 00 01 ff ff",
        "0x7ffc1000:\t0x00\t0x00\t0x00\t0x0a\t0x00\t0x12\t0x00\t0x00\n0x7ffc1008:\t0x00\t0x00\t0x00\t0x01\t0xff\t0xff",
        "    0100 .... = Version: 4\n    0000 00.. = Codepoint\n\n0000  00 00 00 0a 00 12 00 00 00 00 00 01 ff ff",
        "00-00-00-0A-00-12-00-00-00-00-00-01-FF-FF",
        "00:00:00:0a:00:12:00:00:00:00:00:01:ff:ff",
        "0000000a # size\n0012 0000 // ApiVersions v0\n00000001\nffff",
        " 0000 0a00 1200 0000 0000 0100 ffff",
        "\"AAAACgASAAAAAAAB//8=\"",
        "00000000: \x1b[1;37m0000\x1b[0m 000a 0012 0000 0000 0001 ffff       ..............",
        "00000000: 0000 000a 0012 0000 0000 0001 ffff       ...........old",
    ] {
        assert_eq!(parts(text, FRAMES).as_deref(), Ok("0000000a0012000000000001ffff"), "{text}");
    }
    assert_eq!(parts(r#"b"\0\0\07""#, BODY).unwrap(), "00000037");
    assert_eq!(parts(r#""\0\0\07""#, BODY).unwrap(), "000007");
}

#[test]
fn strace_is_read_by_file_descriptor() {
    let trace = r#"
[pid 71] read(3, "\177ELF\2\1\1"..., 832) = 832
[pid 71] sendmsg(5, {msg_name=NULL, msg_iov=[{iov_base="\0\0\0\4", iov_len=4}, {iov_base="abcd", iov_len=4}]}, 0) = 6
[pid 72] recvfrom(5,  <unfinished ...>
[pid 71] write(5, "cd", 2) = -1 EAGAIN (Resource temporarily unavailable)
[pid 72] <... recvfrom resumed>"\0\0\0\4wx", 6, 0, NULL, NULL) = 6
[pid 71] write(5<TCP:[1]>, "cd", 2)     = 2
[pid 72] read(5, "yz", 9) = 2
[pid 71] write(6, "\0\0\0\4efgh", 8) = 8"#;
    assert_eq!(parts(trace, FRAMES).unwrap(), "0000000461626364000000047778797a 0000000465666768");
    assert_eq!(
        content(trace, FRAMES).unwrap().notes,
        ["skipped 1 of 4 streams, which do not begin with a frame"]
    );
}

#[test]
fn a_repeated_packet_counts_once_and_a_missing_one_is_named() {
    let dump = sample("conversation/tshark-x");
    let packets: Vec<&str> = dump.split("\n\n").collect();
    let of =
        |numbers: &[usize]| numbers.iter().map(|number| packets[number - 1]).collect::<Vec<_>>().join("\n");
    assert_eq!(parts(of(&[4, 4, 8]), FRAMES).unwrap(), parts(of(&[4, 8]), FRAMES).unwrap());
    assert!(reason(of(&[4, 10])).contains("missing before packet 2"));
    assert!(reason(of(&[1, 2])).contains("no data"));
    // As Copy as Hex Stream gives them.
    let as_hex = |number: usize| parts(packets[number - 1], BODY).unwrap();
    assert_eq!(parts(as_hex(4) + "\n" + &as_hex(8), FRAMES).unwrap(), parts(of(&[4, 8]), FRAMES).unwrap());
}

#[test]
fn text_is_never_a_frame() {
    for text in [
        "hello world",
        "Kafka",
        "no such file\n",
        "{\"a\": 1}",
        "Žofie\n",
        "1,2,30\n",
        "1000\n1001\n1002\n",
        "474554202f20",
    ] {
        let error = content(text, FRAMES).unwrap_err();
        assert!(error.reason.contains("text") && !error.forms.is_empty(), "{text}: {error:?}");
    }
    assert!(reason("00000000: 4745 5420 2f20 4854 5450  GET / HTTP").contains("\"GET / HTTP\""));
    assert!(
        reason("00 00 00 0a".encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())
            .contains("UTF-16 without a byte order mark")
    );
    assert_eq!(parts("GET /", InputOptions { form: Some(Form::Raw), ..FRAMES }).unwrap(), "474554202f");
    assert_eq!(parts("_-8", InputOptions { form: Some(Form::Base64), ..FRAMES }).unwrap(), "ffef");
}

#[test]
fn binary_input_that_resembles_text_stays_binary() {
    let size_like_a_bom = b"\0\0\xfe\xff\0\x03\0\x01\0\0\0\x07";
    assert_eq!(parts(size_like_a_bom, FRAMES).unwrap(), HEXLOWER.encode(size_like_a_bom));
    for body in [&b"\xff\xff"[..], b"\xff\xfe\0\0\0", b"\0a\0b"] {
        assert_eq!(parts(body, BODY).unwrap(), HEXLOWER.encode(body));
    }
}

#[test]
fn an_ambiguous_text_needs_its_form() {
    for (text, readings) in [
        ("[0, 0, 10]", [(Form::Decimal, "00000a"), (Form::Hex, "000010")]),
        ("0000000 0102 0304\n0000004", [(Form::Dump, "01020304"), (Form::DumpLe, "02010403")]),
    ] {
        assert_eq!(content(text, BODY).unwrap_err().forms, readings.map(|(form, _)| form));
        for (form, expected) in readings {
            assert_eq!(parts(text, InputOptions { form: Some(form), ..BODY }).unwrap(), expected);
        }
    }
    assert_eq!(parts("00000000 00 01", BODY).unwrap(), "000000000001");
    assert_eq!(parts("00 01\n0a:FF 0x10", BODY).unwrap(), "00010aff10");
    assert_eq!(content("AAAAAAAEAAAAAAAA", FRAMES).unwrap().form, Form::Hex);
    assert_eq!(content("AAAABAAAAAA0", FRAMES).unwrap().form, Form::Base64);
}

#[test]
fn the_start_of_a_frame_is_read_as_the_whole_frame_is() {
    for name in ["xxd", "xxd-e", "hexdump", "hexdump-canonical", "od", "od-x", "od-tx4", "od-c"] {
        let start = sample(&format!("frame/{name}")).lines().take(2).collect::<Vec<_>>().join("\n");
        assert_eq!(parts(start, FRAMES).unwrap(), HEXLOWER.encode(&FRAME[..32]), "{name}");
    }
}

#[test]
fn lost_bytes_are_named() {
    assert!(reason(sample("cut-node")).contains("toString('hex')"));
    assert!(reason(sample("cut-strace")).contains("-s 1000000"));
    assert!(reason("[0, 0, 0, 300]").contains("\"300\""));
    for name in ["xxd", "hexdump", "od", "go-dump"] {
        let text = sample(&format!("frame/{name}"));
        let mut lines: Vec<&str> = text.lines().collect();
        lines.remove(2);
        assert!(reason(lines.join("\n")).starts_with("line 3 of the dump should have the offset"), "{name}");
    }
    assert!(reason("00000000  00 00 00 00\n*\nfffffff0\n").contains("more than 1 MiB"));
}

proptest! {
    #[test]
    fn no_damage_to_a_sample_causes_a_panic(
        (_, text) in prop::sample::select([samples("frame"), samples("conversation")].concat()),
        edits in prop::collection::vec((any::<prop::sample::Index>(), 0..40_usize, "[0-9a-f *|\\\\\"\n\\[é-]{0,3}"), 1..4),
        form in prop::option::of(prop::sample::select(&Form::ALL[..])),
        is_body: bool,
    ) {
        let mut bytes = text.into_bytes();
        for (at, removed, added) in edits {
            let at = at.index(bytes.len());
            bytes.splice(at..bytes.len().min(at + removed), added.into_bytes());
        }
        let _ = content(bytes, InputOptions { form, is_body, ..FRAMES });
    }
}

#[test]
fn a_hex_dump_equals_that_of_hexdump_and_is_read_back() {
    let dump = hex_dump(FRAME);
    assert_eq!(format!("{dump}{:08x}\n", FRAME.len()), sample("frame/hexdump-canonicalv"));
    assert_eq!(parts(dump, FRAMES).unwrap(), HEXLOWER.encode(FRAME));
    assert_eq!(hex_dump(b""), "");
}
