//! Whether a reader can read the data of a writer: the verdict, kinds and paths of Java's `SchemaCompatibility`.
//!
//! Each pair of named types is compared once, and counts as compatible while its comparison runs. A comparison yields
//! findings that refer to the findings of inner types. Only those that are reported become text.

use super::fault::{excerpt, list};
use super::link::field_place;
use super::model::{Enum, Field, Header, Kind, Primitive, Record, TypeId, Types};
use crate::language::Incompatibility;
use crate::limits::{MAX_DEPTH, MAX_INCOMPATIBILITIES};
use std::collections::{BTreeMap, BTreeSet};

/// The most types, fields, aliases and symbols that one comparison visits.
const MAX_STEPS: usize = 4 << 20;
/// The most findings that are kept, reported or not.
const MAX_FINDINGS: usize = 1 << 18;
/// References make types deeper than any one text.
const MAX_PAIR_DEPTH: usize = 4 * MAX_DEPTH;

pub(super) fn incompatibilities(reader: &Types, writer: &Types) -> Vec<Incompatibility> {
    let mut comparison = Comparison {
        reader,
        writer,
        outcomes: BTreeMap::new(),
        branches: BTreeMap::new(),
        lists: Vec::new(),
        steps: 0,
        findings: 0,
    };
    match comparison.compare(Pair { reader: reader.root, writer: writer.root }, 0) {
        Ok(None) => Vec::new(),
        Ok(Some(list)) => comparison.report(list),
        Err(TooComplex) => {
            let message = "the reader and writer types are too many or too deeply nested to compare; \
                simplify them, or set the compatibility to NONE";
            vec![Incompatibility { kind: "TOO_COMPLEX", path: "/".to_owned(), message: message.to_owned() }]
        }
    }
}

struct TooComplex;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Pair {
    reader: TypeId,
    writer: TypeId,
}

/// A position in [`Comparison::lists`].
type ListId = usize;
/// None if the types are compatible.
type Outcome = Result<Option<ListId>, TooComplex>;

/// A part of the reader's type, or a branch of the writer's.
#[derive(Clone, Copy)]
enum Place<'a> {
    Whole,
    Member(&'static str),
    Branch(usize),
    Field(&'a Record, usize),
    FieldType(&'a Record, usize),
}

#[derive(Clone, Copy)]
enum Cause<'a> {
    /// Inner types are incompatible.
    Inner(ListId),
    Type(Pair),
    Name(Pair),
    Size {
        reader: usize,
        writer: usize,
    },
    Symbols {
        reader: &'a Enum,
        writer: &'a Enum,
    },
    /// `closest` has the findings of a branch with the writer's name.
    NoBranch {
        pair: Pair,
        closest: Option<ListId>,
    },
    NoDefault,
    /// The field has no default, but its enum has one. Java calls this a mismatch of types.
    OnlyEnumDefault,
    /// The field and its aliases match several fields. Java throws an exception.
    SeveralFields,
}

#[derive(Clone, Copy)]
struct Finding<'a> {
    place: Place<'a>,
    cause: Cause<'a>,
}

/// What a pair of types must pass.
enum Check<'a> {
    Failure(Cause<'a>),
    Readable(Pair),
    /// The reader is a union, and one of its branches must read the writer.
    AnyBranch(Pair),
}

type Checks<'a> = Vec<(Place<'a>, Check<'a>)>;

struct Comparison<'a> {
    reader: &'a Types,
    writer: &'a Types,
    outcomes: BTreeMap<Pair, Option<ListId>>,
    /// The branches of the reader's unions by short name and alias. Unnamed ones have the key None.
    branches: BTreeMap<TypeId, BTreeMap<Option<&'a str>, Vec<TypeId>>>,
    /// No list is empty, and each refers only to earlier ones.
    lists: Vec<Vec<Finding<'a>>>,
    steps: usize,
    findings: usize,
}

