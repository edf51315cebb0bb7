//! The rules for `allOf`, `anyOf`, `oneOf`, `not` and `if`.

use super::{Comparison, Path};
use crate::json::compatibility::disjoint::Tags;
use crate::json::compatibility::scalars::{Difference, accepts_listed_values};
use crate::json::compatibility::subschema::Subschema;
use crate::json::compatibility::writer::Writer;
use crate::json::graph::{ANYTHING, Condition, Types, Union};
use std::collections::BTreeSet;

/// A branch of the reader's union, with its position.
type Branch<'a> = (usize, Subschema<'a>);

impl<'a> Comparison<'a> {
    pub(super) fn compare_combinations(&mut self, reader: Subschema<'a>, writer: &Writer<'a>, path: Path) {
        for part in reader.all_of() {
            self.compare(part, writer, path);
        }
        for union in reader.unions() {
            if !self.writer_has_union(reader, union, writer) {
                self.compare_union(reader, union, writer, path);
            }
        }
        if reader.node().not.is_some_and(|id| !self.never_matches(reader.at(id), writer)) {
            let message = "the reader's \"not\" may reject values that the writer can write; remove it from \
                the reader, or make it reject no more than the writer's";
            self.report(path, [Difference::new("NOT_TYPE_EXTENDED", "not", message)]);
        }
        if let Some(condition) = reader.node().condition {
            self.compare_condition(reader, condition, writer, path);
        }
    }

