//! The routes: the right that each path needs, and its handler.

use crate::App;
use crate::error::HttpError;
use crate::request::JSON;
use crate::respond::with_type;
use crate::route_table::{Route, RouteTable};
use crate::user::Right;
use crate::{actions, guard, health, layout, metrics, pages, prefix, reference, registry};
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::handler::Handler;
use axum::http::{Method, StatusCode, Uri};
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use ottla_types::acl::Operation::{Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
use std::net::SocketAddr;
use std::sync::Arc;

/// The metrics name every topic and group.
const METRICS_RIGHT: Right = Right::Cluster(Describe);

/// All routes: the pages behind the guard, and the registry. They are built when the first connection arrives, so that
/// the broker starts fast.
pub fn routes(app: Arc<App>) -> Router {
    let address = app.address;
    let registry = registry::routes_at_console(&app);
    let prefix = app.authenticator.settings.path_prefix.clone();
    prefix::serve_under(prefix, router(table(), guard::Listener { app, address }).merge(registry))
}

/// The routes of the address that serves only metrics and health.
pub(crate) fn monitoring_routes(app: &Arc<App>, address: SocketAddr) -> Router {
    let mut table = RouteTable::default();
    let needs_login = app.authenticator.settings.metrics_need_login;
    for_programs(&mut table, if needs_login { METRICS_RIGHT } else { Right::Public });
    router(table, guard::Listener { app: Arc::clone(app), address })
}

fn router(table: RouteTable, listener: guard::Listener) -> Router {
    let app = Arc::clone(&listener.app);
    table
        .into_router(&app)
        .fallback(not_found)
        .method_not_allowed_fallback(method_not_allowed)
        .layer(from_fn_with_state(listener, guard::guard))
        .with_state(app)
}

/// The method, the path and the right of every route.
pub fn all_routes() -> Vec<Route> {
    table().routes().cloned().collect()
}

fn table() -> RouteTable {
    let mut table = RouteTable::default();
    for_programs(&mut table, METRICS_RIGHT);
    without_state(&mut table);
    broker_pages(&mut table);
    changes(&mut table);
    administration(&mut table);
    table
}

fn for_programs(table: &mut RouteTable, of_metrics: Right) {
    table.probe("/health", health::health);
    table.probe("/ready", health::ready);
    table.probe("/leader", health::leader);
    table.get("/metrics", of_metrics, metrics::metrics);
}

fn without_state(table: &mut RouteTable) {
    for (name, content) in layout::ASSETS {
        let asset = async || with_type(layout::content_type(name), *content);
        table.get(&format!("/{name}"), Right::Public, asset);
    }
    table.get("/login", Right::Public, pages::login::form);
    table.post("/login", Right::Public, pages::login::log_in);
    table.post("/logout", Right::Login, pages::login::log_out);
    let decode = reference::decode::decode.layer(DefaultBodyLimit::max(reference::decode::MAX_BYTES));
    table.get("/decode", Right::Login, reference::decode::form);
    table.post("/decode", Right::Login, decode);
    table.get("/reference", Right::Login, reference::serve::redirect_to_index);
    table.get("/reference/", Right::Login, reference::serve::redirect_to_index);
    table.get("/reference/{*name}", Right::Login, reference::serve::file);
}

/// The pages of the running broker.
fn broker_pages(table: &mut RouteTable) {
    let read = Right::Topic(&[Read]);
    table.page("/", Right::Filtered, pages::overview::overview);
    table.page("/topics", Right::Filtered, pages::topics::topics);
    table.page("/topics/{topic}", Right::Topic(&[Describe]), pages::topics::topic);
    table.page("/topics/{topic}/config", Right::Topic(&[DescribeConfigs]), pages::config::topic);
    table.page("/topics/{topic}/{partition}", read, pages::records::records);
    table.page("/topics/{topic}/{partition}/{offset}", read, pages::record::record);
    table.get("/topics/{topic}/{partition}/{offset}/{field}", read, pages::record::download_field);
    table.get("/topics/{topic}/messages", read, pages::messages::as_html);
    table.get(&format!("{JSON}/topics/{{topic}}/messages"), read, pages::messages::as_json);
    table.get("/topics/{topic}/export", read, pages::export::export);
    table.page("/history", Right::Filtered, pages::history::history);
    table.page("/schemas", Right::Filtered, pages::schemas::list::subjects);
    table.page("/schema", Right::Subject, pages::schemas::version::version);
    table.page("/schema/diff", Right::Subject, pages::schemas::diff::diff);
    table.page("/config", Right::Cluster(DescribeConfigs), pages::config::broker);
    table.page("/groups", Right::Filtered, pages::groups::groups);
    table.page("/group", Right::Group("id", &[Describe]), pages::groups::group);
    table.page("/transactions", Right::Filtered, pages::transactions::transactions);
    table.page("/transaction", Right::TransactionalId(&[Describe]), pages::transactions::transaction);
    table.page("/findings", Right::Filtered, pages::findings::findings);
    table.page("/clients", Right::Cluster(Describe), pages::clients::clients);
    table.page("/client", Right::Cluster(Describe), pages::clients::client);
    table.page("/frames", Right::Frames, pages::frames::frames);
    table.page("/frame", Right::Frames, pages::frames::frame);
    table.get("/frames.pcapng", Right::Frames, pages::frames::capture);
}

/// Forms and confirmations show the present state, so they need the right to describe it too.
fn changes(table: &mut RouteTable) {
    let actions = [
        ("/actions/create-topic", Right::CreateTopics),
        ("/actions/configure-topic", Right::Topic(&[AlterConfigs, DescribeConfigs])),
        ("/actions/add-partitions", Right::Topic(&[Alter, Describe])),
        ("/actions/publish", Right::Topic(&[Write, Describe])),
        ("/actions/republish", Right::Topic(&[Read, Describe])),
        ("/actions/undelete-topic", Right::CreateTopics),
        ("/actions/delete-records", Right::Topic(&[Delete, Describe])),
        ("/actions/delete-topic", Right::Topic(&[Delete, Describe])),
        ("/actions/reset-offsets", Right::Group("group", &[Read, Describe])),
        ("/actions/delete-group", Right::Group("group", &[Delete, Describe])),
        // A client with WRITE can abort the transaction too, by fencing its producer.
        ("/transaction/abort", Right::TransactionalId(&[Write, Describe])),
    ];
    add_actions(table, &actions);
    table.post("/frames", Right::Frames, pages::frames::control);
}

/// The rights are those of the Kafka requests that the handlers send. Connections and nodes have no such request.
fn administration(table: &mut RouteTable) {
    table.page("/users", Right::Cluster(Describe), pages::users::users);
    table.page("/acls", Right::Cluster(Describe), pages::acls::acls);
    table.page("/quotas", Right::Cluster(DescribeConfigs), pages::quotas::quotas);
    table.page("/group/config", Right::Group("id", &[DescribeConfigs]), pages::group_config::group_config);
    table.page("/group-configs", Right::Cluster(DescribeConfigs), pages::group_config::configured_groups);
    table.page("/connections", Right::Cluster(Describe), pages::connections::connections);
    table.page("/outboxes", Right::Cluster(Describe), pages::outboxes::outboxes);
    table.page("/nodes", Right::Cluster(Describe), pages::nodes::nodes);
    table.page("/log-levels", Right::Cluster(DescribeConfigs), pages::log_levels::log_levels);
    let actions = [
        ("/actions/add-user", Right::Cluster(Alter)),
        ("/actions/change-password", Right::Cluster(Alter)),
        ("/actions/delete-user", Right::Cluster(Alter)),
        ("/actions/add-acl", Right::Cluster(Alter)),
        ("/actions/delete-acl", Right::Cluster(Alter)),
        ("/actions/set-quota", Right::Cluster(AlterConfigs)),
        ("/actions/delete-quota", Right::Cluster(AlterConfigs)),
        ("/actions/configure-group", Right::Group("group", &[AlterConfigs, DescribeConfigs])),
        ("/actions/set-log-level", Right::Cluster(AlterConfigs)),
    ];
    add_actions(table, &actions);
}

fn add_actions(table: &mut RouteTable, actions: &[(&str, Right)]) {
    for &(path, right) in actions {
        table.get(path, right, actions::form);
        table.post(path, right, actions::submit.layer(DefaultBodyLimit::max(actions::MAX_FORM_BYTES)));
    }
}

async fn not_found(uri: Uri) -> Response {
    let error = HttpError::not_found("there is no page at this address");
    respond(&uri, &error)
}

async fn method_not_allowed(uri: Uri, method: Method) -> Response {
    let why = format!("this address does not accept {method}");
    respond(&uri, &HttpError::new(StatusCode::METHOD_NOT_ALLOWED, why))
}

fn respond(uri: &Uri, error: &HttpError) -> Response {
    if uri.path().starts_with(JSON) { error.as_json() } else { error.as_html() }
}
