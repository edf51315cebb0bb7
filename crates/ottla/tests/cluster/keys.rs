//! Only a process that can write to the bucket can act as a node.

use crate::cluster::requests::{create, produce, produced};
use crate::cluster::settings::{raise_level, resign};
use crate::cluster::world::{Cluster, NODE_KEYS, Node, SECRET, eventually};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ottla_wire::messages::{DefaultPrincipalData, EnvelopeRequest, MetadataRequest};
use ottla_wire::{Message, Request, Text, frame};
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ClientConnection, DigitallySignedStruct, Error, SignatureScheme, StreamOwned};
use std::collections::BTreeSet;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;

/// A connection to a node's internal port, by a process that has read the cluster's secret.
struct Reader(StreamOwned<ClientConnection, TcpStream>);

impl Reader {
    /// Connects as a node of level 11 does.
    fn with_shared_key(node: &Node) -> Reader {
        Reader::connect(node, &SECRET, Vec::new())
    }

    /// Connects with a key that the bucket lacks.
    fn with_own_key(node: &Node, seed: u8) -> Reader {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &SECRET), b"cluster");
        let protocol = format!("ottla/{}", URL_SAFE_NO_PAD.encode(&tag.as_ref()[..6]));
        Reader::connect(node, &[seed; 32], vec![protocol.into_bytes()])
    }

    fn connect(node: &Node, seed: &[u8; 32], protocols: Vec<Vec<u8>>) -> Reader {
        const PKCS8_PREFIX: &[u8] = &[0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let private = PrivatePkcs8KeyDer::from([PKCS8_PREFIX, seed].concat());
        let signer = provider.key_provider.load_private_key(private.into()).unwrap();
        let public = signer.public_key().unwrap().to_vec();
        let key = Arc::new(CertifiedKey::new(vec![public.into()], signer));
        let mut config = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(AnyServer))
            .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(key)));
        config.alpn_protocols = protocols;
        let address = node.internal.unwrap();
        let socket = TcpStream::connect(address).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
        Reader(StreamOwned::new(
            ClientConnection::new(Arc::new(config), address.ip().into()).unwrap(),
            socket,
        ))
    }

    /// Returns the connection if the node has responded.
    async fn call<R: Request>(mut self, request: &R, version: i16) -> io::Result<Reader> {
        let frame = frame::request(0, Some(&Text::from_static("2:PLAINTEXT")), request, version).unwrap();
        let bytes = frame.to_bytes();
        let call = move || {
            self.0.write_all(&bytes)?;
            let mut length = [0; 4];
            self.0.read_exact(&mut length)?;
            self.0.read_exact(&mut vec![0; u32::from_be_bytes(length) as usize])?;
            Ok(self)
        };
        spawn_blocking(call).await.unwrap()
    }

    /// Claims to forward the requests of a super user.
    async fn act_as_admin(self) -> io::Result<Reader> {
        let admin =
            DefaultPrincipalData { r#type: "User".into(), name: "admin".into(), ..Default::default() };
        let envelope = EnvelopeRequest {
            request_principal: Some(admin.to_bytes(0).unwrap()),
            client_host_address: "127.0.0.1:1".into(),
            ..Default::default()
        };
        self.call(&envelope, 0).await?.list_topics().await
    }

    async fn list_topics(self) -> io::Result<Reader> {
        self.call(&MetadataRequest { topics: None, ..Default::default() }, 12).await
    }

    /// Says that it trusts the node, and returns the node's verdict.
    fn exchange_verdicts(&mut self) -> u8 {
        let mut verdict = [0];
        self.0.write_all(&[0]).unwrap();
        self.0.read_exact(&mut verdict).unwrap();
        verdict[0]
    }
}