    /// A subschema of the reader, and those that evaluate members for it in every value that it accepts.
    pub(super) fn certain_evaluators(
        &self,
        reader: Subschema<'a>,
        writer: &Writer<'a>,
    ) -> Vec<Subschema<'a>> {
        let mut evaluators = BTreeSet::new();
        let mut pending = vec![reader];
        while let Some(schema) = pending.pop() {
            if self.budget.pay(1) && evaluators.insert(schema) {
                pending.extend(schema.all_of());
                for union in schema.unions() {
                    if let [(_, branch)] = self.candidates(schema, union, writer)[..] {
                        pending.push(branch);
                    }
                }
            }
        }
        evaluators.into_iter().collect()
    }

    fn writer_has_union(&self, reader: Subschema<'a>, union: Union, writer: &Writer<'a>) -> bool {
        writer.parts.iter().any(|part| {
            part.branches(union).len() == reader.branches(union).len()
                && reader
                    .branches(union)
                    .zip(part.branches(union))
                    .all(|(left, right)| self.are_same(left, right))
        })
    }

    /// The branches that a value of the writer may match.
    fn candidates(&self, reader: Subschema<'a>, union: Union, writer: &Writer<'a>) -> Vec<Branch<'a>> {
        let branches = reader.branches(union).enumerate().take_while(|_| !self.budget.is_spent());
        let tags = Tags::of(writer, self.budget);
        let mut candidates: Vec<_> =
            branches.filter(|(_, branch)| !tags.exclude(*branch, self.budget)).collect();
        if candidates.len() > 1 {
            candidates.retain(|(_, branch)| !self.separation().holds(*branch, writer));
        }
        candidates
    }

    fn never_matches(&mut self, schema: Subschema<'a>, writer: &Writer<'a>) -> bool {
        if self.separation().holds(schema, writer) {
            return true;
        }
        // All values of the schema may be ruled out, or only those that the writer's own rules allow too. The second
        // holds when a branch gains a property that the other branches forbid.
        let alone = Writer::of([schema], self.budget).of_types(writer.types, self.budget);
        let common = Writer { excluded: Vec::new(), ..writer.and([schema], self.budget) };
        [alone, common].iter().any(|values| {
            let mut excluded = writer.excluded.iter();
            excluded.any(|excluded| self.budget.is_spent() || self.trial(*excluded, values).is_none())
        })
    }

    fn compare_union(&mut self, reader: Subschema<'a>, union: Union, writer: &Writer<'a>, path: Path) {
        // The writer has many unions. The one that corresponds to the reader's may prove it alone.
        for index in 0..writer.choices.len() {
            let prove = |this: &mut Self| {
                for case in writer.cases(index, this.budget) {
                    this.compare_union_by_type(reader, union, &case, Path::ROOT);
                }
            };
            if !self.continues() || self.attempt(prove).is_none() {
                return;
            }
        }
        self.compare_union_by_type(reader, union, writer, path);
    }

    fn compare_union_by_type(
        &mut self,
        reader: Subschema<'a>,
        union: Union,
        writer: &Writer<'a>,
        path: Path,
    ) {
        for (_, types) in writer.types.split() {
            let writer = writer.of_types(types, self.budget);
            if self.continues() && !accepts_listed_values(reader, &writer, self.budget) {
                self.compare_branches(reader, union, &writer, path);
            }
        }
    }

    /// Compares a union with values of one type.
    fn compare_branches(&mut self, reader: Subschema<'a>, union: Union, writer: &Writer<'a>, path: Path) {
        let keyword = union.keyword();
        let mut candidates = self.candidates(reader, union, writer);
        if union == Union::OneOf && candidates.len() > 1 {
            let is_own = |this: &Self, branch| writer.parts.iter().any(|part| this.are_same(branch, *part));
            candidates.retain(|(_, branch)| is_own(self, *branch) || !self.never_matches(*branch, writer));
        }
        if candidates.is_empty() {
            // A new required property rules its branch out, unless the reader fills in a default.
            let mut with_defaults =
                reader.branches(union).filter(|branch| !branch.node().defaulted.is_empty());
            if with_defaults.any(|branch| self.trial(branch, writer).is_none()) {
                return;
            }
            candidates.extend(self.changed_branch(reader, union, writer));
        }
        let difference = match candidates[..] {
            [] => {
                let message = format!(
                    "the writer can write a value of type {} that no branch of the reader's {keyword} accepts; add \
                     a branch for it to the reader",
                    writer.types.describe()
                );
                Difference::new("SUM_TYPE_NARROWED", keyword, message)
            }
            [(position, branch)] => {
                let path = self.below(path, format!("{keyword}/{position}"));
                return self.compare(branch, writer, path);
            }
            [(first, _), (second, _), ..] if union == Union::OneOf => overlapping_branches(first, second),
            [(position, branch), ..] => {
                let is_own =
                    |(_, branch): &Branch<'a>| writer.parts.iter().any(|part| self.are_same(*branch, *part));
                if candidates.iter().any(is_own)
                    || candidates.iter().any(|(_, branch)| self.trial(*branch, writer).is_none())
                {
                    return;
                }
                let message = format!(
                    "no single branch of the reader's anyOf accepts all values of type {} that the writer can write \
                     (branch {position}: {}); keep the writer's branch in the reader",
                    writer.types.describe(),
                    self.trial(branch, writer).unwrap_or_default()
                );
                Difference::new("COMBINED_TYPE_SUBSCHEMAS_CHANGED", keyword, message)
            }
        };
        self.report(path, [difference]);
    }

    /// If no branch accepts a value of the writer, the one that was probably meant to. Its reasons say what changed.
    fn changed_branch(&self, reader: Subschema<'a>, union: Union, writer: &Writer<'a>) -> Option<Branch<'a>> {
        let is_similar = |(_, branch): &Branch<'a>| {
            branch.node().possible_types.overlaps(writer.types)
                && (writer.types != Types::OBJECT || !self.separation().by_tag(*branch, writer))
        };
        let mut similar = reader.branches(union).enumerate().filter(is_similar);
        let has_fewer_branches = reader.branches(union).len() < writer.last_choice_branches;
        similar.next().filter(|_| !has_fewer_branches && similar.next().is_none())
    }

    fn compare_condition(
        &mut self,
        reader: Subschema<'a>,
        condition: Condition,
        writer: &Writer<'a>,
        path: Path,
    ) {
        let test = reader.at(condition.test);
        // The conditions of the writer that have the same test.
        let own: Vec<_> = writer
            .parts
            .iter()
            .filter_map(|part| Some((*part, part.node().condition?)))
            .filter(|(part, own)| self.are_same(test, part.at(own.test)))
            .collect();
        if condition.then != ANYTHING && !self.separation().holds(test, writer) {
            let case = writer.and(own.iter().map(|(part, own)| part.at(own.then)).chain([test]), self.budget);
            let path = self.below(path, "then".to_owned());
            self.compare(reader.at(condition.then), &case, path);
        }
        if condition.otherwise != ANYTHING && self.trial(test, writer).is_some() {
            let mut case = writer.and(own.iter().map(|(part, own)| part.at(own.otherwise)), self.budget);
            case.excluded.push(test);
            let path = self.below(path, "else".to_owned());
            self.compare(reader.at(condition.otherwise), &case, path);
        }
    }
}

fn overlapping_branches(first: usize, second: usize) -> Difference {
    let message = format!(
        "a value from the writer may match both branch {first} and branch {second} of the reader's oneOf, \
         which rejects such a value; use anyOf in the reader, or give each branch a required property with \
         its own const"
    );
    Difference::new("COMBINED_TYPE_SUBSCHEMAS_CHANGED", "oneOf", message)
}
