//! The connections of a cluster: from clients to nodes, and between nodes.
//!
//! A connection is held while a node at one of its ends is frozen, and one between nodes also in each
//! direction that is cut. Its bytes then wait, as they do in the buffers of TCP. The end of a process closes all
//! its connections.

use crate::lock::hold;
use crate::pipe::{self, Control, Latency, Reader, Writer};
use crate::random::Random;
use ottla_broker::{PeerDialer, PeerStream, StreamServer};
use ottla_types::record::NodeAddress;
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::AbortHandle;

/// The host name of a node.
pub(crate) fn host_name(node: usize) -> String {
    format!("node-{node}")
}

/// The node with a host name.
pub(crate) fn node_named(host: &str) -> Option<usize> {
    host.strip_prefix("node-")?.parse().ok()
}

/// See the module.
#[derive(Debug)]
pub(crate) struct Network(Mutex<State>);

#[derive(Debug)]
struct State {
    nodes: Vec<Endpoint>,
    links: Vec<Link>,
    /// Nothing that the first node sends reaches the second.
    cuts: BTreeSet<(usize, usize)>,
    latency: Latency,
    random: Random,
}

/// A node as the network sees it.
#[derive(Debug, Default)]
struct Endpoint {
    /// Counts the roles that have ended. Tasks of an earlier role may still run, and must not connect.
    generation: u64,
    /// None until the node has joined the cluster.
    server: Option<StreamServer>,
    peers: Option<UnboundedSender<PeerStream>>,
    tasks: Vec<AbortHandle>,
    is_frozen: bool,
}

#[derive(Debug)]
struct Link {
    /// None for a client.
    from: Option<usize>,
    to: usize,
    pipes: [Control; 2],
}

impl Link {
    fn touches(&self, node: usize) -> bool {
        self.to == node || self.from == Some(node)
    }

    /// In the order of the pipes.
    fn cut_directions(&self, cuts: &BTreeSet<(usize, usize)>) -> [bool; 2] {
        self.from
            .map_or([false; 2], |from| [(from, self.to), (self.to, from)].map(|pair| cuts.contains(&pair)))
    }
}

impl State {
    /// The end that connects, and the end that accepts.
    fn link(&mut self, from: Option<usize>, to: usize) -> [(Writer, Reader); 2] {
        let (requests, at_server) = pipe::pipe(self.latency, self.random.fork());
        let (responses, at_client) = pipe::pipe(self.latency, self.random.fork());
        self.links.retain(|link| link.pipes.iter().any(Control::has_reader));
        self.links.push(Link { from, to, pipes: [requests.control(), responses.control()] });
        self.update_holds();
        [(requests, at_client), (responses, at_server)]
    }

    fn update_holds(&self) {
        for link in &self.links {
            let is_frozen =
                [Some(link.to), link.from].into_iter().flatten().any(|node| self.nodes[node].is_frozen);
            for (pipe, is_cut) in link.pipes.iter().zip(link.cut_directions(&self.cuts)) {
                pipe.set_held(is_frozen || is_cut);
            }
        }
    }

    /// The end of a connection does not cross a cut either.
    fn close_links_of(&mut self, node: usize) {
        let cuts = self.cuts.clone();
        let is_blocked = |link: &Link| link.cut_directions(&cuts).contains(&true);
        self.cut(|link| link.touches(node) && !is_blocked(link));
        let blocked = self.links.iter().filter(|link| link.touches(node));
        blocked.flat_map(|link| &link.pipes).for_each(Control::end_unnoticed);
    }

    fn cut(&mut self, is_cut: impl Fn(&Link) -> bool) {
        for link in self.links.extract_if(.., |link| is_cut(link)) {
            link.pipes.iter().for_each(Control::sever);
        }
    }
}

impl Network {
    pub(crate) fn new(nodes: usize, latency: Latency, random: Random) -> Network {
        let nodes = (0..nodes).map(|_| Endpoint::default()).collect();
        Network(Mutex::new(State { nodes, links: Vec::new(), cuts: BTreeSet::new(), latency, random }))
    }

    /// Connects a client, unless the node does not serve clients.
    pub(crate) fn connect(&self, node: usize) -> Option<(Writer, Reader)> {
        let mut state = hold(&self.0);
        state.nodes[node].server.as_ref()?;
        let [client, (sink, source)] = state.link(None, node);
        let Endpoint { server, tasks, .. } = &mut state.nodes[node];
        let serving =
            server.as_mut()?.serve(SocketAddr::from((Ipv4Addr::new(10, 0, 0, 1), 1024)), source, sink);
        tasks.retain(|task| !task.is_finished());
        tasks.push(tokio::spawn(async move { drop(serving.await) }).abort_handle());
        Some(client)
    }

