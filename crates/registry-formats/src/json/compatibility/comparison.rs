//! The goals of a comparison, and the order in which the keywords of the reader are compared.

mod arrays;
mod combinations;
mod objects;

use super::disjoint::Separation;
use super::identity::Identities;
use super::members::allow_nothing;
use super::scalars::{self, Difference};
use super::subschema::{Budget, Side, Subschema};
use super::writer::Writer;
use crate::json::graph::{ANYTHING, Graph, Types};
use crate::language::Incompatibility;
use crate::limits::{MAX_DEPTH, MAX_INCOMPATIBILITIES};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::{replace, take};

/// With more unions for one value than this, the combinations of their branches are not compared one by one.
const MAX_EAGER_CHOICES: usize = 3;
/// The steps for the memory and the look-ups of a goal, a trial or a reason.
const STEPS_PER_GOAL: usize = 16;
/// The most segments of a path that are shown.
const MAX_PATH_SEGMENTS: usize = 64;

pub(in crate::json) fn incompatibilities(reader: &Graph, writer: &Graph) -> Vec<Incompatibility> {
    let budget = Budget::default();
    let mut comparison = Comparison::new(&budget);
    let reader = Subschema::root(reader, Side::Reader);
    comparison.add_goal(reader, vec![Subschema::root(writer, Side::Writer)], Path::ROOT);
    comparison.prove_goals();
    if budget.is_spent() {
        // Reasons from after the last step are not reliable.
        comparison.reasons.truncate(comparison.reliable_reasons.min(MAX_INCOMPATIBILITIES - 1));
        comparison.reasons.push((Path::ROOT, too_complex()));
    }
    let describe = |(path, difference): &(Path, Difference)| Incompatibility {
        kind: difference.kind,
        path: comparison.render(*path, &difference.keyword),
        message: difference.message.clone(),
    };
    comparison.reasons.iter().map(describe).collect()
}

fn too_complex() -> Difference {
    let message = "comparing the reader with the writer is too expensive; give the branches of large unions \
        a required property with a const, or register the schema with compatibility level NONE";
    Difference::new("SCHEMA_TOO_COMPLEX", "", message)
}

/// A place in the reader with its references expanded: an index of [`Comparison::segments`], or none for the root.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Path(Option<usize>);

impl Path {
    const ROOT: Path = Path(None);
}

/// A subschema of the reader, and subschemas of the writer that a value matches together.
type Goal<'a> = (Subschema<'a>, Vec<Subschema<'a>>);

struct Comparison<'a> {
    budget: &'a Budget,
    identities: Identities<'a>,
    /// The goals that are proved or still to be proved.
    goals: BTreeSet<Goal<'a>>,
    /// The same in the order of their arrival. A trial that fails removes those that it has added.
    trail: Vec<Goal<'a>>,
    queue: VecDeque<(Goal<'a>, Path)>,
    /// The result of each trial that has failed: the kind of its first reason.
    failed_trials: BTreeMap<(Subschema<'a>, Writer<'a>), &'static str>,
    reasons: Vec<(Path, Difference)>,
    /// The number of reasons after which the search ends; one in a trial.
    max_reasons: usize,
    /// The number of reasons that were found outside trials and within the budget.
    reliable_reasons: usize,
    segments: Vec<(Path, String)>,
    depth: usize,
}

impl<'a> Comparison<'a> {
    fn new(budget: &'a Budget) -> Comparison<'a> {
        Comparison {
            budget,
            identities: Identities::default(),
            goals: BTreeSet::new(),
            trail: Vec::new(),
            queue: VecDeque::new(),
            failed_trials: BTreeMap::new(),
            reasons: Vec::new(),
            max_reasons: MAX_INCOMPATIBILITIES,
            reliable_reasons: 0,
            segments: Vec::new(),
            depth: 0,
        }
    }

    /// Whether more reasons are wanted and can be paid for.
    fn continues(&self) -> bool {
        self.reasons.len() < self.max_reasons && !self.budget.is_spent()
    }

    fn are_same(&self, left: Subschema<'a>, right: Subschema<'a>) -> bool {
        self.identities.are_same(left, right, self.budget)
    }

    fn separation(&self) -> Separation<'_, 'a> {
        Separation::new(&self.identities, self.budget)
    }

    fn report(&mut self, path: Path, differences: impl IntoIterator<Item = Difference>) {
        for difference in differences {
            let is_known = |(_, known): &(Path, Difference)| known.message == difference.message;
            let place = |path, keyword: &str| self.render(path, keyword);
            let is_repeated = self.continues()
                && self.budget.pay(STEPS_PER_GOAL)
                && self.reasons.iter().filter(|reason| is_known(reason)).any(|(known_path, known)| {
                    self.budget.pay(STEPS_PER_GOAL)
                        && place(*known_path, &known.keyword) == place(path, &difference.keyword)
                });
            if self.continues() && !is_repeated {
                self.reasons.push((path, difference));
                if self.max_reasons == MAX_INCOMPATIBILITIES {
                    self.reliable_reasons = self.reasons.len();
                }
            }
        }
    }

    fn below(&mut self, path: Path, segment: String) -> Path {
        self.budget.pay(4);
        self.segments.push((path, segment));
        Path(Some(self.segments.len() - 1))
    }

    fn render(&self, path: Path, keyword: &str) -> String {
        let entry = |path: Path| path.0.map(|index| &self.segments[index]);
        let mut upwards = std::iter::successors(entry(path), |(parent, _)| entry(*parent));
        let mut segments: Vec<&str> =
            upwards.by_ref().take(MAX_PATH_SEGMENTS).map(|(_, segment)| &**segment).collect();
        segments.extend(upwards.next().map(|_| "..."));
        segments.reverse();
        segments.extend(Some(keyword).filter(|keyword| !keyword.is_empty()));
        format!("#/{}", segments.join("/"))
    }

    /// Adds a goal for a property or an element.
    fn add_goal(&mut self, reader: Subschema<'a>, mut writer: Vec<Subschema<'a>>, path: Path) {
        writer.sort_unstable();
        writer.dedup();
        if self.is_trivial(reader, &writer) || !self.budget.pay(STEPS_PER_GOAL + writer.len()) {
            return;
        }
        let goal = (reader, writer);
        if self.goals.insert(goal.clone()) {
            self.trail.push(goal.clone());
            self.queue.push_back((goal, path));
        }
    }

    fn is_trivial(&self, reader: Subschema<'a>, writer: &[Subschema<'a>]) -> bool {
        reader.id == ANYTHING
            || allow_nothing(writer)
            || writer.iter().any(|part| self.are_same(reader, *part))
    }

