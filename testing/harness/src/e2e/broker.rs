//! The broker under test: Ottla or Apache Kafka behind the proxy, or one that already runs.

use super::proxy::Proxy;
use crate::launch::secured::{self, Credential, Secured};
use crate::launch::{Deployment, Layout, cluster};
use crate::launch::{Node, Program, settings_for_clients};
use crate::{files, process, raw};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;

/// A broker that answers; it is stopped when this is dropped, if the runner started it.
pub(crate) struct Broker {
    /// What the table calls it.
    pub(crate) title: String,
    /// Where clients connect.
    pub(crate) address: SocketAddr,
    /// Where the runner itself looks at stored batches.
    pub(crate) plain: SocketAddr,
    /// How clients reach it, if it takes them over TLS only.
    pub(crate) secured: Option<Secured>,
    /// The proxy's control port.
    pub(crate) control: Option<u16>,
    _node: Option<Node>,
    _cluster: Option<Deployment>,
}

/// Starts Ottla, from this binary if one is given, or Kafka, or takes the broker at `HOST:PORT`.
pub(crate) fn start(against: &str, binary: Option<PathBuf>) -> Result<Broker, String> {
    let program = || Program::named(against, binary);
    let folder = || files::fresh_folder(&format!("e2e/{against}-{}", std::process::id()));
    match against {
        "kafka" | "ottla" => start_plain(Node::new(program()?, folder()?)?),
        "ottla-secured" => start_secured(Node::new(program()?, folder()?)?, Credential::Password),
        "ottla-mtls" => start_secured(Node::new(program()?, folder()?)?, Credential::Certificate),
        "ottla-bucket" => {
            start_cluster(Deployment::builder(Layout::Bucket(3), &folder()?).program(&program()?).build()?)
        }
        address => running(address),
    }
}

fn at(address: SocketAddr, title: &str) -> Broker {
    let title = title.to_owned();
    Broker { title, address, plain: address, secured: None, control: None, _node: None, _cluster: None }
}

fn behind(proxy: &Proxy, title: &str) -> Broker {
    Broker { control: Some(proxy.control), ..at(process::local(proxy.port), title) }
}

fn advertised(port: u16) -> Option<String> {
    Some(process::local(port).to_string())
}

fn running(address: &str) -> Result<Broker, String> {
    let resolved = address.to_socket_addrs().ok().and_then(|mut all| all.next());
    let address = resolved.ok_or_else(|| {
        format!("--against takes ottla, ottla-secured, ottla-mtls, ottla-bucket, kafka or HOST:PORT, not {address}")
    })?;
    raw::api_versions(address)?;
    Ok(at(address, &address.to_string()))
}

fn start_plain(mut node: Node) -> Result<Broker, String> {
    let proxy = Proxy::start(node.address())?;
    let broker = behind(&proxy, &node.program.title());
    node.advertised = advertised(proxy.port);
    node.set(settings_for_clients());
    node.start()?;
    Ok(Broker { _node: Some(node), ..broker })
}

fn start_secured(mut node: Node, credential: Credential) -> Result<Broker, String> {
    node.set(settings_for_clients());
    let secured = secured::secure(&mut node, credential)?;
    let proxy = Proxy::start(secured.address)?;
    let broker = behind(&proxy, secured.title);
    node.listeners[0].advertised = advertised(proxy.port);
    node.start()?;
    Ok(Broker { plain: node.address(), secured: Some(secured), _node: Some(node), ..broker })
}

/// Clients bootstrap at the last node, which is a replica and writes data objects.
fn start_cluster(mut cluster: Deployment) -> Result<Broker, String> {
    cluster.set(settings_for_clients());
    let (last, others) = cluster.nodes.split_last_mut().ok_or("a cluster has no nodes")?;
    let proxy = Proxy::start(last.address())?;
    last.advertised = advertised(proxy.port);
    cluster::use_data_objects(last, 10);
    for node in others {
        node.advertised = advertised(proxy.add(node.address())?);
    }
    cluster.start_all()?;
    Ok(Broker { _cluster: Some(cluster), ..behind(&proxy, cluster::TITLE) })
}
