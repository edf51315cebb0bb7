//! The state and the members of a group. Each type of group has its own API, and all print alike.

use super::quoted;
use crate::failure::Failure;
use crate::output::out::{Out, counted};
use ottla_client::{Batch, BatchResults, Client, ClientError, Coordinator, Destination, Results, check_with};
use ottla_wire::messages::list_groups_response::ListedGroup;
use ottla_wire::messages::streams_group_describe_response::TaskIds;
use ottla_wire::messages::{
    ConsumerGroupDescribeRequest, ConsumerProtocolAssignment, DescribeGroupsRequest,
    ShareGroupDescribeRequest, StreamsGroupDescribeRequest, consumer_group_describe_response,
    describe_groups_response, share_group_describe_response, streams_group_describe_response,
};
use ottla_wire::{Message, Numbers, Request, Text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The most characters that the text shows of one list of a member.
const MAX_LIST_CHARS: usize = 100;

/// A group may have thousands of members.
const GROUPS_PER_REQUEST: usize = 100;

/// Partitions by topic, or tasks by subtopology.
type Partitions = BTreeMap<String, Vec<i32>>;

pub(super) struct Description {
    group_type: &'static str,
    protocol_type: Text,
    /// The topics that each subtopology of a streams group reads.
    sources: Option<BTreeMap<String, Vec<String>>>,
    state: Text,
    assignor: Text,
    /// The group epoch and the assignment epoch; a classic group has neither.
    epochs: Option<(i32, i32)>,
    /// The heading and the JSON key of each list of a member.
    columns: &'static [(&'static str, &'static str)],
    members: Vec<Member>,
}

struct Member {
    /// Member id, client id and host.
    names: [Text; 3],
    instance: Option<Text>,
    epoch: Option<i32>,
    lists: Vec<Partitions>,
}

/// The API that describes one type of group.
struct DescribeGroups<R: Request> {
    request: fn(Vec<Text>) -> R,
    groups: fn(R::Response) -> Vec<DescribedGroup>,
}

/// The id, the error code, the error message and the description.
type DescribedGroup = (Text, i16, Option<Text>, Description);

impl<R: Request> Batch for DescribeGroups<R> {
    type Key = String;
    type Value = Description;
    type Request = R;

    fn max_keys(&self, _: i16) -> usize {
        GROUPS_PER_REQUEST
    }

    fn destination<'a>(&self, group: &'a String) -> Destination<'a> {
        Destination::Coordinator(Coordinator::Group, group)
    }

    fn request(&self, groups: &[String], _: i16) -> R {
        (self.request)(groups.iter().map(|group| group.as_str().into()).collect())
    }

    fn results(
        &self,
        _: &[String],
        response: R::Response,
        _: i16,
    ) -> Result<BatchResults<Self>, ClientError> {
        let result = |(id, code, message, description): DescribedGroup| {
            let checked = check_with(code, R::KEY.name(), || quoted(&id), message.as_deref());
            (id.to_string(), checked.map(|()| description))
        };
        Ok((self.groups)(response).into_iter().map(result).collect())
    }
}

/// The responses of the four APIs have the same fields, but no common type.
macro_rules! describe_groups {
    ($request:ident, $ids:ident, $describe:path) => {
        DescribeGroups {
            request: |$ids| $request { $ids, ..Default::default() },
            groups: |response| {
                let groups = response.groups.into_iter();
                groups
                    .map(|one| {
                        (one.group_id.clone(), one.error_code, one.error_message.clone(), $describe(one))
                    })
                    .collect()
            },
        }
    };
}

