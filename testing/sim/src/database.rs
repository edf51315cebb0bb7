//! The application's database, which the broker's outbox connects to.

mod connection;
pub(crate) mod model;

use crate::lock::hold;
use model::Model;
use ottla_broker::Context;
use ottla_broker::outbox_database::Database;
use ottla_outbox::status::Status;
use std::sync::{Arc, Mutex, Weak};

/// The database of a run, and the broker that relays it.
#[derive(Debug)]
pub(crate) struct Outbox {
    pub(crate) model: Arc<Mutex<Model>>,
    pub(crate) leader: Mutex<Weak<Context>>,
}

impl Outbox {
    pub(crate) fn new(seed: u64) -> Outbox {
        Outbox { model: Arc::new(Mutex::new(Model::new(seed))), leader: Mutex::default() }
    }

    pub(crate) fn database(&self) -> Arc<dyn Database> {
        Arc::new(connection::Server(Arc::clone(&self.model)))
    }

    pub(crate) fn note_broker(&self, context: &Arc<Context>) {
        if !context.is_replica() {
            *hold(&self.leader) = Arc::downgrade(context);
        }
    }

    pub(crate) fn status(&self) -> Status {
        hold(&self.leader).upgrade().and_then(|leader| leader.own_outboxes().pop()).unwrap_or_default()
    }

    pub(crate) fn next_row(&self) -> u64 {
        let mut model = hold(&self.model);
        model.next_row += 1;
        model.next_row
    }
}
