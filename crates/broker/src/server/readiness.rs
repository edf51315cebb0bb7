//! Whether a client's request could be read and answered.

use crate::context::Context;
use crate::net::RequestCharge;
use crate::security::listeners::ServedListener;

/// What a small request pays before it is read, and what its response takes, in bytes.
const PROBE_BYTES: usize = 18 << 10;
/// The size of an ApiVersions request with the name of a client, which is each client's first, in bytes.
const FIRST_REQUEST_BYTES: usize = 64;

/// Takes the memory of a request and of its response as a connection does, and releases it. It waits for as long as a
/// request would.
///
/// # Errors
/// The limits admit no request, or a listener cannot judge logins yet.
pub async fn probe_request_path(ctx: &Context) -> Result<(), String> {
    ctx.listeners.iter().try_for_each(ServedListener::check_ready)?;
    let largest = ctx.limits.max_request_bytes;
    if largest < FIRST_REQUEST_BYTES {
        return Err(format!(
            "socket.request.max.bytes is {largest}, which is too small for any client's first request"
        ));
    }
    let mut request = RequestCharge::default();
    ctx.request_budget.admit(&mut request, PROBE_BYTES).await;
    drop(ctx.response_budget.charge(PROBE_BYTES as u64).await);
    Ok(())
}
