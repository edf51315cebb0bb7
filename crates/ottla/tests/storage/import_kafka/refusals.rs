//! Sources that refuse calls or hide groups, as hosted services and clusters with ACLs do.

use super::Move;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeConfigsRequest, DescribeGroupsRequest,
    DescribeLogDirsRequest, DescribeUserScramCredentialsRequest, ListGroupsRequest, ListTransactionsRequest,
    MetadataRequest, OffsetFetchRequest,
};
use serde_json::{Value, json};

const AUTHORIZER: &str = "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer --set super.users=User:ANONYMOUS";
/// The type of resource in DescribeConfigs.
const TOPIC: i8 = 2;

fn left_out(report: &Value, is_essential: bool) -> Vec<&str> {
    let parts = report["not_copied"].as_array().unwrap().iter();
    parts
        .filter(|part| part["essential"] == is_essential)
        .map(|part| part["what"].as_str().unwrap())
        .collect()
}

fn fill(step: &Move) {
    step.on_source("produce t", "0\n1\n");
    step.on_source("consume t -e --group readers", "");
    step.on_source("produce t", "unread\n");
}

#[test]
fn refused_extras_are_named_and_the_import_finishes() {
    let (step, relay) = Move::relayed("--memory");
    fill(&step);
    let is_of_cluster = |request: &DescribeConfigsRequest| request.resources[0].resource_type != TOPIC;
    relay.refuse(ErrorCode::INVALID_REQUEST, is_of_cluster);
    relay.refuse::<DescribeClientQuotasRequest>(ErrorCode::UNSUPPORTED_VERSION, |_| true);
    relay.refuse::<DescribeUserScramCredentialsRequest>(ErrorCode::POLICY_VIOLATION, |_| true);
    relay.refuse::<ListTransactionsRequest>(ErrorCode::UNKNOWN_SERVER_ERROR, |_| true);
    relay.refuse::<DescribeLogDirsRequest>(ErrorCode::INVALID_REQUEST, |_| true);
    let text = step.text("--dry-run");
    assert!(text.contains("the source responds to DescribeConfigs with INVALID_REQUEST\n"), "{text}");
    assert!(text.contains("not copied: the quotas: "), "{text}");
    let report = step.import("--finish");
    let extras = [
        "the configuration of the cluster",
        "the configurations of brokers",
        "the names of users",
        "the quotas",
        "the transactional ids",
    ];
    assert_eq!((left_out(&report, false), &report["finished"]), (extras.into(), &json!(true)));
    assert_eq!(step.on(&step.world.serve(step.place), "consume t -e --group readers", ""), "unread\n");
}

#[test]
fn refused_acls_need_force() {
    let (step, relay) = Move::relayed(&format!("--memory {AUTHORIZER}"));
    relay.refuse::<DescribeAclsRequest>(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, |_| true);
    step.refuses("--finish", "the copy lacks the ACLs (the source denies DescribeAcls to this user)");
    assert_eq!(left_out(&step.import("--finish --force"), true), ["the ACLs"]);
}

#[test]
fn a_refusal_names_everything_that_force_would_go_without() {
    let (step, relay) = Move::relayed(&format!("--memory {AUTHORIZER}"));
    relay.refuse::<DescribeAclsRequest>(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, |_| true);
    relay.refuse::<ListGroupsRequest>(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, |_| true);
    let message = step.world.err(&step.line("--finish"), 1);
    assert!(message.contains("the ACLs (") && message.contains("the groups ("), "{message}");
}

#[test]
fn topics_and_schemas_that_the_user_may_not_see_must_be_left_out_explicitly() {
    let authorizer = "--set authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let mut step = Move::new(&format!("--data source {AUTHORIZER}"), "--data copy");
    fill(&step);
    step.on_source("produce hidden", "0\n");
    for resource in ["--topic t", "--group *", "--cluster"] {
        step.on_source(&format!("acl add --principal User:ANONYMOUS --operation all {resource}"), "");
    }
    std::mem::replace(&mut step.source, step.world.serve("--memory")).stop();
    step.source = step.world.serve(&format!("--data source {authorizer}"));
    step.refuses("--finish --no-schemas", "the copy lacks topics that may be hidden (");
    step.refuses("--finish --topics .*", "the copy lacks the schemas (");
    let report = step.import("--finish --topics .* --no-schemas");
    assert_eq!(
        (&report["finished"], report["contents"]["topics"].as_array().unwrap().len()),
        (&json!(true), 1)
    );
}

