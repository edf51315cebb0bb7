//! Delegation tokens (KIP-48): who they stand for, and until when (S-167, S-168). What proves a token is derived from
//! its id outside of the log.
//!
//! A token exists from the record that stores it to the record that removes it, which is made when its owner ends it,
//! when its user is deleted, or some time after it has expired.

use crate::config::Settings;
use crate::effect::{Effects, Ticket};
use crate::memory::{Growth, NoMemory, text_bytes};
use ottla_types::Millis;
use ottla_types::record::{DelegationToken, DelegationTokenRecord, DelegationTokensRemoved, LogRecord};
use std::collections::{BTreeMap, BTreeSet};

/// Creates a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateToken {
    /// A random id that no token has had.
    pub id: String,
    /// Who its logins are, as `Type:name`.
    pub owner: String,
    /// The principal that asks for it.
    pub requester: String,
    /// Who may renew it beside the owner.
    pub renewers: Vec<String>,
    /// How long it lasts at most; the longest time that the settings allow if it is not above 0, or longer than that.
    pub max_lifetime: Millis,
}

/// Moves the end of a token. Its owner and its renewers may do that, others may not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RenewToken {
    /// Its id.
    pub id: String,
    /// The principal that asks.
    pub caller: String,
    /// How long it lasts from now on; the setting if it is not above 0, or longer than that.
    pub period: Millis,
}

/// Ends a token sooner. Its owner and its renewers may do that, others may not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpireToken {
    /// Its id.
    pub id: String,
    /// The principal that asks.
    pub caller: String,
    /// How long it lasts from now on; it is removed at once if it is below 0.
    pub period: Millis,
}

/// Why a token stays as it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenRefusal {
    /// There is no such token.
    NotFound,
    /// It is over.
    Expired,
    /// The caller is neither its owner nor one of its renewers.
    NotOwner,
}

/// The token that was created.
pub type CreateTokenReply = Result<DelegationToken, NoMemory>;
/// When the token ends now.
pub type RenewTokenReply = Result<Millis, TokenRefusal>;
/// When the token ends now.
pub type ExpireTokenReply = Result<Millis, TokenRefusal>;

/// A command for delegation tokens, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DelegationTokenCommand {
    /// See [`CreateToken`].
    CreateToken(CreateToken, Ticket<CreateTokenReply>),
    /// See [`RenewToken`].
    RenewToken(RenewToken, Ticket<RenewTokenReply>),
    /// See [`ExpireToken`].
    ExpireToken(ExpireToken, Ticket<ExpireTokenReply>),
}

/// All delegation tokens, by id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DelegationTokens {
    by_id: BTreeMap<String, DelegationToken>,
    /// When tokens that are over are looked for; volatile.
    next_sweep: Option<Millis>,
    bytes: usize,
}

/// The memory of a token and of its copy with the credentials, in bytes.
fn token_bytes(token: &DelegationToken) -> usize {
    2 * (1024 + text_bytes([&token.owner, &token.requester].into_iter().chain(&token.renewers)))
}

impl DelegationTokens {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The tokens, by id.
    pub fn all(&self) -> impl Iterator<Item = &DelegationToken> {
        self.by_id.values()
    }

    /// Judges a command and replies to it. Tokens are judged by wall time.
    pub(crate) fn step(
        &mut self,
        wall: Millis,
        command: DelegationTokenCommand,
        settings: &Settings,
        out: &mut Effects,
    ) {
        match command {
            DelegationTokenCommand::CreateToken(command, ticket) => {
                let token = created(command, wall, settings);
                let admitted = out.room.take(Growth::New, token_bytes(&token));
                if admitted.is_ok() {
                    out.append(token.clone());
                }
                out.reply(ticket, admitted.map(|()| token));
            }
            DelegationTokenCommand::RenewToken(command, ticket) => {
                let reply = self.renew(&command, wall, settings, out);
                out.reply(ticket, reply);
            }
            DelegationTokenCommand::ExpireToken(command, ticket) => {
                let reply = self.expire(&command, wall, out);
                out.reply(ticket, reply);
            }
        }
    }

    fn renew(
        &self,
        command: &RenewToken,
        wall: Millis,
        settings: &Settings,
        out: &mut Effects,
    ) -> RenewTokenReply {
        let token = self.by_id.get(&command.id).ok_or(TokenRefusal::NotFound)?;
        if is_over(token, wall) {
            return Err(TokenRefusal::Expired);
        }
        check_caller(token, &command.caller)?;
        let period = bounded(command.period, settings.token_expiry_time);
        Ok(move_end(token, wall.after(period), out))
    }

