//! Derives the tasks and the partition counts of internal topics from a topology and the existing topics (G-157).

use crate::catalog::Catalog;
use crate::groups::command::streams::StatusCode;
use crate::groups::epochs;
use crate::memory::text_bytes;
use ottla_types::record::{InternalTopic, Subtopology, Topology};
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

/// The most active tasks of a group. It bounds the time and memory of an assignment.
const MAX_TASKS: i64 = 100_000;
/// A status names this many topics, and counts the others.
const NAMED_TOPICS: usize = 3;

/// Partition counts by topic name.
type Counts<'a> = BTreeMap<&'a String, i32>;

/// What a topology amounts to with the topics that exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopologyResolution {
    /// Why no task can run; none if the group is ready.
    pub obstacle: Option<(StatusCode, String)>,
    /// The partition count that each internal topic needs, by name; empty if it cannot be derived.
    pub internal_partitions: BTreeMap<String, i32>,
    /// The number of tasks of each subtopology; empty unless the group is ready.
    pub(super) tasks: Vec<i32>,
    pub(super) missing_topics: Vec<InternalTopic>,
    pub(super) topics_hash: u64,
}

impl TopologyResolution {
    /// Resolves a topology that a group has accepted.
    pub fn new(topology: &Topology, catalog: &Catalog) -> TopologyResolution {
        let names = sources(topology).chain(internal_topics(topology).map(|topic| &topic.name));
        let topics_hash = epochs::topics_hash(&names.collect(), catalog);
        let mut resolution = TopologyResolution { topics_hash, ..TopologyResolution::default() };
        resolution.obstacle = resolution.resolve(topology, catalog).err();
        resolution
    }

    fn resolve(&mut self, topology: &Topology, catalog: &Catalog) -> Result<(), (StatusCode, String)> {
        let existing = |name: &str| catalog.topic_named(name).map(|topic| topic.partitions);
        let missing: BTreeSet<&String> = sources(topology).filter(|name| existing(name).is_none()).collect();
        if !missing.is_empty() {
            return Err((
                StatusCode::MissingSourceTopics,
                format!("source topics do not exist: {}", list(&missing)),
            ));
        }
        let (counts, tasks) = partition_counts(topology, &existing)
            .map_err(|why| (StatusCode::IncorrectlyPartitionedTopics, why))?;
        let mut missing = BTreeSet::new();
        for topic in internal_topics(topology) {
            let partitions = counts.get(&topic.name).copied().unwrap_or_default();
            self.internal_partitions.insert(topic.name.clone(), partitions);
            if existing(&topic.name).is_none() && missing.insert(&topic.name) {
                self.missing_topics.push(InternalTopic { partitions, ..topic.clone() });
            }
        }
        if !missing.is_empty() {
            return Err((
                StatusCode::MissingInternalTopics,
                format!("internal topics do not exist yet: {}", list(&missing)),
            ));
        }
        self.tasks = tasks;
        Ok(())
    }
}

/// Checks that partition counts can be derived, whatever those of the source topics are.
pub(in crate::groups) fn check_topology(topology: &Topology) -> Result<(), &'static str> {
    let all = &topology.subtopologies;
    let sinks: BTreeSet<&String> = all.iter().flat_map(|one| &one.repartition_sinks).collect();
    let counts = propagate(topology, fixed_counts(topology, &|_| Some(1)));
    if !all.is_sorted_by(|a, b| a.id < b.id) {
        Err("two subtopologies have the same id")
    } else if all.iter().any(|one| inputs(one).next().is_none()) {
        Err("a subtopology has no source topic")
    } else if all
        .iter()
        .flat_map(|one| &one.repartition_sources)
        .any(|topic| !sinks.contains(&topic.name) && topic.partitions <= 0)
    {
        Err("a subtopology reads a repartition topic that no subtopology writes")
    } else if all.iter().flat_map(inputs).any(|name| !counts.contains_key(name)) {
        Err("repartition topics form a loop without a source topic")
    } else {
        Ok(())
    }
}