#[test]
fn an_acl_that_cannot_be_copied_needs_force_only_if_it_denies_something() {
    let (step, relay) = Move::relayed(&format!("--memory {AUTHORIZER}"));
    for name in ["kept", "named"] {
        step.on_source(&format!("acl add --principal User:{name} --operation read --topic t"), "");
    }
    relay.edit(|_: &DescribeAclsRequest, response| {
        let acls = response.resources.iter_mut().flat_map(|resource| &mut resource.acls);
        acls.filter(|acl| acl.principal == *"User:named").for_each(|acl| acl.host = "partner.example".into());
    });
    let report = step.import("");
    assert_eq!(left_out(&report, false), [r#"an ACL of "User:named" on "t""#]);
    assert_eq!((left_out(&report, true).len(), &report["contents"]["acls"]), (0, &json!(1)));
    relay.edit(|_: &DescribeAclsRequest, response| {
        const DENY: i8 = 2;
        for acl in response.resources.iter_mut().flat_map(|resource| &mut resource.acls) {
            acl.permission_type = DENY;
            acl.operation = i8::MAX;
        }
    });
    step.refuses("--finish", r#"the copy lacks an ACL of "User:kept" on "t" (its resource type or"#);
}

#[test]
fn refused_groups_need_force_and_keep_the_offsets_of_an_earlier_run() {
    for missing in ["the groups", r#"group "readers""#] {
        let (step, relay) = Move::relayed("--memory");
        fill(&step);
        step.import("");
        match missing {
            "the groups" => relay.refuse::<ListGroupsRequest>(ErrorCode::INVALID_REQUEST, |_| true),
            _ => relay.refuse::<OffsetFetchRequest>(ErrorCode::GROUP_AUTHORIZATION_FAILED, |_| true),
        }
        let text = step.text("");
        assert!(
            text.contains(&format!("warning: not copied, so --finish needs --force: {missing}: ")),
            "{text}"
        );
        step.refuses("--finish", &format!("the copy lacks {missing} (the source "));
        assert!(step.world.err("serve --data copy", 1).contains("unfinished import"));
        assert_eq!(left_out(&step.import("--finish --force"), true), [missing]);
        assert_eq!(step.on(&step.world.serve(step.place), "consume t -e --group readers", ""), "unread\n");
    }
}

#[test]
fn groups_that_the_user_cannot_see_need_force_and_stay_in_the_copy() {
    let (step, relay) = Move::relayed("--memory");
    fill(&step);
    step.import("");
    relay.edit(|_: &MetadataRequest, response| {
        response.cluster_authorized_operations = response.cluster_authorized_operations.min(0);
    });
    // The right to describe all groups is enough.
    assert_eq!(step.import("")["not_copied"], json!([]));
    relay.edit(|_: &ListGroupsRequest, response| response.groups.clear());
    relay.refuse::<DescribeGroupsRequest>(ErrorCode::GROUP_AUTHORIZATION_FAILED, |_| true);
    assert_eq!(left_out(&step.import("--dry-run"), true), ["groups that may be hidden"]);
    step.refuses("--finish", "the user may describe neither the cluster nor all groups");
    assert_eq!(step.import("--finish --force")["contents"]["groups"], 1);
    assert_eq!(step.on(&step.world.serve(step.place), "consume t -e --group readers", ""), "unread\n");
}

#[test]
fn a_topic_with_a_refused_configuration_needs_force_and_keeps_all_records() {
    let (step, relay) = Move::relayed("--memory");
    fill(&step);
    let is_of_topic = |request: &DescribeConfigsRequest| request.resources[0].resource_type == TOPIC;
    relay.refuse(ErrorCode::TOPIC_AUTHORIZATION_FAILED, is_of_topic);
    step.refuses("--finish", r#"the copy lacks the configuration of topic "t""#);
    step.import("--finish --force");
    let copy = step.world.serve(step.place);
    assert_eq!(step.assert_same_records(&copy, "t"), 3);
    let topic = step.on(&copy, "topic describe t", "");
    assert!(topic.lines().any(|line| line.contains("retention.ms") && line.contains("-1")), "{topic}");
}