    /// Runs a call in the process of a node, unless the node does not serve clients or is frozen.
    pub(crate) fn spawn_on<F: Future<Output: Send + 'static> + Send + 'static>(
        &self,
        node: usize,
        call: impl FnOnce(&Arc<ottla_broker::Context>) -> F,
    ) -> Option<tokio::task::JoinHandle<F::Output>> {
        let Endpoint { server, tasks, is_frozen, .. } = &mut hold(&self.0).nodes[node];
        let task = tokio::spawn(call(server.as_ref().filter(|_| !*is_frozen)?.context()));
        tasks.push(task.abort_handle());
        Some(task)
    }

    /// Begins a role of a node: returns what it connects with, and the connections of other nodes to it.
    pub(crate) fn attach(
        self: &Arc<Self>,
        node: usize,
    ) -> (Arc<dyn PeerDialer>, UnboundedReceiver<PeerStream>) {
        let (sender, receiver) = unbounded_channel();
        let endpoint = &mut hold(&self.0).nodes[node];
        endpoint.peers = Some(sender);
        (Arc::new(Dialer { network: Arc::downgrade(self), node, generation: endpoint.generation }), receiver)
    }

    /// Lets clients reach a node.
    pub(crate) fn open(&self, node: usize, server: StreamServer) {
        let endpoint = &mut hold(&self.0).nodes[node];
        if !server.context().is_replica() {
            endpoint.tasks.push(tokio::spawn(server.background()).abort_handle());
        }
        endpoint.server = Some(server);
    }

    /// Ends the role of a node, and all its connections.
    pub(crate) fn detach(&self, node: usize) {
        let mut state = hold(&self.0);
        // Tasks end in no fixed order, so the connections must not wait for that.
        state.close_links_of(node);
        let endpoint = &mut state.nodes[node];
        endpoint.generation += 1;
        endpoint.tasks.drain(..).for_each(|task| task.abort());
        endpoint.server = None;
        endpoint.peers = None;
    }

    /// Whether every node serves clients.
    pub(crate) fn is_complete(&self) -> bool {
        hold(&self.0).nodes.iter().all(|endpoint| endpoint.server.is_some())
    }

    /// Whether the node serves clients, and believes that it leads.
    pub(crate) fn leads(&self, node: usize) -> bool {
        hold(&self.0).nodes[node].server.as_ref().is_some_and(|server| !server.context().is_replica())
    }

    /// The node that this leader has appointed as its witness.
    pub(crate) fn witness_of(&self, leader: usize) -> Option<usize> {
        let state = hold(&self.0);
        let context = state.nodes[leader].server.as_ref()?.context();
        let id = context.witness()?;
        let witness = context.nodes().into_iter().find(|node| node.id == id)?;
        (0..state.nodes.len())
            .find(|node| witness.address().is_some_and(|address| address.host == host_name(*node)))
    }

    /// How many steps a node has acknowledged early in its current role.
    pub(crate) fn early_acks(&self, node: usize) -> Option<u64> {
        Some(hold(&self.0).nodes[node].server.as_ref()?.context().host().metrics().early_acks.get())
    }

    pub(crate) fn serves_clients(&self, node: usize) -> bool {
        hold(&self.0).nodes[node].server.is_some()
    }

    pub(crate) fn set_frozen(&self, node: usize, is_frozen: bool) {
        let mut state = hold(&self.0);
        state.nodes[node].is_frozen = is_frozen;
        state.update_holds();
    }

    /// Holds back what the first node of each pair sends to the second. Both still reach their clients and the bucket.
    pub(crate) fn cut(&self, pairs: impl IntoIterator<Item = (usize, usize)>) {
        let mut state = hold(&self.0);
        state.cuts.extend(pairs);
        state.update_holds();
    }

    /// Ends all cuts to and from a node.
    pub(crate) fn heal(&self, node: usize) {
        let mut state = hold(&self.0);
        state.cuts.retain(|(from, to)| *from != node && *to != node);
        state.update_holds();
    }

    /// Resets the connections between a node and the other nodes.
    pub(crate) fn reset_peers(&self, node: usize) {
        hold(&self.0).cut(|link| link.from.is_some() && link.touches(node));
    }
}

#[derive(Debug)]
struct Dialer {
    network: std::sync::Weak<Network>,
    node: usize,
    generation: u64,
}

impl PeerDialer for Dialer {
    fn dial(&self, address: &NodeAddress) -> io::Result<PeerStream> {
        let refused = || io::Error::from(io::ErrorKind::ConnectionRefused);
        let network = self.network.upgrade().ok_or_else(refused)?;
        let mut state = hold(&network.0);
        let to = node_named(&address.host).ok_or_else(refused)?;
        let is_current = state.nodes[self.node].generation == self.generation;
        let peers = state.nodes[to].peers.clone().filter(|_| is_current).ok_or_else(refused)?;
        let ends = state.link(Some(self.node), to);
        let [near, far] =
            ends.map(|(writer, reader)| Box::new(tokio::io::join(reader, writer)) as PeerStream);
        peers.send(far).map_err(|_| refused())?;
        Ok(near)
    }
}