    fn expire(&self, command: &ExpireToken, wall: Millis, out: &mut Effects) -> ExpireTokenReply {
        let token = self.by_id.get(&command.id).ok_or(TokenRefusal::NotFound)?;
        check_caller(token, &command.caller)?;
        if command.period.0 < 0 {
            out.append(DelegationTokensRemoved { ids: vec![command.id.clone()] });
            return Ok(wall);
        }
        if is_over(token, wall) {
            return Err(TokenRefusal::Expired);
        }
        Ok(move_end(token, wall.after(command.period), out))
    }

    /// Removes the tokens that these users own or have requested. The requester knows the password of a token too.
    pub(crate) fn remove_of_users(&self, users: &BTreeSet<&str>, out: &mut Effects) {
        if users.is_empty() {
            return;
        }
        let is_named =
            |principal: &str| principal.strip_prefix("User:").is_some_and(|name| users.contains(name));
        let tokens = self.by_id.values().filter(|token| is_named(&token.owner) || is_named(&token.requester));
        let ids: Vec<String> = tokens.map(|token| token.id.clone()).collect();
        if !ids.is_empty() {
            out.append(DelegationTokensRemoved { ids });
        }
    }

    /// Removes tokens that are over if it is time. `wall` is the wall time at `now`.
    pub(crate) fn tick(&mut self, now: Millis, wall: Millis, settings: &Settings, out: &mut Effects) {
        match self.next_sweep {
            Some(at) if at > now => return,
            Some(_) => {
                let over = self.by_id.values().filter(|token| is_over(token, wall));
                let ids: Vec<String> = over.map(|token| token.id.clone()).collect();
                if !ids.is_empty() {
                    out.append(DelegationTokensRemoved { ids });
                }
            }
            None => {}
        }
        self.next_sweep = Some(now.after(settings.token_expiry_check_interval));
    }

    /// When tokens that are over have to be looked for; at once after start, to begin the interval.
    pub(crate) fn deadline(&self) -> Option<Millis> {
        self.by_id.first_key_value()?;
        Some(self.next_sweep.unwrap_or_default())
    }

    /// Takes a record.
    pub fn apply(&mut self, record: &DelegationTokenRecord) {
        match record {
            DelegationTokenRecord::Stored(token) => {
                let old = self.by_id.insert(token.id.clone(), token.clone());
                self.bytes = self.bytes + token_bytes(token) - old.as_ref().map_or(0, token_bytes);
            }
            DelegationTokenRecord::Removed(removed) => {
                let tokens = removed.ids.iter().filter_map(|id| self.by_id.remove(id));
                self.bytes -= tokens.map(|token| token_bytes(&token)).sum::<usize>();
            }
        }
    }

    pub(crate) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        rows.extend(self.by_id.values().map(|token| LogRecord::from(token.clone())));
    }
}

fn created(command: CreateToken, wall: Millis, settings: &Settings) -> DelegationToken {
    let latest = wall.after(bounded(command.max_lifetime, settings.token_max_lifetime));
    DelegationToken {
        id: command.id,
        owner: command.owner,
        requester: command.requester,
        renewers: command.renewers,
        issued: wall,
        expires: wall.after(settings.token_expiry_time).min(latest),
        latest,
    }
}

/// The span that was asked for, `most` at most and by default.
fn bounded(asked: Millis, most: Millis) -> Millis {
    if asked.0 > 0 { asked.min(most) } else { most }
}

fn is_over(token: &DelegationToken, wall: Millis) -> bool {
    token.expires.min(token.latest) < wall
}

fn check_caller(token: &DelegationToken, caller: &str) -> Result<(), TokenRefusal> {
    let may = token.owner == caller || token.renewers.iter().any(|renewer| renewer == caller);
    if may { Ok(()) } else { Err(TokenRefusal::NotOwner) }
}

