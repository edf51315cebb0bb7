//! The messages of OAUTHBEARER (RFC 7628, KIP-255, S-148 to S-150).

use thiserror::Error;

const SEPARATOR: char = '\u{1}';

/// The message with which a client acknowledges that its token is refused (S-150).
pub const ACKNOWLEDGEMENT: &[u8] = b"\x01";

/// Why the message of a client is refused.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum MessageError {
    /// The message is not a header, a token and extensions.
    #[error("the client's OAUTHBEARER message is invalid: {0}")]
    Malformed(&'static str),
    /// The token is not a bearer token.
    #[error("Authentication failed: the authorization scheme is not Bearer")]
    Scheme,
}

/// The first message of a client.
#[derive(Clone, PartialEq, Eq)]
pub struct ClientMessage {
    /// Who the client wants to act as; the user of the token if empty.
    pub authorization_id: String,
    /// The token.
    pub token: String,
}

impl std::fmt::Debug for ClientMessage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ClientMessage")
            .field("authorization_id", &self.authorization_id)
            .finish_non_exhaustive()
    }
}

impl ClientMessage {
    /// Reads the message: `n,[a=authzid],` 0x01 `auth=Bearer token` 0x01, extensions each with 0x01 behind it, 0x01.
    /// Extensions are read and not looked at.
    ///
    /// # Errors
    /// The message is not legal, or the token is not a bearer token.
    pub fn parse(message: &[u8]) -> Result<ClientMessage, MessageError> {
        let malformed = MessageError::Malformed;
        let text = std::str::from_utf8(message).map_err(|_| malformed("it is not UTF-8"))?;
        let (header, rest) = text.split_once(SEPARATOR).ok_or(malformed("it has no separator"))?;
        let identity = header.strip_prefix("n,").and_then(|rest| rest.strip_suffix(','));
        let identity = identity.ok_or(malformed("its header is not n,,"))?;
        let authorization_id = match identity.strip_prefix("a=") {
            Some(name) if name.is_empty() || name.contains([',', '\0']) => {
                return Err(malformed("its authorization id is not a SASL name"));
            }
            Some(name) => unescape(name).ok_or(malformed("its authorization id has an invalid escape"))?,
            None if identity.is_empty() => String::new(),
            None => return Err(malformed("its header is not n,,")),
        };
        let pairs = rest.strip_suffix(SEPARATOR).ok_or(malformed("it does not end with a separator"))?;
        let pairs = pairs.strip_suffix(SEPARATOR).ok_or(malformed("it does not end with two separators"))?;
        let mut token = None;
        for pair in pairs.split(SEPARATOR) {
            let (name, value) = pair.split_once('=').ok_or(malformed("a part is not key=value"))?;
            if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphabetic()) {
                return Err(malformed("an extension name contains characters other than letters"));
            }
            if value.chars().any(|one| !is_legal(one)) {
                return Err(malformed("a value has a control character"));
            }
            if name != "auth" {
                continue;
            }
            let (scheme, bearer) =
                value.split_once(' ').ok_or(malformed("auth is not a scheme and a token"))?;
            if !scheme.eq_ignore_ascii_case("bearer") {
                return Err(MessageError::Scheme);
            }
            if token.replace(bearer.trim_matches(' ').to_owned()).is_some() {
                return Err(malformed("it has auth twice"));
            }
        }
        let token = token.filter(|token| !token.is_empty()).ok_or(malformed("it has no auth"))?;
        Ok(ClientMessage { authorization_id, token })
    }
}

/// The first message of a client with this token.
pub fn initial_response(token: &str) -> Vec<u8> {
    format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}{SEPARATOR}").into_bytes()
}

/// What a client receives for a token that is refused (S-150).
pub fn refusal() -> &'static str {
    r#"{"status":"invalid_token"}"#
}

/// A name of SASL: `=2C` stands for a comma and `=3D` for an equals sign.
fn unescape(name: &str) -> Option<String> {
    let mut out = String::with_capacity(name.len());
    let mut rest = name;
    while let Some((before, after)) = rest.split_once('=') {
        out.push_str(before);
        out.push(match after.get(..2)? {
            "2C" => ',',
            "3D" => '=',
            _ => return None,
        });
        rest = &after[2..];
    }
    out.push_str(rest);
    Some(out)
}

fn is_legal(one: char) -> bool {
    matches!(one, '\t' | '\r' | '\n' | ' '..='~')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<(String, String), MessageError> {
        let message = ClientMessage::parse(text.replace('|', "\u{1}").as_bytes())?;
        Ok((message.authorization_id, message.token))
    }

    #[test]
    fn s_148_a_header_a_token_and_extensions() {
        let read = |id: &str, token: &str| Ok((id.to_owned(), token.to_owned()));
        assert_eq!(parse("n,,|auth=Bearer a.b.c||"), read("", "a.b.c"));
        assert_eq!(parse("n,a=al=2Cice=3D,|auth=bEARER  a.b.c||"), read("al,ice=", "a.b.c"));
        assert_eq!(
            parse("n,,|traceId=12 3|auth=Bearer a.b.c|x=|"),
            Err(MessageError::Malformed("it does not end with two separators"))
        );
        assert_eq!(parse("n,,|traceId=12 3|auth=Bearer a.b.c|x=||"), read("", "a.b.c"));
        for wrong in [
            "",
            "n,,",
            "n,,|auth=Bearer a|",
            "n,,||",
            "n,,|x=y||",
            "y,,|auth=Bearer a||",
            "p=x,,|auth=Bearer a||",
            "n,a=x=20,|auth=Bearer a||",
            "n,a=,|auth=Bearer a||",
            "n,a=x,y,|auth=Bearer a||",
            "n,x,|auth=Bearer a||",
            "n,,|auth=Bearer a|1=2||",
            "n,,|auth=Bearer a|x||",
            "n,,|auth=Bearer a|auth=Bearer b||",
            "n,,|auth=Bearer a|x=\u{7f}||",
            "n,,|auth=Bearer||",
            "n,,|auth=Bearer  ||",
        ] {
            assert!(matches!(parse(wrong), Err(MessageError::Malformed(_))), "{wrong}");
        }
    }

    #[test]
    fn s_149_another_scheme_is_refused() {
        assert_eq!(parse("n,,|auth=Basic a||"), Err(MessageError::Scheme));
    }

    #[test]
    fn what_a_client_sends_is_accepted_and_not_shown() {
        let message = ClientMessage::parse(&initial_response("a.b.c")).unwrap();
        assert_eq!(message.token, "a.b.c");
        assert!(!format!("{message:?}").contains("a.b.c"));
    }
}
