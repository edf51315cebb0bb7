//! ACLs that brokers store although they do not match what their author means (S-202, S-206). An ALLOW among them
//! allows nothing, and a DENY denies nothing.

use ottla_types::acl::{Acl, EVERY_PRINCIPAL, PatternType, ResourceType, WILDCARD};
use std::net::IpAddr;

/// Why an ACL matches no request, or probably not the intended ones.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// What is wrong, as a phrase.
    pub cause: String,
    /// The pattern type and the name that were probably meant.
    pub intended_resource: Option<(PatternType, String)>,
    /// What to do, as a sentence, if there is no such resource.
    pub advice: String,
    /// False if the ACL is right for a group, id or user that really has such a name.
    pub is_certain: bool,
}

impl Mistake {
    /// The mistake of an ACL; a certain one if it has several.
    pub fn of(acl: &Acl) -> Option<Mistake> {
        let mistakes = [in_name(acl), in_principal(&acl.principal), in_host(&acl.host)];
        mistakes.into_iter().flatten().min_by_key(|mistake| !mistake.is_certain)
    }

    fn new(cause: String, advice: impl Into<String>, is_certain: bool) -> Mistake {
        Mistake { cause, intended_resource: None, advice: advice.into(), is_certain }
    }
}

fn in_name(acl: &Acl) -> Option<Mistake> {
    let name = acl.resource_name.as_str();
    if name == WILDCARD && acl.pattern_type == PatternType::Literal {
        return None;
    }
    let is_topic = acl.resource_type == ResourceType::Topic;
    let illegal = name.chars().find(|c| is_topic && !is_legal_in_topic(*c));
    if name.contains('*') {
        let cause = format!("the * in the name {name:?} is not a wildcard");
        let advice = "An ACL takes a full name, a prefix, or a single *.";
        let intended_resource = without_star(name, is_topic);
        return Some(Mistake { intended_resource, ..Mistake::new(cause, advice, is_topic) });
    }
    let advice = match illegal? {
        ',' | ' ' => "Add a separate ACL for each topic.",
        _ => "Topic names may only contain letters, digits, dots, underscores and hyphens.",
    };
    Some(Mistake::new(format!("the name {name:?} would not match any topic"), advice, true))
}

fn is_legal_in_topic(character: char) -> bool {
    character.is_ascii_alphanumeric() || "._-".contains(character)
}

/// What a glob or a regular expression with one star at its end stands for.
fn without_star(name: &str, is_topic: bool) -> Option<(PatternType, String)> {
    let prefix = name.strip_suffix('*')?;
    if ["", "."].contains(&prefix) {
        return Some((PatternType::Literal, WILDCARD.to_owned()));
    }
    // `orders.*` stays `orders.`, the narrower of its two readings. `orders-.*` is a regular expression.
    let prefix = prefix.strip_suffix('.').filter(|rest| rest.ends_with(['-', '_'])).unwrap_or(prefix);
    let is_plain = prefix.chars().all(|c| if is_topic { is_legal_in_topic(c) } else { c != '*' });
    is_plain.then(|| (PatternType::Prefixed, prefix.to_owned()))
}

fn in_principal(principal: &str) -> Option<Mistake> {
    let cause = || format!("the principal {principal:?} would not match any client");
    let Some((kind, name)) = principal.split_once(':') else {
        return Some(Mistake::new(cause(), format!("Use User:{principal}."), true));
    };
    if name.is_empty() {
        return Some(Mistake::new(cause(), "Add a user name after the colon.", true));
    }
    let is_misspelled = kind != "User" && kind.trim().eq_ignore_ascii_case("User");
    if is_misspelled || name != name.trim() {
        return Some(Mistake::new(cause(), format!("Use User:{}.", name.trim()), false));
    }
    // A star elsewhere is common: certificates for several hosts have names such as CN=*.example.com.
    (principal != EVERY_PRINCIPAL && name.ends_with('*')).then(|| {
        let cause = format!("the * in the principal {principal:?} is not a wildcard");
        Mistake::new(cause, "List each user, or use User:* for all users.", false)
    })
}

