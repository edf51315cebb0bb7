//! Logins at the console of a secured broker: passwords, sessions, and the ways in which credentials may arrive.

use crate::web::secured::{REMOTE, Visitor, acl, add_acls, administer, secured};
use crate::web::world::World;
use axum::http::{StatusCode, header};
use ottla_auth::scram::Mechanism;
use ottla_auth::secret::Secret;
use ottla_types::acl::{Operation, ResourceType};
use ottla_wire::messages::AlterUserScramCredentialsRequest;
use ottla_wire::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ottla_wire::messages::create_acls_request::AclCreation;

const ALICE: [(&str, &str); 2] = [("user", "alice"), ("password", "alice-secret")];
const SCRAM: (&str, &str) = ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256");

fn failed_logins(world: &World) -> u64 {
    world.context.listeners().iter().map(|listener| listener.metrics().failed_authentications.get()).sum()
}

async fn set_password(world: &World, user: &str, password: &str) {
    let salted = Mechanism::Sha256.salted_password(&Secret::new(password), b"salt of a test", 4096);
    let upsertions = vec![ScramCredentialUpsertion {
        name: user.into(),
        mechanism: 1,
        iterations: 4096,
        salt: b"salt of a test".to_vec().into(),
        salted_password: salted.bytes().to_vec().into(),
        ..Default::default()
    }];
    administer(world, AlterUserScramCredentialsRequest { upsertions, ..Default::default() }, 0).await;
}