/// The partition counts of all topics, and the number of tasks of each subtopology.
fn partition_counts<'a>(
    topology: &'a Topology,
    existing: &dyn Fn(&str) -> Option<i32>,
) -> Result<(Counts<'a>, Vec<i32>), String> {
    let fixed = fixed_counts(topology, existing);
    let mut counts = propagate(topology, fixed.clone());
    for names in topology.subtopologies.iter().flat_map(|one| &one.copartitioned) {
        let given: BTreeSet<i32> = names.iter().filter_map(|name| fixed.get(name)).copied().collect();
        if given.len() > 1 {
            return Err(format!(
                "joined topics must have the same partition count: {}",
                list(&names.iter().collect())
            ));
        }
        let count = given.first().copied().unwrap_or_else(|| largest(names.iter(), &counts));
        counts.extend(names.iter().map(|name| (name, count)));
    }
    let tasks: Vec<i32> = topology.subtopologies.iter().map(|one| largest(inputs(one), &counts)).collect();
    if tasks.iter().copied().map(i64::from).sum::<i64>() > MAX_TASKS {
        return Err(format!("the topology has more than {MAX_TASKS} tasks"));
    }
    for (subtopology, &count) in topology.subtopologies.iter().zip(&tasks) {
        for changelog in &subtopology.changelogs {
            counts.entry(&changelog.name).and_modify(|other| *other = count.max(*other)).or_insert(count);
        }
    }
    for InternalTopic { name, .. } in internal_topics(topology) {
        if let Some((has, needs)) = existing(name).zip(counts.get(name)).filter(|(has, needs)| has != *needs)
        {
            return Err(format!("the internal topic {name} has {has} partitions but needs {needs}"));
        }
    }
    Ok((counts, tasks))
}

/// The counts of source topics, and of the repartition topics for which the application has chosen one.
fn fixed_counts<'a>(topology: &'a Topology, existing: &dyn Fn(&str) -> Option<i32>) -> Counts<'a> {
    let chosen = internal_topics(topology)
        .filter(|topic| topic.partitions > 0)
        .map(|topic| (&topic.name, topic.partitions));
    sources(topology).filter_map(|name| Some((name, existing(name)?))).chain(chosen).collect()
}

/// Gives each other repartition topic the largest task count of its writers. Large counts spread first, so the first
/// count that reaches a subtopology is its final one.
fn propagate<'a>(topology: &'a Topology, mut counts: Counts<'a>) -> Counts<'a> {
    let mut readers: BTreeMap<&String, Vec<&Subtopology>> = BTreeMap::new();
    for subtopology in &topology.subtopologies {
        inputs(subtopology).for_each(|name| readers.entry(name).or_default().push(subtopology));
    }
    let mut queue: BinaryHeap<(i32, &String)> = counts.iter().map(|(name, count)| (*count, *name)).collect();
    let mut reached = BTreeSet::new();
    while let Some((count, name)) = queue.pop() {
        let new_readers = readers.get(name).into_iter().flatten().filter(|one| reached.insert(&one.id));
        for sink in new_readers.flat_map(|one| &one.repartition_sinks) {
            counts.entry(sink).or_insert_with(|| {
                queue.push((count, sink));
                count
            });
        }
    }
    counts
}

fn largest<'a>(names: impl Iterator<Item = &'a String>, counts: &Counts) -> i32 {
    names.filter_map(|name| counts.get(name).copied()).max().unwrap_or_default()
}

fn list(names: &BTreeSet<&String>) -> String {
    let named = names.iter().take(NAMED_TOPICS).map(|name| name.as_str()).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NAMED_TOPICS) {
        0 => named,
        others => format!("{named} and {others} more"),
    }
}

/// The topics that a subtopology reads.
pub(super) fn inputs(subtopology: &Subtopology) -> impl Iterator<Item = &String> {
    subtopology.sources.iter().chain(subtopology.repartition_sources.iter().map(|topic| &topic.name))
}

fn sources(topology: &Topology) -> impl Iterator<Item = &String> {
    topology.subtopologies.iter().flat_map(|one| &one.sources)
}

fn internal_topics(topology: &Topology) -> impl Iterator<Item = &InternalTopic> {
    topology.subtopologies.iter().flat_map(|one| one.repartition_sources.iter().chain(&one.changelogs))
}

/// The approximate memory of a topology, in bytes.
pub(super) fn bytes(topology: &Topology) -> usize {
    let names = topology
        .subtopologies
        .iter()
        .flat_map(|one| one.copartitioned.iter().flatten().chain(&one.repartition_sinks).chain([&one.id]));
    let internal = internal_topics(topology)
        .flat_map(|topic| topic.configs.iter().flat_map(|(key, value)| [key, value]).chain([&topic.name]));
    size_of_val(&topology.subtopologies[..]) + text_bytes(names.chain(sources(topology)).chain(internal))
}
