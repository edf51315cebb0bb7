//! Large snapshots are rare under load, and still free segments when space is short.

use crate::room::world::{Setup, World, until};
use ottla_store::testing::FaultMedium;
use std::collections::BTreeMap;

#[tokio::test]
async fn large_snapshots_take_a_twentieth_of_the_log_until_the_disk_is_nearly_full() {
    let setup =
        Setup { segment_size: 1 << 20, snapshot_bytes: 2 << 20, configs: &[("ottla.erase.delay.ms", "-1")] };
    let world = World::start_with(FaultMedium::new(3), setup);
    world.create(1, &[("retention.ms", "-1"), ("retention.bytes", "100000")]).await;
    for number in 0..40 {
        world.init(&format!("{number:030000}")).await.unwrap();
    }
    world.host.snapshot().await.unwrap();
    let mut sizes = BTreeMap::new();
    for _ in 0..2000 {
        world.produce(1, None, 0).await.unwrap();
        let position = |name: &str| name.strip_prefix("snapshot-")?.parse::<usize>().ok();
        sizes.extend(world.medium.files().iter().filter_map(|(name, size)| Some((position(name)?, *size))));
    }
    assert!(sizes.len() >= 2, "{sizes:?}");
    for ((position, size), next) in sizes.iter().zip(sizes.keys().skip(1)) {
        assert!(next - position >= 20 * size, "{sizes:?}");
    }
    assert!(world.count("segment-") > 20);
    world.medium.set_spare(12 << 20);
    until("freed segments", async || world.count("segment-") <= 4).await;
}
