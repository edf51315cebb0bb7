"""Fetches the programs with Maven, Go and apt into target/ecosystem/packages. Nothing is installed system-wide."""

import json
import shutil
from pathlib import Path

from .checks import Failure
from .processes import output_of

SOURCES = Path(__file__).resolve().parents[1]
ROOT = SOURCES.parents[1]
PACKAGES = ROOT / "target/ecosystem/packages"

KAFKA_VERSION = "4.4.0"
SLF4J_1_BINDING = "org.apache.logging.log4j:log4j-slf4j-impl:2.25.5"
SLF4J_2_BINDING = "org.apache.logging.log4j:log4j-slf4j2-impl:2.25.5"

# The programs are short-lived, so the optimizing compiler and parallel collection cost more than they save.
JVM_FLAGS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms128m", "-Xmx1g"]


def empty_folder(folder):
    if folder.exists():
        shutil.rmtree(folder)
    folder.mkdir(parents=True)
    return folder


def maven(name, artifacts):
    """Returns the class path of artifacts (GROUP:NAME:VERSION) and their dependencies."""
    element = "<dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version></dependency>\n"
    dependencies = "".join(element.format(*artifact.split(":")) for artifact in artifacts)
    pom = (f"<project><modelVersion>4.0.0</modelVersion><groupId>ottla</groupId><artifactId>{name}</artifactId>"
           f"<version>1</version><packaging>pom</packaging><dependencies>\n{dependencies}</dependencies></project>\n")
    folder = PACKAGES / name
    done = folder / "pom.xml.done"
    if not done.exists() or done.read_text() != pom:
        (empty_folder(folder) / "pom.xml").write_text(pom)
        command = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=jars"]
        output_of(command, folder, {"JDK_JAVA_OPTIONS": " ".join(JVM_FLAGS)})
        done.write_text(pom)
    return f"{folder}/jars/*"


def java(class_path, *arguments):
    logging = f"-Dlog4j2.configurationFile={SOURCES / 'java/log4j2.properties'}"
    return ["java", *JVM_FLAGS, "-Duser.language=en", logging, "-cp", class_path, *arguments]


def compile_java(name, class_path):
    """Compiles java/NAME.java and returns the class path that includes it."""
    classes = PACKAGES / "classes" / name
    flags = [f"-J{flag}" for flag in JVM_FLAGS]
    output_of(["javac", *flags, "-proc:none", "-sourcepath", ".", "-cp", class_path, "-d", classes, f"{name}.java"], SOURCES / "java")
    return f"{classes}:{class_path}"


def go_module(module):
    """Returns the read-only source folder of PATH@VERSION."""
    return Path(json.loads(output_of(["go", "mod", "download", "-json", module], PACKAGES))["Dir"])


def debian(name):
    """Returns a folder with the files of a Debian package."""
    folder = PACKAGES / name
    if not (folder / "files").exists():
        try:
            output_of(["apt-get", "download", name], empty_folder(folder))
        except Failure:
            output_of(["apt-get", "update", "-qq"], folder)
            output_of(["apt-get", "download", name], folder)
        output_of(["dpkg", "--extract", next(folder.glob("*.deb")), "files"], folder)
    return folder / "files"