impl<'a> Comparison<'a> {
    fn compare(&mut self, pair: Pair, depth: usize) -> Outcome {
        let is_named = self.reader[pair.reader].name().is_some() && self.writer[pair.writer].name().is_some();
        if is_named {
            if let Some(outcome) = self.outcomes.get(&pair) {
                return Ok(*outcome);
            }
            self.outcomes.insert(pair, None);
        }
        let checks = self.checks(pair);
        self.steps += 1 + checks.len();
        if self.steps > MAX_STEPS || self.findings > MAX_FINDINGS || depth > MAX_PAIR_DEPTH {
            return Err(TooComplex);
        }
        let mut findings = Vec::new();
        for (place, check) in checks {
            let cause = match check {
                Check::Failure(cause) => Some(cause),
                Check::Readable(inner) => self.compare(inner, depth + 1)?.map(Cause::Inner),
                Check::AnyBranch(inner) => self.find_branch(inner, depth + 1)?,
            };
            if findings.len() < MAX_INCOMPATIBILITIES {
                findings.extend(cause.map(|cause| Finding { place, cause }));
            }
        }
        if findings.is_empty() {
            return Ok(None);
        }
        self.findings += findings.len();
        self.lists.push(findings);
        let outcome = Some(self.lists.len() - 1);
        if is_named {
            self.outcomes.insert(pair, outcome);
        }
        Ok(outcome)
    }