impl Description {
    pub(super) async fn fetch(client: &Client, listed: &[ListedGroup]) -> Results<String, Description> {
        let ids = |wanted: Option<&'static str>| {
            let kind = |group: &ListedGroup| {
                ["consumer", "share", "streams"].into_iter().find(|kind| group.group_type == *kind)
            };
            listed.iter().filter(move |group| kind(group) == wanted).map(|group| group.group_id.to_string())
        };
        let classic = describe_groups!(DescribeGroupsRequest, groups, Description::of_classic_group);
        let consumer =
            describe_groups!(ConsumerGroupDescribeRequest, group_ids, Description::of_consumer_group);
        let share = describe_groups!(ShareGroupDescribeRequest, group_ids, Description::of_share_group);
        let streams = describe_groups!(StreamsGroupDescribeRequest, group_ids, Description::of_streams_group);
        let mut descriptions = client.call_batch(&classic, ids(None)).await;
        descriptions.extend(client.call_batch(&consumer, ids(Some("consumer"))).await);
        descriptions.extend(client.call_batch(&share, ids(Some("share"))).await);
        descriptions.extend(client.call_batch(&streams, ids(Some("streams"))).await);
        descriptions
    }

    fn of_classic_group(found: describe_groups_response::DescribedGroup) -> Description {
        let is_consumer = found.protocol_type == "consumer";
        let members = found.members.into_iter().map(|member| {
            let decoded = ConsumerProtocolAssignment::from_versioned_bytes(&member.member_assignment);
            let (_, assignment) = decoded.ok().filter(|_| is_consumer).unwrap_or_default();
            Member {
                names: [member.member_id, member.client_id, member.client_host],
                instance: member.group_instance_id,
                epoch: None,
                lists: vec![by_name(assignment.assigned_partitions, |topic| (topic.topic, topic.partitions))],
            }
        });
        Description {
            group_type: "classic",
            protocol_type: found.protocol_type,
            sources: None,
            state: found.group_state,
            assignor: found.protocol_data,
            epochs: None,
            columns: &[("READS", "assignment")],
            members: members.collect(),
        }
    }

    fn of_consumer_group(found: consumer_group_describe_response::DescribedGroup) -> Description {
        let members = found.members.into_iter().map(|member| Member {
            names: [member.member_id, member.client_id, member.client_host],
            instance: member.instance_id,
            epoch: Some(member.member_epoch),
            lists: [member.assignment, member.target_assignment]
                .map(|list| by_name(list.topic_partitions, |topic| (topic.topic_name, topic.partitions)))
                .into(),
        });
        Description {
            group_type: "consumer",
            protocol_type: "consumer".into(),
            sources: None,
            state: found.group_state,
            assignor: found.assignor_name,
            epochs: Some((found.group_epoch, found.assignment_epoch)),
            columns: &[("READS", "assignment"), ("TARGET", "target")],
            members: members.collect(),
        }
    }

    fn of_share_group(found: share_group_describe_response::DescribedGroup) -> Description {
        let members = found.members.into_iter().map(|member| Member {
            names: [member.member_id, member.client_id, member.client_host],
            instance: None,
            epoch: Some(member.member_epoch),
            lists: vec![by_name(member.assignment.topic_partitions, |topic| {
                (topic.topic_name, topic.partitions)
            })],
        });
        Description {
            group_type: "share",
            protocol_type: "share".into(),
            sources: None,
            state: found.group_state,
            assignor: found.assignor_name,
            epochs: Some((found.group_epoch, found.assignment_epoch)),
            columns: &[("READS", "assignment")],
            members: members.collect(),
        }
    }

    fn of_streams_group(found: streams_group_describe_response::DescribedGroup) -> Description {
        let subtopologies = found.topology.and_then(|topology| topology.subtopologies).unwrap_or_default();
        let sources = subtopologies.iter().map(|one| {
            let topics =
                one.source_topics.iter().chain(one.repartition_source_topics.iter().map(|topic| &topic.name));
            (one.subtopology_id.to_string(), topics.map(ToString::to_string).collect())
        });
        let tasks = |list| by_name(list, |ids: TaskIds| (ids.subtopology_id, ids.partitions));
        let members = found.members.into_iter().map(|member| Member {
            names: [member.member_id, member.client_id, member.client_host],
            instance: member.instance_id,
            epoch: Some(member.member_epoch),
            lists: [
                member.assignment.active_tasks,
                member.assignment.standby_tasks,
                member.target_assignment.active_tasks,
            ]
            .map(tasks)
            .into(),
        });
        Description {
            group_type: "streams",
            protocol_type: "streams".into(),
            sources: Some(sources.collect()),
            state: found.group_state,
            assignor: found.assignor_name.unwrap_or_else(|| "sticky".into()),
            epochs: Some((found.group_epoch, found.assignment_epoch)),
            columns: &[("ACTIVE", "assignment"), ("STANDBY", "standby"), ("TARGET", "target")],
            members: members.collect(),
        }
    }

    pub(super) fn member_count(&self) -> usize {
        self.members.len()
    }

    /// The member that reads each partition, by topic and partition.
    pub(super) fn owners(&self) -> BTreeMap<(String, i32), String> {
        let mut owners = BTreeMap::new();
        for Member { names: [id, ..], lists, .. } in &self.members {
            for (name, partitions) in lists.iter().take(1).flatten() {
                let topics = match &self.sources {
                    Some(sources) => sources.get(name).cloned().unwrap_or_default(),
                    None => vec![name.clone()],
                };
                for topic in topics {
                    owners.extend(partitions.iter().map(|number| ((topic.clone(), *number), id.to_string())));
                }
            }
        }
        owners
    }

    pub(super) fn json(&self, group: &str) -> Value {
        let (group_epoch, assignment_epoch) = self.epochs.unzip();
        json!({
            "group": group,
            "state": &*self.state,
            "type": self.group_type,
            "protocol_type": &*self.protocol_type,
            "assignor": &*self.assignor,
            "group_epoch": group_epoch,
            "assignment_epoch": assignment_epoch,
            "members": self.members.iter().map(|member| self.member_json(member)).collect::<Vec<_>>(),
        })
    }

    pub(super) fn print(&self, group: &str, out: &mut Out) -> Result<(), Failure> {
        let Description { group_type, protocol_type, state, assignor, members, .. } = self;
        out.line(format!("{group_type} group {group}, state {state}, {}", counted(members.len(), "member")))?;
        if let Some((group_epoch, assignment_epoch)) = self.epochs {
            out.line(format!(
                "assignor {assignor}, group epoch {group_epoch}, assignment epoch {assignment_epoch}"
            ))?;
        } else if !assignor.is_empty() {
            out.line(format!("protocol {protocol_type}, assignor {assignor}"))?;
        }
        if members.is_empty() {
            return Ok(());
        }
        let headings = ["MEMBER", "CLIENT", "HOST"]
            .into_iter()
            .chain(self.epochs.map(|_| "EPOCH"))
            .chain(self.columns.iter().map(|(heading, _)| *heading));
        let rows = members.iter().map(|member| {
            let names = member.names.iter().map(ToString::to_string);
            names
                .chain(member.epoch.map(|epoch| epoch.to_string()))
                .chain(member.lists.iter().map(partitions_text))
                .collect()
        });
        Ok(out.table(&headings.collect::<Vec<_>>(), &rows.collect::<Vec<_>>())?)
    }

    fn member_json(&self, member: &Member) -> Value {
        let [id, client, host] = member.names.each_ref().map(|name| &**name);
        let instance = member.instance.as_deref();
        let epoch = member.epoch;
        let mut object =
            json!({ "member": id, "instance": instance, "client": client, "host": host, "epoch": epoch });
        self.columns.iter().zip(&member.lists).for_each(|((_, key), list)| object[key] = json!(list));
        object
    }
}

