//! The rules for objects.
//!
//! An object is *open* if it allows any value for the properties that it does not declare, *closed* if it allows none,
//! and *partially open* otherwise.

use super::{Comparison, Path};
use crate::json::compatibility::members::{
    OtherProperties, WriterProperties, allow_nothing, name_matches, patterns_of,
};
use crate::json::compatibility::scalars::{Difference, PROPERTIES, compare_counts};
use crate::json::compatibility::subschema::Subschema;
use crate::json::compatibility::writer::Writer;
use crate::json::graph::{ANYTHING, Count, Types};
use crate::json::text::{pointer_segment, quote};
use std::collections::BTreeSet;

/// An object of the reader next to one of the writer.
struct ObjectPair<'w, 'a> {
    reader: Subschema<'a>,
    reader_others: Option<OtherProperties<'a>>,
    writer: &'w Writer<'a>,
    written: WriterProperties<'w, 'a>,
    path: Path,
}

impl<'a> Comparison<'a> {
    pub(super) fn compare_objects(&mut self, reader: Subschema<'a>, writer: &Writer<'a>, path: Path) {
        let pair = ObjectPair {
            reader,
            reader_others: OtherProperties::of(reader, || self.certain_evaluators(reader, writer)),
            writer,
            written: WriterProperties::new(writer, self.budget),
            path,
        };
        self.compare_required(&pair);
        let node = reader.node();
        let has_rules_for_others = pair.reader_others.is_some() || !node.pattern_properties.is_empty();
        let mut names = if has_rules_for_others { pair.written.names() } else { BTreeSet::new() };
        names.extend(node.properties.keys().map(String::as_str));
        for name in names {
            if self.continues() {
                self.compare_property(&pair, name);
            }
        }
        self.compare_patterns(&pair);
        self.compare_other_properties(&pair);
        self.compare_property_count(&pair);
        self.compare_property_names(&pair);
        self.compare_dependencies(&pair);
    }

    fn compare_required(&mut self, pair: &ObjectPair<'_, 'a>) {
        for name in &pair.reader.node().assertions.required {
            if !self.continues() || !self.budget.pay(pair.writer.parts.len()) || pair.writer.requires(name) {
                continue;
            }
            // zod lists a field with a default as required, and fills it in when it reads.
            if pair.reader.fills_in(name) {
                continue;
            }
            let is_new = !pair.writer.declares(name) && !is_open(&pair.written.schemas_for(name));
            let kind = if is_new {
                "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL"
            } else {
                "REQUIRED_ATTRIBUTE_ADDED"
            };
            let message = format!(
                "the reader requires the property {}, but the writer can omit it; remove it from the \
                 reader's \"required\", or give it a default",
                quote(name)
            );
            self.report(pair.path, [Difference::new(kind, "required", message)]);
        }
    }

    /// Compares a property that one side declares.
    fn compare_property(&mut self, pair: &ObjectPair<'_, 'a>, name: &str) {
        let written = pair.written.schemas_for(name);
        let keyword = || format!("properties/{}", pointer_segment(name));
        let declared = pair.reader.node().properties.get(name).map(|id| pair.reader.at(*id));
        if let Some(schema) = declared.filter(|schema| !self.is_trivial(*schema, &written)) {
            if pair.writer.declares(name) {
                let path = self.below(pair.path, keyword());
                self.add_goal(schema, written.clone(), path);
            } else if self.member_trial(schema, written.clone()).is_some() {
                self.report(pair.path, [added_property(name, keyword(), is_open(&written))]);
            }
        }
        let budget = self.budget;
        let patterns =
            patterns_of(pair.reader).filter(|(pattern, _)| budget.matches(pattern, name) != Some(false));
        let others = pair.reader_others.iter().filter(|other| other.applies_to(name, budget) != Some(false));
        for schema in patterns.map(|(_, schema)| schema).chain(others.map(|other| other.schema)) {
            if declared.is_some() {
                let path = self.below(pair.path, keyword());
                self.add_goal(schema, written.clone(), path);
            } else if self.member_trial(schema, written.clone()).is_some() {
                self.report(pair.path, [removed_property(name, keyword(), allow_nothing(&[schema]))]);
            }
        }
    }

    /// Compares the properties that neither side declares, and that match a pattern of the reader.
    fn compare_patterns(&mut self, pair: &ObjectPair<'_, 'a>) {
        for (pattern, schema) in patterns_of(pair.reader) {
            if !self.continues() {
                return;
            }
            let keyword = format!("patternProperties/{}", pointer_segment(&pattern.text));
            let path = self.below(pair.path, keyword.clone());
            let budget = self.budget;
            let excludes = |own: &_| budget.pay(pattern.text.len() / 64) && pattern.excludes(own);
            for written in pair.written.alternatives(Some(pattern), excludes) {
                if !is_open(&written) {
                    self.add_goal(schema, written, path);
                } else if self.member_trial(schema, written).is_some() {
                    let message = format!(
                        "the reader restricts the properties that match {}, but the writer can give them any \
                         value; remove the pattern from the reader",
                        quote(&pattern.text)
                    );
                    let difference =
                        Difference::new("PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", &keyword, message);
                    self.report(pair.path, [difference]);
                }
            }
        }
    }

