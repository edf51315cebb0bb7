//! Delegation tokens: who may have them, and logins with them.

use crate::security::world::{AUTHORIZER, Client, PLAIN_USERS, store_user};
use ottla::{Broker, Builder};
use ottla_auth::delegation_token;
use ottla_auth::scram::Mechanism;
use ottla_auth::secret::Secret;
use ottla_wire::Text;
use ottla_wire::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use ottla_wire::messages::create_delegation_token_request::CreatableRenewers;
use ottla_wire::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;
use ottla_wire::messages::{
    AlterUserScramCredentialsRequest, CreateDelegationTokenRequest, CreateDelegationTokenResponse,
    DescribeDelegationTokenRequest, ExpireDelegationTokenRequest, MetadataRequest,
    RenewDelegationTokenRequest,
};
use std::thread::sleep;
use std::time::Duration;

fn builder(builder: Builder) -> Builder {
    builder
        .set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
        .set("sasl.jaas.config", PLAIN_USERS)
        .set("delegation.token.secret.key", "key of the tokens")
}

fn create(client: &mut Client) -> CreateDelegationTokenResponse {
    client.call(&CreateDelegationTokenRequest { max_lifetime_ms: -1, ..Default::default() }, 3)
}

pub(super) fn password(token: &CreateDelegationTokenResponse) -> String {
    let password = delegation_token::password(&Secret::new(token.hmac.to_vec()));
    String::from_utf8(password.bytes().to_vec()).unwrap()
}

fn described(client: &mut Client, owner: Option<&str>) -> Vec<String> {
    let named = |name: &str| DescribeDelegationTokenOwner {
        principal_type: Text::from_static("User"),
        principal_name: Text::from(name),
        ..Default::default()
    };
    let owners = owner.map(|name| vec![named(name)]);
    let found = client.call(&DescribeDelegationTokenRequest { owners, ..Default::default() }, 3);
    assert_eq!(found.error_code, 0);
    found.tokens.iter().map(|token| token.token_id.to_string()).collect()
}

#[test]
fn s_167_s_170_a_token_logs_in_as_its_owner_for_as_long_as_it_lasts() {
    let broker = builder(Broker::in_memory()).start().unwrap();
    let sasl = broker.addresses()[1].1;
    let token = create(&mut Client::logged_in(sasl, "alice"));
    assert_eq!((token.error_code, &*token.principal_name, token.hmac.len()), (0, "alice", 64));
    for mechanism in [Mechanism::Sha256, Mechanism::Sha512] {
        let mut client = Client::plain(sasl);
        let last = client.log_in_token(mechanism, &token.token_id, &password(&token));
        assert_eq!(last.error_code, 0);
        assert!(
            (86_300_000..=86_400_000).contains(&last.session_lifetime_ms),
            "{}",
            last.session_lifetime_ms
        );
        // A client that logged in with a token cannot create one (S-166).
        assert_eq!(create(&mut client).error_code, 64);
        // The id is no user, and the token no password of the owner.
        let mut client = Client::plain(sasl);
        assert_eq!(client.log_in_scram(mechanism, &token.token_id, &password(&token)).error_code, 58);
    }
    let wrong = Client::plain(sasl).log_in_token(Mechanism::Sha256, &token.token_id, "wrong");
    let unknown = Client::plain(sasl).log_in_token(Mechanism::Sha256, "unknown", "wrong");
    assert_eq!((wrong.error_code, wrong.error_message), (unknown.error_code, unknown.error_message));
    // A removed token logs in no more.
    let mut alice = Client::logged_in(sasl, "alice");
    let hmac = token.hmac.clone();
    let expire = ExpireDelegationTokenRequest { hmac, expiry_time_period_ms: -1, ..Default::default() };
    assert_eq!(alice.call(&expire, 2).error_code, 0);
    assert_eq!(alice.call(&expire, 2).error_code, 62);
    let last = Client::plain(sasl).log_in_token(Mechanism::Sha512, &token.token_id, &password(&token));
    assert_eq!(last.error_code, 58);
}

#[test]
fn s_119_s_168_a_token_that_is_over_gives_no_login_and_ends_that_of_before() {
    let broker = builder(Broker::in_memory()).start().unwrap();
    let sasl = broker.addresses()[1].1;
    let mut alice = Client::logged_in(sasl, "alice");
    let token = create(&mut alice);
    let hmac = token.hmac.clone();
    // Long enough for a login on a busy machine.
    let renew =
        RenewDelegationTokenRequest { hmac: hmac.clone(), renew_period_ms: 5000, ..Default::default() };
    let renewed = alice.call(&renew, 2);
    assert_eq!(renewed.error_code, 0);
    assert!(renewed.expiry_timestamp_ms < token.expiry_timestamp_ms);
    let mut client = Client::plain(sasl);
    assert_eq!(client.log_in_token(Mechanism::Sha256, &token.token_id, &password(&token)).error_code, 0);
    sleep(Duration::from_millis(5100));
    assert!(client.try_call(&MetadataRequest::default(), 12).is_err());
    let last = Client::plain(sasl).log_in_token(Mechanism::Sha256, &token.token_id, &password(&token));
    assert_eq!(last.error_code, 58);
    assert_eq!(alice.call(&renew, 2).error_code, 66);
}

#[test]
fn s_165_s_166_tokens_need_a_key_and_a_login() {
    let broker = builder(Broker::in_memory()).start().unwrap();
    let refused = create(&mut Client::plain(broker.address()));
    assert_eq!((refused.error_code, refused.issue_timestamp_ms, &*refused.token_id), (64, -1, ""));
    let broker = builder(Broker::in_memory()).set("delegation.token.secret.key", "").start().unwrap();
    assert_eq!(create(&mut Client::logged_in(broker.addresses()[1].1, "alice")).error_code, 61);
}