#[tokio::test]
async fn a_browser_is_sent_to_the_form_and_back_and_a_script_gets_a_challenge() {
    let world = secured(&[]).await;
    let browser = Visitor::new(&world).with("accept", "text/html,*/*");
    let sent = browser.get("/topics?q=a").await;
    assert_eq!(sent.headers[header::LOCATION], "/login?next=%2Ftopics%3Fq%3Da");
    assert!(browser.get("/login?next=%2Ftopics%3Fq%3Da").await.text.contains(r#"value="/topics?q=a""#));
    for (next, expected) in [
        ("/topics?q=a", "/topics?q=a"),
        ("//other.example", "/"),
        ("/\\other.example", "/"),
        ("/\t/other.example", "/"),
        ("https://other.example", "/"),
    ] {
        let answer = browser.post("/login", &[ALICE[0], ALICE[1], ("next", next)]).await;
        assert_eq!(answer.headers[header::LOCATION], expected);
    }
    let script = Visitor::new(&world).get("/api/v1/topics").await;
    assert!(script.headers[header::WWW_AUTHENTICATE].to_str().unwrap().starts_with("Basic "));
    assert!(script.json()["error"].as_str().unwrap().contains("requires a login"));
    assert_eq!(Visitor::new(&world).with_basic("alice", "alice-secret").status("/topics").await, 200);
    for wrong in ["Basic", "Basic !", "Basic YWxpY2U=", "Digest a", "Bearer a"] {
        assert_eq!(Visitor::new(&world).with("authorization", wrong).status("/topics").await, 401, "{wrong}");
    }
}

#[tokio::test]
async fn the_cookie_is_hidden_from_scripts_and_is_secure_under_tls() {
    let world = secured(&[]).await;
    let cookie = async |visitor: &Visitor<'_>| {
        visitor.post("/login", &ALICE).await.headers[header::SET_COOKIE].to_str().unwrap().to_owned()
    };
    let mut visitor = Visitor::new(&world);
    let plain = cookie(&visitor).await;
    assert!(
        plain.starts_with("ottla-session-9080=") && plain.ends_with("; HttpOnly; SameSite=Lax"),
        "{plain}"
    );
    assert_ne!(plain, cookie(&visitor).await);
    let behind_proxy = cookie(&visitor.clone().with("origin", "https://127.0.0.1:9080")).await;
    visitor.peer.has_tls = true;
    for secure in [cookie(&visitor).await, behind_proxy] {
        assert!(
            secure.starts_with("__Host-") && secure.ends_with("; HttpOnly; SameSite=Lax; Secure"),
            "{secure}"
        );
    }
}

#[tokio::test]
async fn a_failure_does_not_tell_whether_the_user_exists() {
    let world = secured(&[SCRAM]).await;
    set_password(&world, "carol", "carol-secret").await;
    let mut answers = Vec::new();
    for user in ["alice", "carol", "absent", "<script>"] {
        let page = Visitor::new(&world).post("/login", &[("user", user), ("password", "wrong")]).await;
        assert!(!page.headers.contains_key(header::SET_COOKIE) && !page.text.contains("<script>"));
        let alert = page.text.lines().find(|line| line.contains("role=\"alert\"")).unwrap().to_owned();
        let json = Visitor::new(&world).with_basic(user, "wrong").get("/api/v1/topics").await;
        answers.push((page.status, alert, json.status, json.text));
    }
    answers.dedup();
    assert!(
        matches!(answers[..], [(StatusCode::UNAUTHORIZED, _, StatusCode::UNAUTHORIZED, _)]),
        "{answers:?}"
    );
    assert_eq!(failed_logins(&world), 8);
}

#[tokio::test]
async fn a_failure_is_delayed_and_holds_up_the_next_attempt_of_its_address() {
    let world = secured(&[("connection.failed.authentication.delay.ms", "60000")]).await;
    let guesser = Visitor::new(&world).with_basic("alice", "wrong");
    let counted = async {
        while failed_logins(&world) < 1 {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        _ = guesser.get("/topics") => panic!("the failure was answered at once"),
        () = counted => {}
    }
    // The client has left, and its turn lasts.
    let next = tokio::time::timeout(std::time::Duration::from_millis(200), guesser.get("/topics")).await;
    assert!(next.is_err());
    assert_eq!(failed_logins(&world), 1);
}

#[tokio::test]
async fn a_login_ends_when_the_password_changes_or_the_user_is_deleted() {
    let world = secured(&[SCRAM]).await;
    let statuses = async |visitors: &[Visitor<'_>; 2]| {
        [visitors[0].status("/api/v1/topics").await, visitors[1].status("/api/v1/topics").await]
    };
    let log_in = async |password| {
        [
            Visitor::new(&world).log_in("ca,rol", password).await,
            Visitor::new(&world).with_basic("ca,rol", password),
        ]
    };
    set_password(&world, "ca,rol", "first: ž").await;
    let first = log_in("first: ž").await;
    assert_eq!(statuses(&first).await, [200, 200]);
    set_password(&world, "ca,rol", "second").await;
    let second = log_in("second").await;
    assert_eq!([statuses(&first).await, statuses(&second).await], [[401, 401], [200, 200]]);
    let deletions =
        vec![ScramCredentialDeletion { name: "ca,rol".into(), mechanism: 1, ..Default::default() }];
    administer(&world, AlterUserScramCredentialsRequest { deletions, ..Default::default() }, 0).await;
    assert_eq!(statuses(&second).await, [401, 401]);
}

#[tokio::test]
async fn only_the_own_form_of_the_user_ends_a_session_or_changes_anything() {
    let world = secured(&[]).await;
    let admin = Visitor::logged_in(&world, "admin").await;
    let mut with_other_token = admin.clone();
    with_other_token.token = Visitor::logged_in(&world, "eve").await.token;
    let other_site = admin.clone().with("origin", "http://other.example");
    let other_port = admin.clone().with("sec-fetch-site", "same-site");
    let page = admin.post("/actions/create-topic", &[("name", "t")]).await;
    for forged in [&with_other_token, &other_site, &other_port] {
        assert_eq!(forged.post("/logout", &[]).await.status, StatusCode::FORBIDDEN);
        assert_eq!(forged.confirm(&page, &[]).await.status, StatusCode::FORBIDDEN);
    }
    assert_eq!(other_site.post("/login", &ALICE).await.status, StatusCode::FORBIDDEN);
    assert_eq!(admin.status("/topics/t").await, 404);
    let second_session = Visitor::logged_in(&world, "admin").await;
    let ended = admin.post("/logout", &[]).await;
    assert!(ended.headers[header::SET_COOKIE].to_str().unwrap().contains("Max-Age=0"));
    assert_eq!(
        [admin.status("/api/v1/topics").await, second_session.status("/api/v1/topics").await],
        [401, 200]
    );
}

#[tokio::test]
async fn s_17_credentials_from_the_network_need_tls_or_a_setting() {
    for (setting, expected) in [("false", 403), ("true", 200)] {
        let world = secured(&[("ottla.http.allow.cleartext.login", setting)]).await;
        let session = Visitor::logged_in(&world, "alice").await;
        let script = Visitor::new(&world).with_basic("alice", "alice-secret");
        for local in [session, script] {
            assert_eq!(local.status("/topics").await, 200);
            assert_eq!(local.clone().with("x-forwarded-for", "192.0.2.7").status("/topics").await, expected);
            let mut remote = local.at(REMOTE);
            assert_eq!([remote.status("/topics").await, remote.status("/login").await], [expected; 2]);
            remote.peer.has_tls = true;
            assert_eq!(remote.status("/topics").await, 200);
        }
    }
    let world = secured(&[]).await;
    let remote = Visitor::new(&world).at(REMOTE);
    for answer in [remote.get("/topics").await, remote.post("/login", &ALICE).await] {
        assert!(answer.text.contains("ottla.http.allow.cleartext.login"), "{}", answer.text);
        assert!(
            !answer.headers.contains_key(header::WWW_AUTHENTICATE),
            "a challenge would ask for the password"
        );
    }
    assert_eq!([remote.status("/metrics").await, remote.status("/ready").await], [403, 200]);
}

#[tokio::test]
async fn s_17_the_users_of_a_loopback_listener_count_only_on_this_machine() {
    let world = secured(&[("ottla.http.login.listeners", "")]).await;
    let session = Visitor::logged_in(&world, "admin").await;
    let script = Visitor::new(&world).with_basic("admin", "admin-secret");
    for mut visitor in [session, script] {
        visitor.peer.has_tls = true;
        for path in ["/api/v1/topics", "/registry/subjects"] {
            assert_eq!(visitor.status(path).await, 200, "{path}");
            assert_eq!(visitor.clone().at(REMOTE).status(path).await, 401, "{path}");
            assert_eq!(
                visitor.clone().with("x-forwarded-for", "192.0.2.7").status(path).await,
                401,
                "{path}"
            );
        }
    }
    let mut remote = Visitor::new(&world).at(REMOTE);
    remote.peer.has_tls = true;
    let refused = remote.post("/login", &ALICE).await;
    assert!(
        refused.status == StatusCode::UNAUTHORIZED && refused.text.contains("ottla.http.login.listeners")
    );
}

#[tokio::test]
async fn the_name_of_an_existing_user_is_not_added_and_the_own_user_is_not_deleted() {
    let world = secured(&[SCRAM, ("super.users", "User:ANONYMOUS;User:carol")]).await;
    set_password(&world, "carol", "secret").await;
    let carol = Visitor::new(&world).log_in("carol", "secret").await;
    // The second one is a user of PLAIN.
    for name in ["carol", "admin"] {
        let refused =
            carol.post("/actions/add-user", &[("name", name), ("mechanism", "SCRAM-SHA-512")]).await;
        assert!(refused.status == StatusCode::CONFLICT && refused.text.contains("already exists"), "{name}");
    }
    assert_eq!(carol.status("/actions/delete-user?user=carol").await, 409);

    // Confirmations that were shown before the user was added or deleted.
    let addition = carol.post("/actions/add-user", &[("name", "dave"), ("mechanism", "SCRAM-SHA-512")]).await;
    assert!(addition.text.contains("No listener of this node offers SCRAM-SHA-512"));
    set_password(&world, "dave", "secret").await;
    let password = carol.get("/actions/change-password?user=dave").await;
    assert!(!password.text.contains("No listener"));
    let twice = [("password", "other"), ("repeated", "other")];
    assert_eq!(carol.confirm(&addition, &twice).await.status, 409);
    assert_eq!(carol.confirm(&carol.get("/actions/delete-user?user=dave").await, &[]).await.status, 303);
    assert_eq!(carol.confirm(&password, &twice).await.status, 404);
    assert_eq!(carol.json("/users?q=dave").await["users"], serde_json::json!([]));
}

#[tokio::test]
async fn a_confirmation_is_valid_only_for_its_user_and_its_session() {
    let world = secured(&[]).await;
    world.create("letters", 1).await;
    add_acls(&world, [acl(Operation::Delete, ResourceType::Topic, "letters")]).await;
    let admin = Visitor::logged_in(&world, "admin").await;
    let page = admin.get("/actions/delete-topic?topic=letters").await;
    assert_eq!(Visitor::logged_in(&world, "alice").await.confirm(&page, &[]).await.status, 403);

    admin.post("/logout", &[]).await;
    let login = admin.confirm(&page, &[]).await.headers[header::LOCATION].to_str().unwrap().to_owned();
    assert_eq!(login, "/login?next=%2Factions%2Fdelete-topic%3Ftopic%3Dletters%26unsent");
    assert!(admin.get(&login).await.text.contains("nothing was changed"));
    let admin = Visitor::logged_in(&world, "admin").await;
    let again = admin.get("/actions/delete-topic?topic=letters&unsent").await;
    assert!(again.text.contains("nothing was changed"));
    assert_eq!(admin.status("/topics/letters").await, 200);
    assert_eq!(admin.confirm(&again, &[]).await.status, 303);
}

#[tokio::test]
async fn the_acls_of_a_principal_are_not_those_of_a_longer_name() {
    let world = secured(&[]).await;
    let own = acl(Operation::Read, ResourceType::Topic, "letters");
    add_acls(&world, [AclCreation { principal: "User:alice2".into(), ..own.clone() }, own]).await;
    let admin = Visitor::logged_in(&world, "admin").await;
    for (principal, count) in [("User%3Aalice", 1), ("alice", 2), ("User%3A", 2)] {
        assert_eq!(
            admin.json(&format!("/acls?principal={principal}")).await["acls"].as_array().unwrap().len(),
            count
        );
    }
}

#[tokio::test]
async fn the_host_of_an_acl_is_compared_with_the_address_of_the_browser() {
    let world = secured(&[("ottla.http.allow.cleartext.login", "true")]).await;
    world.create("letters", 1).await;
    let write = acl(Operation::Write, ResourceType::Topic, "letters");
    add_acls(&world, [AclCreation { host: "192.0.2.7".into(), ..write }]).await;
    let alice = Visitor::logged_in(&world, "alice").await;
    let page =
        alice.clone().at(REMOTE).post("/actions/publish?topic=letters", &[("key", ""), ("value", "")]).await;
    for (alice, expected) in [(alice.clone(), [403, 403]), (alice.at(REMOTE), [200, 303])] {
        let published = alice.confirm(&page, &[]).await.status.as_u16();
        assert_eq!([alice.status("/topics/letters").await, published], expected);
    }
}

#[tokio::test]
async fn one_setting_restores_reading_without_a_login() {
    let world = secured(&[("ottla.http.anonymous.read", "true"), ("super.users", "User:admin")]).await;
    world.context.create_topic("letters", 1, &[]).await.unwrap();
    let admin = Visitor::logged_in(&world, "admin").await;
    let page = admin.post("/actions/publish?topic=letters", &[("key", ""), ("value", "dear")]).await;
    assert_eq!(admin.confirm(&page, &[]).await.status, StatusCode::SEE_OTHER);
    let mut reader = Visitor::new(&world);
    assert_eq!(reader.get("/topics/letters/0/0/value").await.text, "dear");
    reader.token = reader.json("/frames").await["token"].as_str().unwrap().to_owned();
    let refused = reader.confirm(&page, &[]).await;
    assert!(refused.status == StatusCode::FORBIDDEN && refused.text.contains("not logged in"));
    assert_eq!(reader.with_basic("alice", "wrong").status("/topics").await, 401);
}

#[tokio::test]
async fn a_secured_broker_without_users_shows_nothing_and_names_the_setting() {
    let authorizer = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    let without_sasl = World::with(&[authorizer, ("allow.everyone.if.no.acl.found", "true")], false).await;
    let without_its_listener = secured(&[("ottla.http.login.listeners", "plaintext")]).await;
    for world in [without_sasl, without_its_listener] {
        let visitor = Visitor::new(&world).with_basic("admin", "admin-secret").with("accept", "text/html");
        for path in ["/", "/login", "/api/v1/topics"] {
            let answer = visitor.get(path).await;
            assert!(
                answer.status == StatusCode::FORBIDDEN && answer.text.contains("ottla.http.anonymous.read")
            );
        }
        assert_eq!(visitor.status("/metrics").await, 403);
    }
}

#[tokio::test]
async fn an_unsecured_broker_ignores_credentials_and_has_no_login() {
    let world = World::new().await;
    let visitor = Visitor::new(&world).at(REMOTE).with_basic("proxy", "user");
    let page = visitor.get("/topics").await.text;
    assert!(page.contains("Create topic") && !page.contains("Log in") && !page.contains("Log out"));
    assert_eq!(visitor.get("/login").await.headers[header::LOCATION], "/");
}

#[tokio::test]
async fn a_host_name_must_be_configured_also_for_a_login() {
    let world = secured(&[("ottla.http.host.names", "Console.Example, b.example")]).await;
    for (host, expected) in [("console.example", 200), ("b.example:443", 200), ("other.example", 421)] {
        let request = axum::http::Request::builder().uri("/login").header(header::HOST, host);
        let request = request.extension(Visitor::new(&world).peer).body(axum::body::Body::empty());
        assert_eq!(world.send(request.unwrap()).await.status, expected, "{host}");
    }
}

#[tokio::test]
async fn a_browser_on_another_machine_is_sent_to_the_same_address_with_tls() {
    let identity = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    let world = secured(&[
        ("listeners", "PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0"),
        ("ottla.http.login.listeners", "sasl_ssl"),
        ("ssl.keystore.key", &identity.signing_key.serialize_pem()),
        ("ssl.keystore.certificate.chain", &identity.cert.pem()),
    ])
    .await;
    let script = Visitor::new(&world).at(REMOTE);
    let browser = script.clone().with("accept", "text/html");
    assert_eq!(
        browser.get("/topics?q=a").await.headers[header::LOCATION],
        "https://127.0.0.1:9080/topics?q=a"
    );
    for visitor in
        [script, browser.clone().with("x-forwarded-proto", "https"), browser.with("sec-fetch-site", "none")]
    {
        let answer = visitor.get("/topics").await;
        assert!(
            answer.status == StatusCode::FORBIDDEN && answer.text.contains("use https://"),
            "{}",
            answer.text
        );
    }
}