    /// Compares the properties that neither side declares, and that match no pattern of the reader.
    fn compare_other_properties(&mut self, pair: &ObjectPair<'_, 'a>) {
        let Some(others) = pair.reader_others.as_ref().filter(|_| self.continues()) else { return };
        let keyword = others.keyword;
        let path = self.below(pair.path, keyword.to_owned());
        let is_closed = allow_nothing(&[others.schema]);
        let budget = self.budget;
        let is_ruled_out = |own: &_| {
            others.patterns().any(|(pattern, _)| !budget.pay(1 + pattern.text.len() / 64) || pattern == own)
        };
        for written in pair.written.alternatives(None, is_ruled_out) {
            if !is_closed && !is_open(&written) {
                self.add_goal(others.schema, written, path);
            } else if self.member_trial(others.schema, written).is_some() {
                let kind = if is_closed {
                    "ADDITIONAL_PROPERTIES_REMOVED"
                } else {
                    "ADDITIONAL_PROPERTIES_NARROWED"
                };
                let message = format!(
                    "the writer can write properties that it does not declare, and the reader's {keyword} \
                     rejects them; keep the writer's {keyword} and patternProperties, or make this change \
                     once with compatibility level NONE"
                );
                self.report(pair.path, [Difference::new(kind, keyword, message)]);
            }
        }
    }

    fn compare_property_count(&mut self, pair: &ObjectPair<'_, 'a>) {
        let count = pair.reader.node().assertions.property_count;
        if count == Count::default() {
            return;
        }
        let required = pair.writer.required().take_while(|name| self.budget.pay(1 + name.len() / 64));
        let min = required.collect::<BTreeSet<_>>().len() as u64;
        let max = pair.written.closed_names().map_or(u64::MAX, |names| names.len() as u64);
        let written =
            pair.writer.count(|assertions| assertions.property_count).intersection(Count { min, max });
        self.report(pair.path, compare_counts(count, written, &PROPERTIES));
    }

    fn compare_property_names(&mut self, pair: &ObjectPair<'_, 'a>) {
        let Some(schema) = pair.reader.node().property_names.map(|id| pair.reader.at(id)) else { return };
        let is_accepted = |name: &&str| name_matches(name, schema, self.budget) == Some(true);
        if pair.written.closed_names().is_some_and(|names| names.iter().all(is_accepted)) {
            return;
        }
        let own = pair.writer.parts.iter().filter_map(|part| Some(part.at(part.node().property_names?)));
        let names = Writer::of(own, self.budget).of_types(Types::STRING, self.budget);
        let path = self.below(pair.path, "propertyNames".to_owned());
        self.compare(schema, &names, path);
    }

    fn compare_dependencies(&mut self, pair: &ObjectPair<'_, 'a>) {
        for (name, id) in &pair.reader.node().dependencies {
            if !self.continues() || pair.written.forbids(name) {
                continue;
            }
            let mut own = Vec::new();
            for part in pair.writer.parts.iter().filter(|part| self.budget.pay(part.node().weight)) {
                let dependencies = part.node().dependencies.iter().filter(|(known, _)| known == name);
                own.extend(dependencies.map(|(_, id)| part.at(*id)));
            }
            let is_new = own.is_empty();
            let mut writer = pair.writer.and(own, self.budget);
            writer.types = writer.types & Types::OBJECT;
            writer.present.push(name);
            let Some(reason) = self.trial(pair.reader.at(*id), &writer) else { continue };
            let kind = match (reason.starts_with("REQUIRED"), is_new) {
                (true, true) => "DEPENDENCY_ARRAY_ADDED",
                (true, false) => "DEPENDENCY_ARRAY_EXTENDED",
                (false, true) => "DEPENDENCY_SCHEMA_ADDED",
                (false, false) => "DEPENDENCY_SCHEMA_NARROWED",
            };
            let message = format!(
                "for an object with the property {}, the reader requires more than the writer ({reason}); \
                 remove the dependency from the reader, or use the writer's",
                quote(name)
            );
            let keyword = format!("dependencies/{}", pointer_segment(name));
            self.report(pair.path, [Difference::new(kind, keyword, message)]);
        }
    }
}

fn is_open(schemas: &[Subschema<'_>]) -> bool {
    schemas.iter().all(|schema| schema.id == ANYTHING)
}

fn added_property(name: &str, keyword: String, writer_is_open: bool) -> Difference {
    let name = quote(name);
    if writer_is_open {
        let message = format!(
            "the reader declares the property {name}, but the writer's object is open, so its data may have \
             {name} with any value. To add optional properties, give the object \"additionalProperties\": \
             false from its first version (or close it once with compatibility level NONE), or keep it open \
             and use level FORWARD"
        );
        return Difference::new("PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", keyword, message);
    }
    let message = format!(
        "the reader declares the property {name}, and rejects values that the writer's additionalProperties \
         or patternProperties allow for it; make the property accept these too"
    );
    Difference::new("PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", keyword, message)
}

fn removed_property(name: &str, keyword: String, reader_is_closed: bool) -> Difference {
    let name = quote(name);
    if reader_is_closed {
        let message = format!(
            "the writer can write the property {name}, but the reader's object is closed and does not \
             declare it; keep it in the reader as an optional property"
        );
        return Difference::new("PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", keyword, message);
    }
    let message = format!(
        "the writer can write the property {name} with values that the reader's additionalProperties or \
         patternProperties reject; keep it in the reader as an optional property"
    );
    Difference::new("PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", keyword, message)
}
