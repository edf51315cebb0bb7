//! Generates access to the throttle time of a response.

use crate::resolve::Message;

/// The methods `throttle_time` and `set_throttle_time` of the trait `Response`, if the response has that field in any
/// version. The trait has them for the others.
pub(crate) fn accessors(message: &Message) -> &'static str {
    let root = message.structs.iter().find(|item| item.name == message.name);
    let has_field = root.is_some_and(|root| root.members.iter().any(|one| one.name == "ThrottleTimeMs"));
    if has_field {
        "fn throttle_time(&self) -> i32 { self.throttle_time_ms } \
         fn set_throttle_time(&mut self, millis: i32) { self.throttle_time_ms = millis; }"
    } else {
        ""
    }
}
