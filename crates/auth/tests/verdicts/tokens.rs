//! Signed tokens.

use ottla_auth::jwt::{self, KeySet, TokenRules};
use ottla_test_support::verdicts::{self, check_rows};

/// Tokens that only Kafka takes. docs/guide/differences.md has the reasons.
const REFUSED_BY_OTTLA: [&str; 4] = [
    "alg=HS256 & key=shared",
    "alg=RS512 & key=rsa-for-rs256",
    "alg=EdDSA & key=ed448",
    r#"claim.name="\ud83d""#,
];

/// Tokens that only Ottla takes. They have a good signature, and an odd value in a claim that decides nothing.
const REFUSED_BY_KAFKA: [&str; 4] = [
    "claim.exp=1e30",
    "claim.iss=1 & set.expected.issuer",
    "claim.sub=17 & claim.azp=\"service\" & set.sub.claim.name=azp",
    "claim.jti=17",
];

fn rules(case: &str) -> TokenRules {
    let audience = vec!["kafka".to_owned(), "second".to_owned()];
    let mut rules = TokenRules { issuer: Some("idp".to_owned()), audience, ..TokenRules::default() };
    for setting in case.split(" & ").filter_map(|change| change.strip_prefix("set.")) {
        match setting.split_once('=').unwrap_or((setting, "")) {
            ("expected.issuer", "") => rules.issuer = None,
            ("expected.audience", "") => rules.audience.clear(),
            ("clock.skew.seconds", seconds) => rules.skew = seconds.parse().unwrap(),
            ("sub.claim.name", name) => rules.subject_claim = name.to_owned(),
            ("scope.claim.name", name) => rules.scope_claim = name.to_owned(),
            other => panic!("{other:?}"),
        }
    }
    rules
}

#[test]
fn s_157_s_158_s_160_a_token_has_the_verdict_that_it_has_in_kafka() {
    let keys = KeySet::parse(verdicts::read("token_keys.json").as_bytes()).unwrap();
    check_rows("tokens.tsv", |row| {
        let [case, verdict, now, token] = row else { panic!("{row:?}") };
        let own = jwt::verify(token, &keys, &rules(case), now.parse().unwrap());
        let is_right = match &own {
            _ if REFUSED_BY_OTTLA.contains(&case.as_str()) => own.is_err() && verdict != "refused",
            _ if REFUSED_BY_KAFKA.contains(&case.as_str()) => own.is_ok() && verdict == "refused",
            Ok(accepted) => *verdict == format!("User:{}", accepted.subject),
            Err(_) => verdict == "refused",
        };
        (!is_right).then(|| format!("{own:?}"))
    });
}