fn by_name<T>(list: Vec<T>, fields: impl Fn(T) -> (Text, Numbers<i32>)) -> Partitions {
    list.into_iter().map(fields).map(|(name, partitions)| (name.to_string(), partitions.to_vec())).collect()
}

/// Such as `a[0-7] b[2,5]`. A long list ends with the number of the partitions that are left out.
fn partitions_text(by_topic: &Partitions) -> String {
    let mut text = String::new();
    let mut left_out = 0;
    for (topic, partitions) in by_topic {
        let mut sorted = partitions.clone();
        sorted.sort_unstable();
        let mut ranges = String::new();
        for run in sorted.chunk_by(|a, b| a.checked_add(1) == Some(*b)) {
            if text.len() + ranges.len() >= MAX_LIST_CHARS {
                left_out += run.len();
                continue;
            }
            ranges += &match run {
                [first, _, _, .., last] => format!(",{first}-{last}"),
                _ => run.iter().map(|number| format!(",{number}")).collect(),
            };
        }
        if let Some(ranges) = ranges.strip_prefix(',') {
            text += &format!("{topic}[{ranges}] ");
        }
    }
    if left_out > 0 { format!("{text}and {left_out} more") } else { text.trim_end().to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_partitions_have_ranges_and_a_bounded_length() {
        let text = |lists: Vec<(String, Vec<i32>)>| partitions_text(&lists.into_iter().collect());
        let few = vec![("a".to_owned(), vec![9, 0, 1, 2, 3, 5, 6]), ("b".to_owned(), (0..5000).collect())];
        assert_eq!(text(few), "a[0-3,5,6,9] b[0-4999]");
        let scattered = text(vec![("a".to_owned(), (1000..3000).step_by(2).collect())]);
        assert!(
            scattered.starts_with("a[1000,1002,") && scattered.ends_with(",1038] and 980 more"),
            "{scattered}"
        );
        let topics = text((100..600).map(|number| (format!("topic{number}"), vec![0])).collect());
        assert!(topics.ends_with("topic108[0] and 491 more"), "{topics}");
    }
}