/// Moves the end of a token, and returns where it is now.
fn move_end(token: &DelegationToken, to: Millis, out: &mut Effects) -> Millis {
    let expires = to.min(token.latest);
    out.append(DelegationToken { expires, ..token.clone() });
    expires
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::effect::{Effect, Reply, TicketId};

    const HOUR: i64 = 3_600_000;
    const DAY: i64 = 24 * HOUR;

    /// Tokens, and the wall time.
    struct World {
        tokens: DelegationTokens,
        wall: Millis,
    }

    impl World {
        fn new() -> World {
            World { tokens: DelegationTokens::default(), wall: Millis(100 * DAY) }
        }

        fn send<R: Send + 'static>(
            &mut self,
            command: impl FnOnce(Ticket<R>) -> DelegationTokenCommand,
        ) -> R {
            let ticket = Ticket::new(TicketId(1));
            let mut out = Effects::default();
            self.tokens.step(self.wall, command(ticket), &Settings::default(), &mut out);
            let reply = self.carry_out(out).unwrap();
            ticket.open(reply).unwrap()
        }

        /// Applies the records, and returns the reply if there is one.
        fn carry_out(&mut self, mut out: Effects) -> Option<Reply> {
            let mut replied = None;
            for effect in out.drain() {
                match effect {
                    Effect::Append(LogRecord::DelegationTokens(record)) => self.tokens.apply(&record),
                    Effect::Reply(reply) => replied = Some(reply),
                    other => panic!("{other:?}"),
                }
            }
            replied
        }

        fn create(&mut self, id: &str, max_lifetime: i64) -> DelegationToken {
            let command = CreateToken {
                id: id.to_owned(),
                owner: "User:owner".to_owned(),
                requester: "User:requester".to_owned(),
                renewers: vec!["User:renewer".to_owned()],
                max_lifetime: Millis(max_lifetime),
            };
            self.send(|ticket| DelegationTokenCommand::CreateToken(command, ticket)).unwrap()
        }

        fn renew(&mut self, caller: &str, period: i64) -> RenewTokenReply {
            let id = "t".to_owned();
            let caller = caller.to_owned();
            let command = RenewToken { id, caller, period: Millis(period) };
            self.send(|ticket| DelegationTokenCommand::RenewToken(command, ticket))
        }

        fn expire(&mut self, caller: &str, period: i64) -> ExpireTokenReply {
            let id = "t".to_owned();
            let caller = caller.to_owned();
            let command = ExpireToken { id, caller, period: Millis(period) };
            self.send(|ticket| DelegationTokenCommand::ExpireToken(command, ticket))
        }
    }

    #[test]
    fn s_167_a_token_lasts_a_day_and_a_week_at_most() {
        let mut world = World::new();
        let lasts = |token: DelegationToken| {
            (token.expires.since(token.issued).0, token.latest.since(token.issued).0)
        };
        assert_eq!(lasts(world.create("a", -1)), (DAY, 7 * DAY));
        assert_eq!(lasts(world.create("b", 0)), (DAY, 7 * DAY));
        assert_eq!(lasts(world.create("c", 2 * HOUR)), (2 * HOUR, 2 * HOUR));
        assert_eq!(lasts(world.create("d", 30 * DAY)), (DAY, 7 * DAY));
    }

    #[test]
    fn s_168_owner_and_renewers_move_the_end() {
        let mut world = World::new();
        assert_eq!(world.renew("User:owner", 1), Err(TokenRefusal::NotFound));
        let token = world.create("t", -1);
        let wall = world.wall;
        assert_eq!(world.renew("User:requester", HOUR), Err(TokenRefusal::NotOwner));
        assert_eq!(world.renew("User:renewer", HOUR), Ok(wall.after(Millis(HOUR))));
        assert_eq!(world.renew("User:owner", -1), Ok(wall.after(Millis(DAY))));
        assert_eq!(world.renew("User:owner", 3 * DAY), Ok(wall.after(Millis(DAY))));
        assert_eq!(world.expire("User:owner", 30 * DAY), Ok(token.latest));
        assert_eq!(world.expire("User:requester", -1), Err(TokenRefusal::NotOwner));
        assert_eq!(world.expire("User:renewer", 0), Ok(wall));
        world.wall = wall.after(Millis(1));
        assert_eq!(world.renew("User:stranger", HOUR), Err(TokenRefusal::Expired));
        assert_eq!(world.expire("User:owner", HOUR), Err(TokenRefusal::Expired));
        assert_eq!(world.expire("User:owner", -1), Ok(world.wall));
        assert_eq!(world.tokens.all().count(), 0);
    }

    #[test]
    fn s_165_tokens_that_are_over_are_removed() {
        let mut world = World::new();
        assert_eq!(world.tokens.deadline(), None);
        world.create("short", HOUR);
        world.create("long", -1);
        assert_eq!(world.tokens.deadline(), Some(Millis(0)));
        let mut tick = |now: i64| {
            let mut out = Effects::default();
            let wall = world.wall.after(Millis(now));
            world.tokens.tick(Millis(now), wall, &Settings::default(), &mut out);
            world.carry_out(out);
            (world.tokens.all().count(), world.tokens.deadline())
        };
        assert_eq!(tick(0), (2, Some(Millis(HOUR))));
        assert_eq!(tick(HOUR), (2, Some(Millis(2 * HOUR))));
        assert_eq!(tick(2 * HOUR - 1), (2, Some(Millis(2 * HOUR))));
        assert_eq!(tick(2 * HOUR), (1, Some(Millis(3 * HOUR))));
    }
}