    fn find_branch(&mut self, pair: Pair, depth: usize) -> Result<Option<Cause<'a>>, TooComplex> {
        let mut closest = None;
        for branch in self.candidates(pair) {
            let Some(list) = self.compare(Pair { reader: branch, ..pair }, depth)? else { return Ok(None) };
            closest = closest.or(Some(list));
        }
        Ok(Some(Cause::NoBranch { pair, closest }))
    }

    /// The branches of the reader whose kind and name let them read the writer.
    fn candidates(&mut self, pair: Pair) -> Vec<TypeId> {
        let reader = self.reader;
        let writer = &self.writer[pair.writer];
        let index = self.branches.entry(pair.reader).or_insert_with(|| {
            let index = index_branches(reader, pair.reader);
            self.steps += index.values().map(Vec::len).sum::<usize>();
            index
        });
        let mut branches = index.get(&writer.name().map(|name| name.short())).cloned().unwrap_or_default();
        self.steps += branches.len();
        branches.retain(|branch| match (&reader[*branch].kind, &writer.kind) {
            (Kind::Primitive(reader), Kind::Primitive(writer)) => can_read(*reader, *writer),
            (reader, writer) => reader.keyword() == writer.keyword(),
        });
        branches
    }

    fn checks(&mut self, pair: Pair) -> Checks<'a> {
        let reader = &self.reader[pair.reader].kind;
        let writer = &self.writer[pair.writer].kind;
        let inner = |member, reader: &TypeId, writer: &TypeId| {
            vec![(Place::Member(member), Check::Readable(Pair { reader: *reader, writer: *writer }))]
        };
        match (reader, writer) {
            (_, Kind::Union(branches)) => {
                let check = if matches!(reader, Kind::Union(_)) { Check::AnyBranch } else { Check::Readable };
                let checks = branches.iter().map(|branch| check(Pair { writer: *branch, ..pair }));
                (0..).map(Place::Branch).zip(checks).collect()
            }
            (Kind::Union(_), _) => vec![(Place::Whole, Check::AnyBranch(pair))],
            (Kind::Primitive(reader), Kind::Primitive(writer)) if can_read(*reader, *writer) => Vec::new(),
            (Kind::Array(reader), Kind::Array(writer)) => inner("items", reader, writer),
            (Kind::Map(reader), Kind::Map(writer)) => inner("values", reader, writer),
            (Kind::Record(reader), Kind::Record(writer)) => {
                let mut checks = self.name_checks(pair, &reader.header, &writer.header);
                checks.extend((0..reader.fields.len()).filter_map(|at| self.field_check(reader, at, writer)));
                checks
            }
            (Kind::Enum(reader), Kind::Enum(writer)) => {
                let mut checks = self.name_checks(pair, &reader.header, &writer.header);
                self.steps += writer.symbols.len();
                let has_default =
                    reader.default.as_ref().is_some_and(|symbol| reader.position(symbol).is_some());
                if !has_default && missing_symbols(reader, writer).next().is_some() {
                    checks
                        .push((Place::Member("symbols"), Check::Failure(Cause::Symbols { reader, writer })));
                }
                checks
            }
            (Kind::Fixed(reader), Kind::Fixed(writer)) => {
                let mut checks = self.name_checks(pair, &reader.header, &writer.header);
                if reader.size != writer.size {
                    let cause = Cause::Size { reader: reader.size, writer: writer.size };
                    checks.push((Place::Member("size"), Check::Failure(cause)));
                }
                checks
            }
            _ => vec![(Place::Whole, Check::Failure(Cause::Type(pair)))],
        }
    }

    fn name_checks(&mut self, pair: Pair, reader: &Header, writer: &Header) -> Checks<'a> {
        self.steps += reader.aliases.len();
        // In Java no alias leads from a namespace to a type without one.
        let can_alias = !writer.name.namespace().is_empty() || reader.name.namespace().is_empty();
        if reader.name.short() == writer.name.short() || (can_alias && reader.aliases.contains(&writer.name))
        {
            return Vec::new();
        }
        vec![(Place::Member("name"), Check::Failure(Cause::Name(pair)))]
    }

    fn field_check(
        &mut self,
        reader: &'a Record,
        at: usize,
        writer: &Record,
    ) -> Option<(Place<'a>, Check<'a>)> {
        let field: &Field = &reader.fields[at];
        self.steps += 1 + field.aliases.len();
        let mut matches =
            [&field.name].into_iter().chain(&field.aliases).filter_map(|name| writer.position(name));
        let has_enum_default =
            matches!(&self.reader[field.type_id].kind, Kind::Enum(inner) if inner.default.is_some());
        Some(match matches.next() {
            Some(first) if matches.any(|other| other != first) => {
                (Place::Field(reader, at), Check::Failure(Cause::SeveralFields))
            }
            Some(first) => {
                let pair = Pair { reader: field.type_id, writer: writer.fields[first].type_id };
                (Place::FieldType(reader, at), Check::Readable(pair))
            }
            None if field.default.is_some() => return None,
            None if has_enum_default => {
                (Place::FieldType(reader, at), Check::Failure(Cause::OnlyEnumDefault))
            }
            None => (Place::Field(reader, at), Check::Failure(Cause::NoDefault)),
        })
    }

    /// Lists the findings depth first. Those of a type that is used twice appear at its first use.
    fn report(&self, root: ListId) -> Vec<Incompatibility> {
        let mut reasons = Vec::new();
        let mut reported = BTreeSet::new();
        let mut places: Vec<Place<'a>> = Vec::new();
        let mut stack = vec![self.lists[root].iter()];
        while reasons.len() < MAX_INCOMPATIBILITIES
            && let Some(findings) = stack.last_mut()
        {
            let Some(finding) = findings.next() else {
                stack.pop();
                continue;
            };
            places.truncate(stack.len() - 1);
            places.push(finding.place);
            match finding.cause {
                Cause::Inner(list) => stack.extend(reported.insert(list).then(|| self.lists[list].iter())),
                cause => reasons.push(self.reason(&places, cause)),
            }
        }
        reasons
    }

    fn reason(&self, places: &[Place<'a>], cause: Cause<'a>) -> Incompatibility {
        let mut message = self.sentence(places, cause);
        // A missing branch says little if the reader has a branch of that name, so its first fault follows.
        let mut inner_places = Vec::new();
        let mut inner = cause;
        while let Cause::Inner(list) | Cause::NoBranch { closest: Some(list), .. } = inner {
            inner_places.push(self.lists[list][0].place);
            inner = self.lists[list][0].cause;
        }
        if !inner_places.is_empty() {
            message = format!("{message}: {}", self.sentence(&inner_places, inner));
        }
        let path: String = places.iter().map(|place| place.path()).collect();
        Incompatibility {
            kind: cause.kind(),
            path: if path.is_empty() { "/".to_owned() } else { path },
            message,
        }
    }

    fn sentence(&self, places: &[Place<'a>], cause: Cause<'a>) -> String {
        let reader = |pair: Pair| self.reader.describe(pair.reader);
        let writer = |pair: Pair| self.writer.describe(pair.writer);
        let text = match cause {
            Cause::Inner(_) => "the reader cannot read part of the writer's type".to_owned(),
            Cause::Type(pair) => format!("the reader's {} cannot read the writer's {}", reader(pair), writer(pair)),
            Cause::Name(pair) => {
                format!("the reader's {} has neither the name of the writer's {} nor an alias for it", reader(pair), writer(pair))
            }
            Cause::Size { reader, writer } => {
                format!("the reader's fixed has {reader} bytes, but the writer's has {writer}")
            }
            Cause::Symbols { reader, writer } => format!(
                "the reader's enum {} has no default, and lacks the writer's symbols {}",
                excerpt(reader.header.name.full()),
                list(missing_symbols(reader, writer))
            ),
            Cause::NoBranch { pair, .. } => {
                format!("no branch of the reader's {} can read the writer's {}", reader(pair), writer(pair))
            }
            Cause::NoDefault => "the writer lacks the field, and the reader has no default for it".to_owned(),
            Cause::OnlyEnumDefault => {
                "the writer lacks the field, and the reader has a default only for its enum, not for the field".to_owned()
            }
            Cause::SeveralFields => "the reader's name and aliases match several fields of the writer".to_owned(),
        };
        match places.iter().rev().find_map(|place| place.field()) {
            Some(field) => format!("{field}: {text}"),
            None => text,
        }
    }
}

impl Place<'_> {
    fn path(self) -> String {
        match self {
            Place::Whole => String::new(),
            Place::Member(member) => format!("/{member}"),
            Place::Branch(index) => format!("/{index}"),
            Place::Field(_, index) => format!("/fields/{index}"),
            Place::FieldType(_, index) => format!("/fields/{index}/type"),
        }
    }

    fn field(self) -> Option<String> {
        let (Place::Field(record, index) | Place::FieldType(record, index)) = self else { return None };
        Some(field_place(&record.header.name, &record.fields[index].name))
    }
}

