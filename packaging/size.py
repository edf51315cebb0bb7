"""Prints how many bytes of code and data each part of Ottla adds to a binary that has its symbols.

    CARGO_PROFILE_RELEASE_STRIP=none cargo build --release -p ottla
    python3 packaging/size.py target/release/ottla

A symbol belongs to the first part that it names a crate of. Generic code counts for the types that it was made for.
"""

import collections
import re
import subprocess
import sys

PARTS = {
    "TLS and signed tokens": r"rustls|aws_lc|webpki|x509|p12_|pkcs|asn1|der_parser|\bder::",
    "bucket": r"ottla_bucket|object_store|reqwest|quick_xml|\bh2::|\burl::|idna|icu_|chrono",
    "pages": r"ottla_web|axum|askama|hyper|prometheus|\bhttp::",
    "microscope and tap": r"ottla_microscope|ottla_wire_schema|ottla_tap|ottla_wire::(explain|tables)|pcap|etherparse",
    "commands": r"ottla_cli|ottla_client|ottla_import|ottla_salvage|clap|ratatui|crossterm|indicatif|ureq|\bzip::",
    "compression": r"ZSTD|HUF_|FSE_|zstd|zlib|flate|lz4|\bsnap::",
    "broker": r"\bottla|tokio",
}

binary = sys.argv[1]
sizes = collections.Counter()
for line in subprocess.check_output(["nm", "--demangle", "--size-sort", binary], text=True).splitlines():
    size, kind, name = line.split(" ", 2)
    if kind.lower() != "b":
        part = next((part for part, crates in PARTS.items() if re.search(crates, name)), "other named symbols")
        sizes[part] += int(size, 16)
text, data = map(int, subprocess.check_output(["size", binary], text=True).splitlines()[1].split()[:2])
sizes["without a name: constants, unwinding tables, relocations"] = text + data - sizes.total()
print("| part | MiB |\n| --- | ---: |")
for part, size in [*sizes.most_common(), ("all", text + data)]:
    print(f"| {part} | {size / 2**20:.1f} |")
