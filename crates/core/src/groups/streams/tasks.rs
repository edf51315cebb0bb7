//! Translates between tasks, their names in requests, and the partitions that they read.

use super::StreamsGroup;
use super::topology::inputs;
use crate::catalog::Catalog;
use crate::groups::command::streams::{NamedPartitions, OwnedTasks};
use crate::groups::membership::MembershipError;
use ottla_types::TopicPartition;
use ottla_types::record::{Subtopology, Task};
use std::collections::BTreeSet;

impl StreamsGroup {
    /// Sorted tasks as clients name them.
    pub fn task_names(&self, tasks: &[Task]) -> OwnedTasks {
        let names = |is_standby| {
            self.by_subtopology(tasks, is_standby)
                .map(|(one, partitions)| (one.id.clone(), partitions))
                .collect()
        };
        OwnedTasks { active: names(false), standby: names(true) }
    }

    /// The partitions that the tasks in one role read, by topic.
    pub fn input_partitions(&self, tasks: &[Task], is_standby: bool, catalog: &Catalog) -> NamedPartitions {
        let of_topics = self.by_subtopology(tasks, is_standby).flat_map(|(subtopology, partitions)| {
            let topics = inputs(subtopology).filter_map(|name| catalog.topic_named(name));
            topics.map(move |topic| {
                (
                    topic.name.clone(),
                    partitions.iter().copied().filter(|index| topic.has(*index)).collect::<Vec<_>>(),
                )
            })
        });
        of_topics.filter(|(_, partitions)| !partitions.is_empty()).collect()
    }

    /// The active task that reads a partition.
    pub(in crate::groups) fn task_of(&self, at: TopicPartition, catalog: &Catalog) -> Option<Task> {
        let topic = catalog.topic(at.topic)?;
        let index =
            self.topology.subtopologies.iter().position(|one| inputs(one).any(|name| *name == topic.name))?;
        Some(Task { is_standby: false, subtopology: index as u32, partition: at.partition })
    }

    /// The active task with this name, if the topology has the subtopology.
    pub(super) fn task_named(&self, subtopology: &str, partition: i32) -> Option<Task> {
        let index =
            self.topology.subtopologies.binary_search_by(|one| one.id.as_str().cmp(subtopology)).ok()?;
        Some(Task { is_standby: false, subtopology: index as u32, partition })
    }

    /// The tasks that a heartbeat lists. While the group is ready, each must exist or be one that the member has to
    /// revoke because a topic has shrunk (G-152).
    pub(super) fn parse_tasks(
        &self,
        owned: &OwnedTasks,
        was_assigned: impl Fn(&Task) -> bool,
    ) -> Result<BTreeSet<Task>, MembershipError> {
        let exists = |task: &Task| {
            self.resolution
                .tasks
                .get(task.subtopology as usize)
                .is_some_and(|count| (0..*count).contains(&task.partition))
        };
        let mut tasks = BTreeSet::new();
        for (is_standby, list) in [(false, &owned.active), (true, &owned.standby)] {
            for (id, partition) in list
                .iter()
                .flat_map(|(id, partitions)| partitions.iter().map(move |partition| (id, *partition)))
            {
                let task = self.task_named(id, partition).map(|task| Task { is_standby, ..task });
                let task = task.filter(|task| exists(task) || was_assigned(task));
                if task.is_none() && self.resolution.obstacle.is_none() {
                    return Err(MembershipError::UnknownTask);
                }
                tasks.extend(task);
            }
        }
        Ok(tasks)
    }

    fn by_subtopology(
        &self,
        tasks: &[Task],
        is_standby: bool,
    ) -> impl Iterator<Item = (&Subtopology, Vec<i32>)> {
        let chunks = tasks.chunk_by(|a, b| (a.is_standby, a.subtopology) == (b.is_standby, b.subtopology));
        chunks.filter(move |chunk| chunk[0].is_standby == is_standby).filter_map(|chunk| {
            let subtopology = self.topology.subtopologies.get(chunk[0].subtopology as usize)?;
            Some((subtopology, chunk.iter().map(|task| task.partition).collect()))
        })
    }
}
