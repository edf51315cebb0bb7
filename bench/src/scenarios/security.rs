//! The cost of TLS, and of SASL with ACLs.

use crate::figures::{CPU_PER_GB, MEGABYTES};
use crate::goal::Goal;
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{KafkaTls, OttlaOs, OttlaSasl, OttlaTls};
use crate::work::{Load, Work};

pub(super) fn security() -> Scenario {
    let mut cases = Vec::new();
    let mut goals = Vec::new();
    for (name, work) in [
        ("produce 16 KiB batches", Work::Produce(Load::DEFAULT)),
        ("produce 1 MiB batches", Work::Produce(Load::LARGE)),
        ("produce 1 KiB requests, 64 in flight", Work::Produce(Load { in_flight: 64, ..Load::SINGLE })),
        ("fetch 256 MiB from the page cache", Work::Fetch { mebibytes: 256, consumers: 1 }),
    ] {
        // Encryption and decryption are slow in Java until each is compiled.
        cases.push(Case::warm_up(work, &[KafkaTls], 8000));
        // Sides that are compared follow each other.
        cases.push(Case::new(name, work, &[OttlaSasl, OttlaOs, OttlaTls, KafkaTls]));
        goals.extend([
            Goal::new(MEGABYTES, name, OttlaTls).by(KafkaTls).at_least(1.3),
            Goal::new(CPU_PER_GB, name, OttlaTls).by(OttlaOs).at_most(2.2),
            Goal::new(MEGABYTES, name, OttlaSasl).by(OttlaOs).at_least(0.97),
        ]);
    }
    Scenario {
        name: "security",
        title: "The cost of TLS, and of SASL with ACLs",
        method: "All brokers acknowledge from the page cache, so that the disk does not hide the cost. TLS is version \
                 1.3 with AES-256-GCM on both brokers. With SASL the load logs in with PLAIN, and one prefixed ACL \
                 allows its requests. Handshakes and logins happen before the measured time.",
        cases,
        goals,
        ..Scenario::SHORT
    }
}
