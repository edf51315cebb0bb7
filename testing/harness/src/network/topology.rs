//! Three nodes and the clients, each in a network namespace, around a router that drops packets silently.
//!
//! This process and the stores run on the router. The stores listen on its loopback interface, and the others reach
//! them at addresses of their own, which the router translates. No cut affects this process.

use crate::files;
use crate::process::{self, Guard};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

pub(super) const NODES: usize = 3;
const LIMIT: Duration = Duration::from_secs(30);
/// TCP repeats a FIN several times within this.
const CLOSES_LOST_FOR: Duration = Duration::from_secs(2);

/// Something that sends and receives packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Host {
    Node(usize),
    Clients,
    Bucket,
    Wal,
}

impl Host {
    /// It is in the range that RFC 2544 reserves for tests.
    pub(super) fn address(self) -> Ipv4Addr {
        Ipv4Addr::new(198, 18, self.subnet(), 2)
    }

    fn subnet(self) -> u8 {
        match self {
            Host::Node(index) => 1 + index as u8,
            Host::Clients => 10,
            Host::Bucket => 20,
            Host::Wal => 30,
        }
    }
}

/// The hosts with a namespace, each with the process that keeps it alive.
pub(super) struct Topology(Vec<(Host, Guard)>);

impl Topology {
    /// Turns the namespace of this process into the router.
    pub(super) fn build() -> Result<Topology, String> {
        let interfaces = files::read(Path::new("/proc/self/net/route"))?;
        if interfaces.lines().count() > 1 {
            return Err("this process is not in a new network namespace".to_owned());
        }
        run(shell("ip link set lo up"))?;
        for setting in ["ip_forward", "conf/all/route_localnet"] {
            files::write(&Path::new("/proc/sys/net/ipv4").join(setting), "1")?;
        }
        let hosts = (0..NODES).map(Host::Node).chain([Host::Clients]);
        let topology = Topology(hosts.map(|host| Ok((host, attach(host)?))).collect::<Result<_, String>>()?);
        let (bucket, wal) = (Host::Bucket.address(), Host::Wal.address());
        // The priorities put the filters before the translation on the way in, and after it on the way out.
        nft(&format!(
            "table ip faults {{
                set cuts {{ type ipv4_addr . ipv4_addr; }}
                set lost {{ type inet_service; size 1; flags dynamic; }}
                chain inbound {{ type filter hook prerouting priority -300; ip saddr . ip daddr @cuts drop; }}
                chain outbound {{ type filter hook postrouting priority 200; ip saddr . ip daddr @cuts drop; }}
                chain losses {{ type filter hook postrouting priority 201; }}
                chain stores {{
                    type nat hook prerouting priority -100
                    ip daddr {{ {bucket}, {wal} }} dnat to 127.0.0.1
                }}
            }}"
        ))?;
        Ok(topology)
    }

    /// The id of a process in the namespace of a node or of the clients.
    pub(super) fn namespace(&self, host: Host) -> u32 {
        let Some((_, keeper)) = self.0.iter().find(|(known, _)| *known == host) else {
            unreachable!("{host:?} runs on the router")
        };
        keeper.id()
    }

    /// Drops the packets from each of the senders to each of the receivers.
    pub(super) fn mute(&self, senders: &[Host], receivers: &[Host]) -> Result<(), String> {
        self.drop_between(pairs(senders, receivers))
    }

    /// Drops the packets between a host and the others in both directions.
    pub(super) fn cut(&self, host: Host, others: &[Host]) -> Result<(), String> {
        self.drop_between([pairs(&[host], others), pairs(others, &[host])].concat())
    }

    fn drop_between(&self, pairs: Vec<String>) -> Result<(), String> {
        nft(&format!("add element ip faults cuts {{ {} }}", pairs.join(", "))).map(drop)
    }

    /// Silences the next connection on which the bucket responds to a node, and returns when there was one.
    pub(super) fn lose_response(&self, node: Host) -> Result<(), String> {
        let packets = format!("ip saddr {} ip daddr {}", Host::Bucket.address(), node.address());
        // Shorter packets only open connections or acknowledge bytes.
        nft(&format!(
            "flush chain ip faults losses
             flush set ip faults lost
             add rule ip faults losses {packets} meta length > 100 add @lost {{ tcp dport }}
             add rule ip faults losses {packets} tcp dport @lost drop"
        ))?;
        let is_lost = || Ok(nft("list set ip faults lost")?.contains("elements"));
        process::wait_until(LIMIT, "a response of the bucket is lost", is_lost)
    }

    /// Drops the first FINs and resets from a node to the clients. `cause` must make it send some.
    pub(super) fn lose_closes(
        &self,
        node: Host,
        cause: impl FnOnce() -> Result<(), String>,
    ) -> Result<(), String> {
        let packets = format!("ip saddr {} ip daddr {}", node.address(), Host::Clients.address());
        nft(&format!("add rule ip faults losses {packets} tcp flags & (fin | rst) != 0 counter drop"))?;
        cause()?;
        let is_lost = || Ok(!nft("list chain ip faults losses")?.contains("packets 0 "));
        process::wait_until(LIMIT, "the node closes a connection", is_lost)?;
        std::thread::sleep(CLOSES_LOST_FOR);
        nft("flush chain ip faults losses").map(drop)
    }

    /// Limits what a node sends to the bucket.
    pub(super) fn slow_uplink(&self, node: Host, kilobytes_per_second: u32) -> Result<(), String> {
        let commands = shell(&format!(
            "tc qdisc add dev uplink root handle 1: htb
             tc class add dev uplink parent 1: classid 1:1 htb rate {kilobytes_per_second}kbps quantum 1514
             tc filter add dev uplink parent 1: protocol ip u32 match ip dst {} flowid 1:1",
            Host::Bucket.address()
        ));
        run(process::in_namespace(self.namespace(node), &commands)).map(drop)
    }

    /// Ends all cuts and losses.
    pub(super) fn repair(&self) -> Result<(), String> {
        nft("flush set ip faults cuts; flush chain ip faults losses").map(drop)
    }
}

