//! Random histories of one consumer group (KIP-848) with dynamic, static and classic members.
//!
//! All members use the range assignor, whose result Kafka defines exactly. Member 0 never leaves, so the group is never
//! downgraded and no request waits. The script keeps the epoch of member n in `$en` and its assignment in `$an`.

use super::chance::Chance;
use serde_json::{Value, json};

const MEMBERS: usize = 6;
/// The members below this number are dynamic, this one is static, and those above use the classic protocol.
const STATIC_MEMBER: usize = 3;
const TIMEOUT_MS: i32 = 300_000;

/// The text of a history of this many steps.
pub fn consumer_group_history(seed: u64, number: u64, steps: usize) -> String {
    let lines = vec![format!("== random-group-{seed}-{number}\ntopic t 5\ntopic u 3")];
    let mut history = GroupHistory {
        chance: Chance::new(seed, number),
        lines,
        has_joined: [false; MEMBERS],
        static_starts: 0,
        partitions: 3,
    };
    // It gives the topic ids their names, in the same order for both brokers.
    history.request("Metadata 12", &json!({ "topics": [{ "name": "~t" }, { "name": "~u" }] }), "");
    let configs = json!([{ "name": "consumer.assignment.interval.ms", "value": "0" }]);
    history.request(
        "AlterConfigs 2",
        &json!({ "resources": [{ "resourceType": 32, "resourceName": "~g", "configs": configs }] }),
        "",
    );
    history.join(0);
    for _ in 0..steps {
        history.step();
        history.request("ConsumerGroupDescribe 1", &json!({ "groupIds": ["~g"] }), "");
    }
    history.lines.join("\n") + "\n"
}

struct GroupHistory {
    chance: Chance,
    lines: Vec<String>,
    has_joined: [bool; MEMBERS],
    /// The static member has a new member id after each start.
    static_starts: u32,
    /// The partition count of the topic `~u`.
    partitions: i32,
}

impl GroupHistory {
    fn step(&mut self) {
        let n = self.chance.below(MEMBERS as u64) as usize;
        match self.chance.below(100) {
            _ if !self.has_joined[n] => self.join(n),
            0..2 => self.lines.push("restart".to_owned()),
            2..4 => self.grow_topic(),
            4..12 if n > 0 => self.leave(n),
            12..17 if n != STATIC_MEMBER => self.join(n),
            17..45 => self.commit(n),
            _ if n > STATIC_MEMBER => self.classic_request(n),
            _ => self.heartbeat(n),
        }
    }

    fn join(&mut self, n: usize) {
        self.has_joined[n] = true;
        if n > STATIC_MEMBER {
            return self.classic_join(n);
        }
        self.static_starts += u32::from(n == STATIC_MEMBER);
        let fields = json!({
            "memberEpoch": 0, "rebalanceTimeoutMs": TIMEOUT_MS, "subscribedTopicNames": self.topics(),
            "serverAssignor": "range", "topicPartitions": [],
        });
        self.member_request(
            "ConsumerGroupHeartbeat 1",
            n,
            fields,
            &format!("=> e{n}=memberEpoch a{n}=assignment.topicPartitions"),
        );
    }

    fn heartbeat(&mut self, n: usize) {
        if self.chance.one_in(15) {
            return self.member_request(
                "ConsumerGroupHeartbeat 1",
                n,
                json!({ "memberEpoch": format!("$e{n}+1") }),
                "",
            );
        }
        let fields = json!({
            "memberEpoch": format!("$e{n}"),
            "rebalanceTimeoutMs": if self.chance.one_in(3) { TIMEOUT_MS } else { -1 },
            "subscribedTopicNames": self.chance.one_in(6).then(|| self.topics()),
            "topicPartitions": (!self.chance.one_in(3)).then(|| format!("$a{n}")),
        });
        self.member_request(
            "ConsumerGroupHeartbeat 1",
            n,
            fields,
            &format!("=> e{n}=memberEpoch a{n}?=assignment.topicPartitions"),
        );
    }

    fn leave(&mut self, n: usize) {
        self.has_joined[n] = false;
        if n > STATIC_MEMBER || self.chance.one_in(5) {
            return self.member_request("LeaveGroup 2", n, json!({}), "");
        }
        let epoch = if n == STATIC_MEMBER && !self.chance.one_in(3) { -2 } else { -1 };
        self.member_request("ConsumerGroupHeartbeat 1", n, json!({ "memberEpoch": epoch }), "");
    }

    fn classic_join(&mut self, n: usize) {
        let owned: Vec<i32> = (0..5).filter(|_| self.chance.one_in(4)).collect();
        let subscription =
            json!({ "topics": ["~t"], "ownedPartitions": [{ "topic": "~t", "partitions": owned }] });
        let fields = json!({
            "sessionTimeoutMs": TIMEOUT_MS, "rebalanceTimeoutMs": TIMEOUT_MS, "protocolType": "consumer",
            "protocols": [{ "name": "range", "metadata": { "$subscription": subscription } }],
        });
        self.member_request("JoinGroup 9", n, fields, &format!("=> e{n}=generationId"));
    }

    fn classic_request(&mut self, n: usize) {
        let fields = json!({ "generationId": format!("$e{n}-{}", u8::from(self.chance.one_in(8))) });
        match self.chance.below(4) {
            0 => self.classic_join(n),
            1 => self.member_request("SyncGroup 4", n, fields, ""),
            _ => self.member_request("Heartbeat 4", n, fields, ""),
        }
    }

    /// A commit, most often with an older epoch (KIP-1251).
    fn commit(&mut self, n: usize) {
        let partitions =
            json!([{ "partitionIndex": self.chance.below(5), "committedOffset": self.lines.len() }]);
        let epoch = format!("$e{n}{:+}", 1 - self.chance.below(6).cast_signed());
        let fields = json!({ "generationIdOrMemberEpoch": epoch, "topics": [{ "name": "~t", "partitions": partitions }] });
        self.member_request("OffsetCommit 9", n, fields, "");
    }

    fn grow_topic(&mut self) {
        self.partitions += 1;
        let topics = json!([{ "name": "~u", "count": self.partitions, "assignments": null }]);
        self.request("CreatePartitions 3", &json!({ "timeoutMs": 5000, "topics": topics }), "");
        // Kafka's coordinator learns of it later than its broker does.
        self.lines.push("sleep 500".to_owned());
    }

    fn topics(&mut self) -> Vec<&'static str> {
        ["~t", "~u"].into_iter().filter(|_| !self.chance.one_in(4)).collect()
    }

    fn member_request(&mut self, api: &str, n: usize, mut fields: Value, after: &str) {
        fields["groupId"] = "~g".into();
        fields["memberId"] =
            format!("m{n}-{}", if n == STATIC_MEMBER { self.static_starts } else { 0 }).into();
        if n == STATIC_MEMBER && api.starts_with("Consumer") {
            fields["instanceId"] = "static".into();
        }
        self.request(api, &fields, after);
    }

    fn request(&mut self, api: &str, body: &Value, after: &str) {
        self.lines.push(format!("{api} {body} {after}"));
    }
}