    fn prove_goals(&mut self) {
        while self.continues()
            && let Some(((reader, writer), path)) = self.queue.pop_front()
        {
            self.compare(reader, &Writer::of(writer, self.budget), path);
        }
    }

    /// Runs a proof to its end without reporting it. Returns the kind of its first reason if it fails.
    fn attempt(&mut self, prove: impl FnOnce(&mut Self)) -> Option<&'static str> {
        let queue = take(&mut self.queue);
        let reasons = take(&mut self.reasons);
        let max_reasons = replace(&mut self.max_reasons, 1);
        let first_goal = self.trail.len();
        self.depth += 1;
        prove(self);
        self.prove_goals();
        self.depth -= 1;
        self.queue = queue;
        self.max_reasons = max_reasons;
        let kind = replace(&mut self.reasons, reasons).first()?.1.kind;
        for goal in self.trail.drain(first_goal..) {
            self.goals.remove(&goal);
        }
        Some(kind)
    }

    /// Compares without reporting. Returns the kind of the first reason if `reader` may refuse a value of `writer`.
    fn trial(&mut self, reader: Subschema<'a>, writer: &Writer<'a>) -> Option<&'static str> {
        if !self.budget.pay(STEPS_PER_GOAL + writer.size() + writer.excluded.len()) {
            return Some(too_complex().kind);
        }
        let key = (reader, writer.clone());
        if let Some(kind) = self.failed_trials.get(&key) {
            return Some(kind);
        }
        let kind = self.attempt(|this| this.compare(reader, writer, Path::ROOT))?;
        self.failed_trials.insert(key, kind);
        Some(kind)
    }

    /// A trial for a property or an element.
    fn member_trial(&mut self, reader: Subschema<'a>, writer: Vec<Subschema<'a>>) -> Option<&'static str> {
        self.attempt(|this| this.add_goal(reader, writer, Path::ROOT))
    }

    /// Reports why `reader` may refuse a value of `writer`.
    fn compare(&mut self, reader: Subschema<'a>, writer: &Writer<'a>, path: Path) {
        let is_proved = reader.id == ANYTHING
            || writer.types.is_empty()
            || !self.budget.pay(1 + 4 * writer.parts.len())
            || writer.parts.iter().any(|part| self.are_same(reader, *part))
            || scalars::accepts_listed_values(reader, writer, self.budget);
        if is_proved || !self.continues() {
            return;
        }
        if self.depth > 2 * MAX_DEPTH {
            return self.report(path, [too_complex()]);
        }
        self.depth += 1;
        if (1..=MAX_EAGER_CHOICES).contains(&writer.choices.len()) {
            for case in writer.cases(0, self.budget) {
                self.compare(reader, &case, path);
            }
        } else {
            self.compare_keywords(reader, writer, path);
        }
        self.depth -= 1;
    }

    fn compare_keywords(&mut self, reader: Subschema<'a>, writer: &Writer<'a>, path: Path) {
        let assertions = &reader.node().assertions;
        let types = writer.types & assertions.types;
        self.report(path, scalars::compare_types(assertions.types, writer.types));
        if types.is_empty()
            || !self.budget.pay(reader.node().weight - assertions.values.as_ref().map_or(0, BTreeMap::len))
        {
            return;
        }
        let writer = &writer.of_types(types, self.budget);
        if let Some(difference) = scalars::compare_values(assertions, writer, self.budget) {
            return self.report(path, [difference]);
        }
        if types.overlaps(Types::NUMBER) {
            self.report(path, scalars::compare_numbers(assertions, writer));
        }
        if types.overlaps(Types::STRING) {
            self.report(path, scalars::compare_strings(assertions, writer));
        }
        if types.overlaps(Types::ARRAY) {
            self.compare_arrays(reader, writer, path);
        }
        if types.overlaps(Types::OBJECT) {
            self.compare_objects(reader, writer, path);
        }
        self.compare_combinations(reader, writer, path);
    }
}