/// Creates the namespace of a host, with a link to the router.
fn attach(host: Host) -> Result<Guard, String> {
    let keeper = Guard::start(Command::new("unshare").args(["--net", "sleep", "infinity"]))?;
    let id = keeper.id();
    let namespace_of = |process: &str| std::fs::read_link(format!("/proc/{process}/ns/net")).ok();
    process::wait_until(LIMIT, "a new namespace", || {
        Ok(namespace_of(&id.to_string()) != namespace_of("self"))
    })?;

    let link = format!("link{}", host.subnet());
    let gateway = Ipv4Addr::new(198, 18, host.subnet(), 1);
    run(shell(&format!(
        "ip link add {link} type veth peer name uplink netns {id}
         ip address add {gateway}/24 dev {link}
         ip link set {link} up"
    )))?;
    let inside = shell(&format!(
        "ip link set lo up
         ip address add {}/24 dev uplink
         ip link set uplink up
         ip route add default via {gateway}",
        host.address()
    ));
    run(process::in_namespace(id, &inside))?;
    Ok(keeper)
}

fn pairs(senders: &[Host], receivers: &[Host]) -> Vec<String> {
    let pair = |sender: &Host, receiver: &Host| format!("{} . {}", sender.address(), receiver.address());
    senders.iter().flat_map(|sender| receivers.iter().map(move |receiver| pair(sender, receiver))).collect()
}

fn shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-ec", script]);
    command
}

/// All changes of one script take effect at once.
fn nft(script: &str) -> Result<String, String> {
    process::output(Command::new("nft").arg(script), LIMIT)
}

fn run(mut command: Command) -> Result<String, String> {
    process::output(&mut command, LIMIT)
}
