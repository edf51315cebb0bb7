//! Copying and filtering records never changes or misses data silently.

use super::World;

const EVENT: &str = r#"{"type":"record","name":"Event","fields":[{"name":"e","type":[
    {"type":"record","name":"Opened","fields":[{"name":"id","type":"int"}]},
    {"type":"record","name":"Closed","fields":[{"name":"id","type":"int"}]}]}]}"#;

#[test]
fn a_copied_event_keeps_its_branch_and_filters_see_through_the_name() {
    let world = World::new();
    world.out("topic create t copy", "");
    world.out("schema register t-value", EVENT);
    world.produce_hex(["00000000010002", "00000000010204"]);
    let decoded = world.out("consume t -e --decode", "");
    assert_eq!(decoded, "{\"e\":{\"id\":1}}\n{\"e\":{\"Closed\":{\"id\":2}}}\n");
    world.out("produce copy --schema t-value", &decoded);
    assert_eq!(world.out("consume copy -e --hex", ""), world.out("consume t -e --hex", ""));
    for (filter, offsets) in [("e.id>=1", "01"), ("e.id!=1", "1"), (".e.id==2", "1"), ("e.Closed.id=2", "1")]
    {
        assert_eq!(world.out(&format!("consume t -e -f %o --where {filter}"), ""), offsets, "{filter}");
    }
    assert!(world.run("consume t -e --where e.di=1", "").err.contains("no record has the field \"e.di\""));
    assert_eq!(world.run("consume t -e --where e.id~1", "").status, 2);
}

#[test]
fn a_decimal_is_stored_exactly_or_refused() {
    let world = World::new();
    world.out("topic create t", "");
    world.out(
        "schema register t-value",
        r#"{"type":"bytes","logicalType":"decimal","precision":38,"scale":18}"#,
    );
    world.out("produce t --schema t-value", "1.000000000000000001");
    for wrong in [r#""£12.50""#, r#""12.50\r""#, "1.0000000000000000001"] {
        assert!(world.err("produce t --schema t-value", wrong).contains("decimal"), "{wrong}");
    }
    assert_eq!(world.out("consume t -e --decode", ""), "\"1.000000000000000001\"\n");
}

#[test]
fn a_client_file_that_names_no_cluster_is_refused() {
    let world = World::new();
    for content in [
        "",
        "spring.kafka.bootstrap-servers=a:1",
        "bootstrap.server=a:1\nclient.id=x",
        "boostrap.servers=a:1\nclient.id=x",
    ] {
        world.write("client.properties", content);
        // No connection is made, because the file is refused first.
        let mut command = world.command("cluster describe --command-config client.properties");
        let ended = crate::cli::finish(command.env_remove("OTTLA_BOOTSTRAP_SERVER").spawn().unwrap(), "");
        assert!(
            ended.status == 2 && ended.err.contains("does not identify a cluster"),
            "{content}: {ended:?}"
        );
    }
}
