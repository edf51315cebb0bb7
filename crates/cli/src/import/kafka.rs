//! `ottla import kafka`: a client of the source cluster, and the only writer of a log that no broker serves yet.
//!
//! Each part compares the copy with the source and writes the difference. So a run that was killed needs no cleanup,
//! and running again is the same as catching up.

mod access;
mod compare;
mod configs;
mod fetcher;
mod finish;
mod flags;
mod groups;
mod meter;
mod records;
mod report;
mod schemas;
mod source;
mod target;
mod topics;
mod transactions;
mod verify;

pub(super) use flags::ImportKafka;

use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::terminal::say;
use crate::signals::stop_signal;
use fetcher::Fetcher;
use meter::Meter;
use ottla_types::record::{ImportStage, ImportUpdated};
use ottla_types::{Millis, TopicId, TopicPartition};
use report::Report;
use schemas::SchemaOrigin;
use source::Source;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use target::Target;

/// The pause of `--follow` when the copy has caught up.
const FOLLOW_PAUSE: Duration = Duration::from_secs(1);
/// How often `--follow` copies everything other than records.
const METADATA_INTERVAL: Duration = Duration::from_secs(30);

/// One run of the command.
struct Importer {
    source: Source,
    schemas: SchemaOrigin,
    fetcher: Fetcher,
    target: Target,
    /// As in the log.
    state: ImportUpdated,
    started: Millis,
    /// The topics that this run has created, and when.
    created: BTreeMap<TopicId, Millis>,
    /// The source's leader epoch in which the copy of each partition is known to be a prefix of the source's.
    checked_epochs: BTreeMap<TopicPartition, i32>,
    meter: Meter,
    report: Report,
}

impl ImportKafka {
    pub(super) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let mut importer = self.start().await?;
        if self.dry_run {
            importer.preview().await?;
        } else if importer.state.stage != ImportStage::Copying {
            importer.close().await?;
        } else if self.follow {
            tokio::select! {
                biased;
                () = stop_signal() => {}
                failure = importer.follow() => return Err(failure),
            }
        } else {
            importer.copy_metadata().await?;
            importer.catch_up().await?;
            match self.finish {
                true => importer.finish(self.verify, self.force).await?,
                false => importer.verify(self.verify).await?,
            }
        }
        importer.print_report(&self, out).await
    }

    async fn start(&self) -> Result<Importer, Failure> {
        let config = self.config()?;
        let access = self.access()?;
        let schemas = self.schemas.origin(&access).await?;
        let mut source = Source::connect(&access, self.topics.as_deref()).await?;
        let mut target = Target::open(&config)?;
        let mut state = target.begin(&source.cluster_id, self.topics.clone(), config.is_cluster()).await?;
        if state.stage != ImportStage::Copying && (!self.finish || !self.recopy.is_empty()) {
            return Err(Failure::new(format!("the import into {} has been finished", target.place()))
                .remedy(
                    "Repeat --finish if it was interrupted. For another import, name a new folder or prefix.",
                ));
        }
        if !self.recopy.is_empty() {
            topics::remove(&target, &self.recopy, &mut state).await?;
            // A job that rewrites the old batches must end before the topic gets new ones.
            drop(target);
            target = Target::open(&config)?;
        }
        if self.topics.is_none() {
            source.choose_topics(state.topics.as_deref())?;
        }
        Ok(Importer {
            fetcher: Fetcher::new(&source.client, self.rate),
            started: target.wall().await?,
            source,
            schemas,
            target,
            state,
            created: BTreeMap::new(),
            checked_epochs: BTreeMap::new(),
            meter: Meter::default(),
            report: Report::default(),
        })
    }
}

impl Importer {
    /// Copies everything other than records and transactional ids.
    async fn copy_metadata(&mut self) -> Result<(), Failure> {
        self.report.left_out.clear();
        self.source.check_cluster().await?;
        self.copy_cluster_configs().await?;
        self.copy_topics().await?;
        self.copy_topic_configs().await?;
        self.copy_access().await?;
        self.copy_schemas().await?;
        self.copy_groups(groups::OffsetRead::Changes).await.map(drop)
    }

    /// The target of a dry run is in memory, so it judges everything as a real one would.
    async fn preview(&mut self) -> Result<(), Failure> {
        self.copy_metadata().await?;
        let partitions = self.copy_topics().await?;
        let sizes = self.source.sizes(&partitions).await;
        self.report.preview(&partitions, sizes.as_deref());
        Ok(())
    }

    /// Returns only a failure that waiting does not mend.
    async fn follow(&mut self) -> Failure {
        let mut metadata_due = Instant::now();
        let mut is_announced = false;
        loop {
            match self.follow_once(&mut metadata_due).await {
                Ok(()) if is_announced => {}
                Ok(()) => {
                    say("the copy has caught up, and follows the source until Ctrl-C");
                    is_announced = true;
                }
                Err(failure) if failure.is_outage() => {
                    say(format!("{}; trying again", failure.what()));
                    is_announced = false;
                }
                Err(failure) => return failure,
            }
            tokio::time::sleep(FOLLOW_PAUSE).await;
        }
    }

    async fn follow_once(&mut self, metadata_due: &mut Instant) -> Result<(), Failure> {
        if *metadata_due <= Instant::now() {
            self.copy_metadata().await?;
            *metadata_due = Instant::now() + METADATA_INTERVAL;
        }
        self.catch_up().await
    }
}