#[test]
fn s_166_s_169_owners_and_renewers_see_a_token_and_others_do_not() {
    let broker = builder(Broker::in_memory());
    let broker =
        broker.set("authorizer.class.name", AUTHORIZER).set("super.users", "User:admin").start().unwrap();
    let sasl = broker.addresses()[1].1;
    let mut admin = Client::logged_in(sasl, "admin");
    let mut alice = Client::logged_in(sasl, "alice");
    let own = create(&mut alice);
    let of_admin = create(&mut admin);
    assert_eq!(described(&mut alice, None), [own.token_id.to_string()]);
    assert_eq!(described(&mut alice, Some("admin")), [""; 0]);
    assert_eq!(described(&mut admin, Some("alice")), [own.token_id.to_string()]);
    assert_eq!(described(&mut admin, None).len(), 2);
    // Alice may not create one that logs in as another user, the super user may.
    let for_other = |owner: &str, renewer: &str| CreateDelegationTokenRequest {
        owner_principal_type: Some(Text::from_static("User")),
        owner_principal_name: Some(Text::from(owner)),
        renewers: vec![CreatableRenewers {
            principal_type: Text::from(renewer),
            principal_name: Text::from_static("alice"),
            ..Default::default()
        }],
        ..Default::default()
    };
    assert_eq!(alice.call(&for_other("admin", "User"), 3).error_code, 65);
    assert_eq!(admin.call(&for_other("bob", "Group"), 3).error_code, 67);
    let for_broker = CreateDelegationTokenRequest {
        owner_principal_type: Some("Ottla".into()),
        ..for_other("startup", "User")
    };
    assert_eq!(admin.call(&for_broker, 3).error_code, 67);
    let for_bob = admin.call(&for_other("bob", "User"), 3);
    assert_eq!((for_bob.error_code, &*for_bob.principal_name), (0, "bob"));
    assert_eq!(described(&mut alice, None).len(), 2);
    // Renewers may renew the tokens of others, and super users may not (S-168).
    let renew = |hmac| RenewDelegationTokenRequest { hmac, renew_period_ms: 60_000, ..Default::default() };
    assert_eq!(admin.call(&renew(for_bob.hmac.clone()), 2).error_code, 63);
    assert_eq!(alice.call(&renew(for_bob.hmac.clone()), 2).error_code, 0);
    assert_eq!(alice.call(&renew(of_admin.hmac.clone()), 2).error_code, 63);
}

#[test]
fn s_171_tokens_survive_a_restart_and_end_with_the_key() {
    let folder = tempfile::tempdir().unwrap();
    let start = || builder(Broker::on_folder(folder.path()));
    let broker = start().start().unwrap();
    let token = create(&mut Client::logged_in(broker.addresses()[1].1, "alice"));
    drop(broker);
    let log_in = |broker: &Broker| {
        let sasl = broker.addresses()[1].1;
        Client::plain(sasl).log_in_token(Mechanism::Sha512, &token.token_id, &password(&token)).error_code
    };
    let broker = start().start().unwrap();
    assert_eq!(log_in(&broker), 0);
    drop(broker);
    let broker = start().set("delegation.token.secret.key", "another").start().unwrap();
    assert_eq!(log_in(&broker), 58);
}

pub(super) fn delete_credential(admin: &mut Client, user: &str, mechanism: i8) {
    let deletions = vec![ScramCredentialDeletion { name: user.into(), mechanism, ..Default::default() }];
    let deleted = admin.call(&AlterUserScramCredentialsRequest { deletions, ..Default::default() }, 0);
    assert_eq!(deleted.results[0].error_code, 0);
}

#[test]
fn s_135_the_tokens_of_a_deleted_user_end_and_so_does_its_connection() {
    let folder = tempfile::tempdir().unwrap();
    let broker = builder(Broker::on_folder(folder.path())).start().unwrap();
    let sasl = broker.addresses()[1].1;
    let mut admin = Client::logged_in(sasl, "admin");
    for mechanism in [Mechanism::Sha256, Mechanism::Sha512] {
        admin.call(&store_user(mechanism, "bob", "secret"), 0);
    }
    let mut bob = Client::plain(sasl);
    assert_eq!(bob.log_in_scram(Mechanism::Sha512, "bob", "secret").error_code, 0);
    let for_owner = |owner: &str| CreateDelegationTokenRequest {
        owner_principal_name: Some(owner.into()),
        owner_principal_type: Some("User".into()),
        ..Default::default()
    };
    let own = create(&mut bob);
    let ended = [bob.call(&for_owner("alice"), 3), admin.call(&for_owner("bob"), 3), own];
    let of_admin = create(&mut admin);
    // The user remains while it has a credential, also with a new password.
    delete_credential(&mut admin, "bob", 1);
    admin.call(&store_user(Mechanism::Sha512, "bob", "new secret"), 0);
    let mut bob = Client::plain(sasl);
    assert_eq!(bob.log_in_scram(Mechanism::Sha512, "bob", "new secret").error_code, 0);
    assert_eq!(described(&mut bob, None).len(), 4);

    delete_credential(&mut admin, "bob", 2);
    assert!(bob.try_call(&CreateDelegationTokenRequest::default(), 3).is_err());
    let check = |sasl| {
        let log_in = |token: &CreateDelegationTokenResponse| {
            Client::plain(sasl).log_in_token(Mechanism::Sha256, &token.token_id, &password(token)).error_code
        };
        assert_eq!((ended.each_ref().map(log_in), log_in(&of_admin)), ([58; 3], 0));
    };
    check(sasl);
    drop(broker);
    let broker = builder(Broker::on_folder(folder.path())).start().unwrap();
    check(broker.addresses()[1].1);
}
