//! Faults that a test injects into chosen requests. Only the program that embeds a broker can add one.

use ottla_sync::Mutex;
use ottla_wire::{ApiKey, ErrorCode};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FaultAction {
    /// The broker refuses the request as if the client had no rights, but with this error code.
    Error(ErrorCode),
    /// The broker executes the request, and sends the response this much later.
    DelayResponse(Duration),
    /// The broker closes the connection without executing the request.
    DropRequest,
    /// The broker executes the request, and closes the connection instead of sending the response.
    DropResponse,
}

/// An action, and the requests that it applies to.
#[derive(Clone, Debug)]
#[must_use]
pub struct Fault {
    api: ApiKey,
    action: FaultAction,
    client_id: Option<String>,
    skip: usize,
    times: usize,
}

impl Fault {
    /// Applies to the next request of this API.
    pub fn new(api: ApiKey, action: FaultAction) -> Fault {
        Fault { api, action, client_id: None, skip: 0, times: 1 }
    }

    /// Applies only to requests with this `client.id`.
    pub fn client_id(self, client_id: impl Into<String>) -> Fault {
        Fault { client_id: Some(client_id.into()), ..self }
    }

    /// Lets this number of requests pass first.
    pub fn skip(self, requests: usize) -> Fault {
        Fault { skip: requests, ..self }
    }

    /// Applies to this number of requests.
    pub fn times(self, requests: usize) -> Fault {
        Fault { times: requests, ..self }
    }
}

/// The pending faults of a broker. Clones share them. A request counts only for the oldest fault that matches it.
#[derive(Clone, Debug, Default)]
pub struct Faults {
    list: Arc<Mutex<Vec<Fault>>>,
    /// The length of the list, so that requests take no lock while it is empty.
    pending: Arc<AtomicUsize>,
}

impl Faults {
    /// Adds a fault after the pending ones.
    pub fn add(&self, fault: Fault) {
        self.change(|list| list.push(fault));
    }

    /// Removes the pending faults.
    pub fn clear(&self) {
        self.change(Vec::clear);
    }

    /// The number of faults that still wait for a request. Assert that it is 0 to prove that a test met its faults.
    pub fn pending(&self) -> usize {
        self.pending.load(Relaxed)
    }

    pub(crate) fn take(&self, api: ApiKey, client_id: &str) -> Option<FaultAction> {
        if self.pending() == 0 {
            return None;
        }
        self.change(|list| {
            let fault = list.iter_mut().find(|fault| {
                fault.api == api && fault.client_id.as_ref().is_none_or(|id| id == client_id)
            })?;
            if fault.skip > 0 {
                fault.skip -= 1;
                return None;
            }
            fault.times -= 1;
            Some(fault.action)
        })
    }

    fn change<T>(&self, change: impl FnOnce(&mut Vec<Fault>) -> T) -> T {
        let mut list = self.list.lock();
        let result = change(&mut list);
        list.retain(|fault| fault.times > 0);
        self.pending.store(list.len(), Relaxed);
        result
    }
}
