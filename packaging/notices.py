"""notices.py FOLDER TARGET: writes the licence texts of everything in the binary, and a CycloneDX SBOM."""

import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path


def output(*command):
    return subprocess.check_output(command, text=True)


def linked_packages(target):
    """`cargo tree` knows the features of this one binary; `cargo metadata` knows where the sources are."""
    tree = output("cargo", "tree", "--locked", "-p", "ottla", "--target", target, "--edges=normal,no-proc-macro", "--prefix=none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    metadata = json.loads(output("cargo", "metadata", "--locked", "--format-version=1", "--filter-platform", target))
    return [package for package in metadata["packages"] if (package["name"], "v" + package["version"]) in linked]


def licence_texts(package):
    """Includes the licences of C code in subfolders."""
    files = sorted(Path(package["manifest_path"]).parent.rglob("*"))
    files = [file for file in files if file.is_file() and re.match("licen[cs]e|notice|copyright", file.name, re.I)]
    texts = [file.read_text(errors="replace").strip() for file in files]
    authors = ", ".join(package["authors"]) or "its authors"
    return texts or [f"{package['license']}, by {authors}. The package has no licence file; see {package['repository']}"]


def component(package):
    return {
        "type": "application" if package["name"] == "ottla" else "library",
        "name": package["name"],
        "version": package["version"],
        "purl": f"pkg:cargo/{package['name']}@{package['version'].replace('+', '%2B')}",
        "licenses": [{"expression": re.sub(r"\s*/\s*", " OR ", package["license"])}],
    }


def main(folder, target):
    packages = linked_packages(target)
    components = [component(package) for package in packages if package["name"] != "ottla"]
    components.append({"type": "library", "name": "rust-std", "version": output("rustc", "--version").split()[1]})
    users = defaultdict(list)
    users["MIT OR Apache-2.0, by The Rust Project Developers. LICENSE has the text of Apache-2.0."].append("rust-std")
    if target.endswith("musl"):
        components += [{"type": "library", "name": name} for name in ("musl", "llvm-libunwind")]
        users[Path("/usr/share/doc/musl/copyright").read_text()].append("musl")
    for package in packages:
        for text in licence_texts(package) if package["source"] else []:
            users[text].append(f"{package['name']} {package['version']}")
    sections = (f"{'=' * 80}\n{', '.join(names)}\n\n{text}\n\n" for text, names in users.items())
    (folder / "THIRD-PARTY-NOTICES").write_text("".join(sections))
    ottla = next(component(package) for package in packages if package["name"] == "ottla")
    sbom = {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": ottla}, "components": components}
    (folder / "sbom.cdx.json").write_text(json.dumps(sbom, indent=1) + "\n")


main(Path(sys.argv[1]), sys.argv[2])
