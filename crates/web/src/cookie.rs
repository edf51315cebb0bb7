//! The cookie that carries the id of a session.

use axum::http::{HeaderMap, header};

/// Browsers accept a cookie with this prefix only over TLS, and only from the host itself.
const SECURE_PREFIX: &str = "__Host-";
/// The same for a cookie with a path, which that prefix does not allow.
const SECURE_PREFIX_WITH_PATH: &str = "__Secure-";

/// Browsers send a cookie to all ports of a host, so the name has the port: one machine may run several brokers.
fn name(headers: &HeaderMap) -> String {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    match host.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok()) {
        Some(port) => format!("ottla-session-{port}"),
        None => "ottla-session".to_owned(),
    }
}

/// The session ids of a request. A browser may have one cookie for TLS and one without it.
pub(crate) fn session_ids(headers: &HeaderMap) -> Vec<u128> {
    let own = name(headers);
    let lines = headers.get_all(header::COOKIE).iter();
    // The cookies of other programs on the host need not be ASCII.
    let cookies = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let pairs = cookies.filter_map(|cookie| str::from_utf8(cookie).ok()?.trim().split_once('='));
    let values = pairs.filter(|(name, _)| {
        name.strip_suffix(&own)
            .is_some_and(|prefix| ["", SECURE_PREFIX, SECURE_PREFIX_WITH_PATH].contains(&prefix))
    });
    values.filter_map(|(_, value)| u128::from_str_radix(value, 16).ok()).collect()
}

/// The value of `Set-Cookie` for the response to a request. Without an id it deletes the cookie. With a path prefix,
/// the other programs behind the same proxy do not receive it.
pub(crate) fn set_cookie(
    headers: &HeaderMap,
    id: Option<u128>,
    is_secure: bool,
    path_prefix: &str,
) -> String {
    let value = id.map_or_else(|| "; Max-Age=0".to_owned(), |id| format!("{id:032x}"));
    let (path, secure_prefix) =
        if path_prefix.is_empty() { ("/", SECURE_PREFIX) } else { (path_prefix, SECURE_PREFIX_WITH_PATH) };
    // Lax lets a link in an alert open a page. No GET changes anything.
    let cookie = format!("{}={value}; Path={path}; HttpOnly; SameSite=Lax", name(headers));
    if is_secure { format!("{secure_prefix}{cookie}; Secure") } else { cookie }
}