fn in_host(host: &str) -> Option<Mistake> {
    let (address, prefix) = host.split_once('/').unwrap_or((host, "0"));
    let max_bits = if address.contains(':') { 128 } else { 32 };
    let has_valid_prefix =
        !prefix.starts_with('+') && prefix.parse::<u8>().is_ok_and(|bits| bits <= max_bits);
    let advice = match address.parse::<IpAddr>() {
        _ if host == WILDCARD => return None,
        Ok(_) if !has_valid_prefix => format!("Use a prefix length from 0 to {max_bits}."),
        Ok(address) if address == address.to_canonical() => return None,
        Ok(address) => format!("Use the IPv4 address {}.", address.to_canonical()),
        Err(_) => "Use an IP address or a CIDR block.".to_owned(),
    };
    Some(Mistake::new(format!("the host {host:?} would not match any client"), advice, true))
}

#[cfg(test)]
mod tests {
    use super::*;
    use PatternType::{Literal, Prefixed};
    use ResourceType::{Group, Topic};
    use ottla_types::acl::{Operation, Permission};

    fn acl(resource_type: ResourceType, pattern_type: PatternType, name: &str) -> Acl {
        Acl {
            resource_type,
            pattern_type,
            resource_name: name.to_owned(),
            principal: "User:a".to_owned(),
            host: WILDCARD.to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    #[test]
    fn a_pattern_is_translated_only_if_an_acl_can_express_it() {
        for (pattern_type, name, intended) in [
            (Literal, "orders-*", Some((Prefixed, "orders-"))),
            (Prefixed, "orders-*", Some((Prefixed, "orders-"))),
            (Literal, "orders-.*", Some((Prefixed, "orders-"))),
            (Literal, "orders.*", Some((Prefixed, "orders."))),
            (Literal, ".*", Some((Literal, "*"))),
            (Prefixed, "*", Some((Literal, "*"))),
            (Literal, "*-eu", None),
            (Literal, "a*b*", None),
            (Literal, "^orders.*", None),
            (Literal, "a,b", None),
            (Literal, "orders-?", None),
        ] {
            let mistake = Mistake::of(&acl(Topic, pattern_type, name)).unwrap();
            assert!(mistake.is_certain, "{name}");
            assert_eq!(mistake.intended_resource, intended.map(|(kind, name)| (kind, name.to_owned())));
        }
    }

    #[test]
    fn names_that_can_exist_are_no_certain_mistake() {
        for (kind, name) in [(Topic, "*"), (Topic, "a.B_c-1"), (Group, "*"), (Group, "my group, eu")] {
            assert_eq!(Mistake::of(&acl(kind, Literal, name)), None, "{name}");
        }
        assert!(!Mistake::of(&acl(Group, Literal, "app-*")).unwrap().is_certain);
    }

    #[test]
    fn principals_and_hosts_are_judged() {
        for (principal, host, is_certain) in [
            ("User:*", "10.0.0.0/8", None),
            ("User:CN=*.example.com,O=Shop", "::1", None),
            ("Group:admins", "*", None),
            ("User:app-*", "*", Some(false)),
            ("user:alice", "*", Some(false)),
            ("User: alice", "*", Some(false)),
            ("User:", "*", Some(true)),
            ("alice", "*", Some(true)),
            ("User:a", "10.0.*", Some(true)),
            ("User:a", "10.0.0.0/33", Some(true)),
            ("User:a", "10.0.0.0/255.0.0.0", Some(true)),
            ("User:a", "2001:db8::/64", None),
            ("User:a", "::ffff:10.0.0.1", Some(true)),
            ("User:app-*", "localhost", Some(true)),
        ] {
            let acl =
                Acl { principal: principal.to_owned(), host: host.to_owned(), ..acl(Topic, Literal, "t") };
            assert_eq!(Mistake::of(&acl).map(|mistake| mistake.is_certain), is_certain, "{acl}");
        }
    }
}