impl Cause<'_> {
    fn kind(self) -> &'static str {
        match self {
            Cause::Inner(_) | Cause::Type(_) | Cause::OnlyEnumDefault => "TYPE_MISMATCH",
            Cause::Name(_) => "NAME_MISMATCH",
            Cause::Size { .. } => "FIXED_SIZE_MISMATCH",
            Cause::Symbols { .. } => "MISSING_ENUM_SYMBOLS",
            Cause::NoBranch { .. } => "MISSING_UNION_BRANCH",
            Cause::NoDefault => "READER_FIELD_MISSING_DEFAULT_VALUE",
            Cause::SeveralFields => "AMBIGUOUS_FIELD_ALIAS",
        }
    }
}

fn can_read(reader: Primitive, writer: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    reader == writer
        || matches!(
            (writer, reader),
            (Int, Long | Float | Double)
                | (Long, Float | Double)
                | (Float, Double)
                | (String, Bytes)
                | (Bytes, String)
        )
}

fn missing_symbols<'a>(reader: &'a Enum, writer: &'a Enum) -> impl Iterator<Item = &'a String> {
    writer.symbols.iter().filter(|symbol| reader.position(symbol).is_none())
}

fn index_branches(types: &Types, union: TypeId) -> BTreeMap<Option<&str>, Vec<TypeId>> {
    let mut index: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let Kind::Union(branches) = &types[union].kind else { return index };
    for branch in branches {
        let aliases = types[*branch].kind.header().map_or(&[][..], |header| &header.aliases);
        for name in aliases.iter().map(Some).chain([types[*branch].name()]) {
            index.entry(name.map(|name| name.short())).or_default().push(*branch);
        }
    }
    index
}