#[derive(Debug)]
struct AnyServer;

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        unreachable!("only TLS 1.3 is offered")
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Ok(HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

fn published_keys(cluster: &Cluster) -> BTreeSet<String> {
    let keys = cluster.bucket.with_objects(|objects| Vec::from_iter(objects.keys().cloned()));
    keys.into_iter().filter(|key| key.starts_with(NODE_KEYS)).collect()
}

/// Waits until a batch that is sent to this node is acknowledged.
async fn produce_through(node: &Node) {
    eventually(async || {
        let mut peer = node.connect().await;
        peer.send(&produce(10), 9).await;
        let response = peer.receive::<ottla_wire::messages::ProduceRequest>(9).await;
        response.is_ok_and(|response| produced(&response).is_ok())
    })
    .await;
}

#[tokio::test]
async fn c_52_a_new_cluster_does_not_trust_the_key_that_readers_of_the_bucket_can_derive() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    assert!(Reader::with_shared_key(&leader).act_as_admin().await.is_err());
}

#[tokio::test]
async fn c_52_raising_the_level_ends_the_trust_in_the_shared_key_and_its_connections() {
    let mut cluster = Cluster::new(&[("ottla.cluster.level.max", "11")]);
    resign(&cluster, cluster.node().await).await;
    cluster.settings.clear();
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut client = replica.connect().await;
    create(&mut client).await;
    let admitted = Reader::with_shared_key(&leader).act_as_admin().await.unwrap();

    eventually(async || raise_level(&leader, 12).await.is_none()).await;
    assert!(admitted.list_topics().await.is_err());
    assert!(Reader::with_shared_key(&leader).act_as_admin().await.is_err());
    assert_eq!(produced(&client.call(&produce(10), 9).await), Ok(0));
}

#[tokio::test]
async fn c_52_unpublished_keys_are_refused_and_cause_a_bounded_number_of_requests() {
    const NOT_LISTED: u8 = 1;
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    eventually(async || published_keys(&cluster).len() == 1).await;
    let begun = Instant::now();
    let before = leader.gate.key_requests.load(Relaxed);
    let attempts = Vec::from_iter((0..24).map(|seed| {
        let mut reader = Reader::with_own_key(&leader, seed);
        spawn_blocking(move || (reader.exchange_verdicts(), reader))
    }));
    for attempt in attempts {
        let (verdict, reader) = attempt.await.unwrap();
        assert_eq!(verdict, NOT_LISTED);
        assert!(reader.act_as_admin().await.is_err());
    }
    let requests = (leader.gate.key_requests.load(Relaxed) - before) / 2;
    assert!(u128::from(requests) <= 3 + begun.elapsed().as_millis() / 250, "{requests} requests");
}

#[tokio::test]
async fn c_52_nodes_replace_their_deleted_keys_while_the_cluster_runs() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    create(&mut replica.connect().await).await;
    let revoked = published_keys(&cluster);
    assert_eq!(revoked.len(), 2);
    cluster.bucket.with_objects(|objects| objects.retain(|key, _| !revoked.contains(key)));

    // The leader notices within a minute, or when it looks up a new node.
    let newcomer = cluster.node().await;
    produce_through(&replica).await;
    produce_through(&newcomer).await;
    assert_eq!(leader.wait_for_brokers(&[1, 2, 3]).await, 1);
    let keys = published_keys(&cluster);
    assert!(keys.len() == 3 && keys.is_disjoint(&revoked), "{keys:?}");
}

#[tokio::test]
async fn c_52_the_leader_deletes_the_keys_of_departed_nodes() {
    let cluster = Cluster::new(&[]);
    let departed = cluster.node().await;
    eventually(async || published_keys(&cluster).len() == 1).await;
    let abandoned = published_keys(&cluster);
    resign(&cluster, departed).await;
    let _leader = cluster.node().await;
    eventually(async || published_keys(&cluster).len() == 2).await;
    let own = &published_keys(&cluster) - &abandoned;

    let deadline = Instant::now() + Duration::from_secs(60);
    while published_keys(&cluster) != own {
        assert!(Instant::now() < deadline);
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(10)).await;
        tokio::time::resume();
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
