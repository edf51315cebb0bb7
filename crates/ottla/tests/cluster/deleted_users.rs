//! The leader knows how a client of a replica has logged in.

use crate::cluster::world::Cluster;
use ottla_auth::scram::{ClientExchange, Mechanism};
use ottla_auth::secret::Secret;
use ottla_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ottla_wire::messages::{
    AlterUserScramCredentialsRequest, CreateDelegationTokenRequest, SaslAuthenticateRequest,
    SaslHandshakeRequest,
};

#[tokio::test]
async fn s_135_a_deleted_user_gets_no_delegation_token_through_a_replica_that_lags() {
    let cluster = Cluster::new(&[
        ("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
        ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256"),
        (
            "sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required user_admin=admin;",
        ),
        ("delegation.token.secret.key", "key"),
    ]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut admin = leader.log_in("admin").await;
    let password = Secret::new("secret");
    let upsertion = ScramCredentialUpsertion {
        name: "bob".into(),
        mechanism: 1,
        iterations: 4096,
        salt: "salt of a test".into(),
        salted_password: Mechanism::Sha256
            .salted_password(&password, b"salt of a test", 4096)
            .bytes()
            .to_vec()
            .into(),
        ..Default::default()
    };
    admin
        .call(&AlterUserScramCredentialsRequest { upsertions: vec![upsertion], ..Default::default() }, 0)
        .await;

    let mut bob = replica.connect().await;
    bob.call(&SaslHandshakeRequest { mechanism: "SCRAM-SHA-256".into(), ..Default::default() }, 1).await;
    let token = |bytes: Vec<u8>| SaslAuthenticateRequest { auth_bytes: bytes.into(), ..Default::default() };
    let (mut exchange, first) =
        ClientExchange::begin(Mechanism::Sha256, "bob", password, "0123456789abcdef", false);
    let challenge = bob.call(&token(first), 1).await.auth_bytes;
    assert_eq!(bob.call(&token(exchange.answer(&challenge).unwrap()), 1).await.error_code, 0);
    assert_eq!(bob.call(&CreateDelegationTokenRequest::default(), 3).await.error_code, 0);

    replica.gate.close();
    let deletions = vec![ScramCredentialDeletion { name: "bob".into(), mechanism: 1, ..Default::default() }];
    admin.call(&AlterUserScramCredentialsRequest { deletions, ..Default::default() }, 0).await;
    assert_eq!(bob.call(&CreateDelegationTokenRequest::default(), 3).await.error_code, 64);
}
