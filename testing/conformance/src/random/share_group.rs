//! Random histories of one share group (KIP-932) on one partition, in the macros of the script of share groups.
//!
//! The delivery limit is 2, because the size of later deliveries is free (G-127). The script keeps the first offset
//! that member n has last acquired in `$fn`.

use super::chance::Chance;

const MEMBERS: usize = 3;
const RANGE: &str = "responses.0.partitions.0.acquiredRecords.0";

/// The text of a history of this many steps.
pub fn share_group_history(seed: u64, number: u64, steps: usize) -> String {
    let mut chance = Chance::new(seed, number);
    let mut lines = vec![format!(
        "== random-share-{seed}-{number}\nuse sg-world\n!sg-set share.delivery.count.limit 2\n!sg-fetch a 0 ,\"maxRecords\":1"
    )];
    lines.extend((0..MEMBERS).map(|n| format!("!sg a 3 => f{n}=errorCode")));
    let mut session_epochs = [0; MEMBERS];
    for _ in 0..steps {
        let n = chance.below(MEMBERS as u64) as usize;
        let epoch = session_epochs[n];
        let (line, next_epoch) = match chance.below(100) {
            0..15 => (format!(r#"!produce 12 t 0 {{"count":{}}}"#, 1 + chance.below(6)), epoch),
            15..20 => (format!("!sg m{n} 0 ,\"subscribedTopicNames\":[\"~t\"]\n!sg-show"), epoch),
            20..23 => (format!("!sg m{n} -1\n!sg-show"), epoch),
            // Kafka releases the records after it has answered.
            23..27 => (format!("!sg-poll m{n} -1\nsleep 200"), 0),
            27..29 => (format!("!sg-poll m{n} {}", epoch + 1), epoch),
            29..70 if epoch > 0 => (acknowledgement(&mut chance, n, epoch), epoch + 1),
            _ => (fetch(&mut chance, n, epoch), epoch + 1),
        };
        lines.push(line);
        session_epochs[n] = next_epoch;
    }
    lines.join("\n") + "\n"
}

fn fetch(chance: &mut Chance, n: usize, epoch: i32) -> String {
    let (mode, records) = if chance.one_in(3) { (0, 500) } else { (1, 1 + chance.below(5)) };
    format!(
        r#"!sg-poll m{n} {epoch} ,"shareAcquireMode":{mode},"maxRecords":{records} => f{n}?={RANGE}.firstOffset"#
    )
}

/// An acknowledgement of offsets that the member may or may not hold.
fn acknowledgement(chance: &mut Chance, n: usize, epoch: i32) -> String {
    let first = chance.below(3);
    let more = chance.below(4) / 3;
    let types: Vec<String> = (0..=more).map(|_| chance.below(5).to_string()).collect();
    format!(
        r#"!sg-ack m{n} {epoch} "$f{n}+{first}" "$f{n}+{}" [{}] ,"isRenewAck":true"#,
        first + more,
        types.join(",")
    )
}
