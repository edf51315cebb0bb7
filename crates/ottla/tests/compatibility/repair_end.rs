//! `ottla topic repair-end` on a directory in which 3cf92695 has compacted trailing tombstones away.
//!
//! | topic | was produced | is left |
//! | --- | --- | --- |
//! | `trailing` | a=1, b=2, and a tombstone for b | a=1 |
//! | `emptied` | a=1, and a tombstone for a | nothing |
//! | `whole` | a=1, a=2 | a=2 |

use crate::compatibility::fixture::{Medium, Storage};
use crate::compatibility::{files, here};
use crate::storage::world::World;
use serde_json::{Value, json};

#[test]
fn a_partition_that_has_lost_its_last_record_gets_a_readable_one() {
    let stored = files::unpack(&here("fixtures/3cf92695/lost-last-record.zip"));
    let storage = Storage::new(Medium::Folder, stored);
    let world = World::new();
    let broker = world.serve(&format!("--data {}", storage.path()));
    let repair = |arguments: &str| {
        let outcome = world.run(&format!("topic repair-end {arguments} -o json -b {}", broker.address), "");
        let rows: Vec<Value> = serde_json::from_str(&outcome.out).unwrap();
        (outcome.status, Value::from_iter(rows.iter().map(|row| json!([row["topic"], row["result"]]))))
    };

    let found = json!([["emptied", "no record to copy"], ["trailing", "would be repaired"]]);
    assert_eq!(repair("--dry-run"), (Some(1), found));
    assert_eq!(repair("trailing whole"), (Some(0), json!([["trailing", "repaired"]])));
    let last = world.out(&format!("consume trailing --exit-at-end -o json -b {}", broker.address), "");
    let last: Value = serde_json::from_str(last.lines().last().unwrap()).unwrap();
    assert_eq!(json!([last["offset"], last["key"], last["value"]]), json!([3, "a", "1"]));

    let tombstone = "produce emptied --partition 0 --key a --input whole --tombstones";
    world.out(&format!("{tombstone} -b {}", broker.address), "");
    assert_eq!(repair("--dry-run"), (Some(0), json!([])));
}
