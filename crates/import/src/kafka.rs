//! `ottla import kafka`: a client of the source cluster, and the only writer of a log that no broker serves yet.
//!
//! Each part compares the copy with the source and writes the difference. So a run that was killed needs no cleanup,
//! and running again is the same as catching up.

mod access;
mod behaviour;
mod compare;
mod configs;
mod differences;
mod fetcher;
mod finish;
pub(crate) mod group_listing;
mod groups;
mod legacy;
mod meter;
mod preview;
mod records;
mod refinish;
mod report;
mod schemas;
mod source;
mod topics;
mod transactions;
mod verify;

pub use report::{Contents, Report, TopicRow};
pub use schemas::{RegistryApi, RegistryFailure, RegistryRequest, SchemaOrigin};
pub use verify::Verification;

use crate::failure::ImportFailure;
use crate::output::Output;
use crate::target::Target;
use fetcher::Fetcher;
use meter::Meter;
use ottla_client::Client;
use ottla_node::Config;
use ottla_types::record::{ImportStage, ImportUpdated};
use ottla_types::{Millis, TopicId, TopicPartition};
use source::Source;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The pause of `--follow` when the copy has caught up.
const FOLLOW_PAUSE: Duration = Duration::from_secs(1);
/// How often `--follow` copies everything other than records.
const METADATA_INTERVAL: Duration = Duration::from_secs(30);

/// What one run does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// Reads the source, and reports what would happen. The configuration must name no storage but memory.
    DryRun,
    /// Copies what the source has, and verifies the copy.
    CatchUp,
    /// Keeps copying until it is stopped.
    Follow,
    /// Catches up, proves that the source is at rest, and lets brokers serve the copy.
    Finish {
        /// Accepts active groups, open transactions, essential parts that the source does not reveal, and differences
        /// between the source and a finished copy.
        force: bool,
    },
}

/// The options of one run.
pub struct ImportOptions {
    /// What it does.
    pub mode: Mode,
    /// Where the copy is, and the settings with which it is written.
    pub config: Config,
    /// The pattern of the topics; none for that of the last run, or else for all.
    pub topics: Option<String>,
    /// The topics that are removed from the copy first.
    pub recopy: Vec<String>,
    /// The most bytes of records a second.
    pub rate: Option<u64>,
    /// How much is compared at the end.
    pub verify: Verification,
    /// Where the source keeps its schemas.
    pub schemas: SchemaOrigin,
}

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
    output: Output,
}

/// Copies the cluster of a client. `stop` ends [`Mode::Follow`], and is not polled otherwise.
///
/// # Errors
/// The source or the copy fails, or they do not fit together. A later run continues the copy.
pub async fn import_kafka(
    client: Client,
    options: ImportOptions,
    output: Output,
    stop: impl Future<Output = ()>,
) -> Result<Report, ImportFailure> {
    let mode = options.mode;
    let depth = options.verify;
    let in_memory = options.config.clone().in_memory();
    let mut importer = Importer::start(client, options, output).await?;
    match mode {
        Mode::Finish { force } if importer.is_finished() => {
            importer.finish_again(&in_memory, depth, force).await?
        }
        Mode::DryRun => importer.preview().await?,
        Mode::Follow => tokio::select! {
            biased;
            () = stop => {}
            failure = importer.follow() => return Err(failure),
        },
        Mode::CatchUp => {
            importer.copy_metadata().await?;
            importer.catch_up().await?;
            importer.note_expired_records().await?;
            importer.verify(depth).await?;
        }
        Mode::Finish { force } => {
            // The groups are read once, after the records.
            importer.copy_definitions().await?;
            importer.catch_up().await?;
            importer.note_expired_records().await?;
            importer.finish(depth, force).await?;
        }
    }
    importer.into_report().await
}

impl Importer {
    async fn start(
        client: Client,
        options: ImportOptions,
        output: Output,
    ) -> Result<Importer, ImportFailure> {
        let ImportOptions { mode, config, topics, recopy, rate, schemas, .. } = options;
        let mut source = Source::new(client, topics.as_deref()).await?;
        let mut target = Target::open(&config)?;
        let mut state = target.begin(&source.cluster_id, topics.clone(), config.is_cluster()).await?;
        if state.stage != ImportStage::Copying && (!matches!(mode, Mode::Finish { .. }) || !recopy.is_empty())
        {
            return Err(ImportFailure::new(format!(
                "the import into {} is already finished",
                target.place()
            ))
            .remedy(
                "Repeat --finish to compare the copy with the source. For another import, specify a new \
                 directory or prefix.",
            ));
        }
        if !recopy.is_empty() {
            topics::remove(&target, &recopy, &mut state).await?;
            // A job that rewrites the old batches must end before the topic gets new ones.
            drop(target);
            target = Target::open(&config)?;
        }
        if topics.is_none() {
            source.choose_topics(state.topics.as_deref())?;
        }
        Ok(Importer {
            fetcher: Fetcher::new(&source.client, rate),
            started: target.wall().await?,
            source,
            schemas,
            target,
            state,
            created: BTreeMap::new(),
            checked_epochs: BTreeMap::new(),
            meter: Meter::new(output),
            report: Report::default(),
            output,
        })
    }

    /// Whether nothing more can be copied.
    fn is_finished(&self) -> bool {
        self.state.stage != ImportStage::Copying
    }

    /// Copies everything other than records and transactional ids.
    async fn copy_metadata(&mut self) -> Result<(), ImportFailure> {
        self.copy_definitions().await?;
        let now = self.target.wall().await?;
        self.copy_groups(groups::OffsetRead::Changes, now).await.map(drop)
    }

    /// Copies topics without their records, configurations, rights and schemas.
    async fn copy_definitions(&mut self) -> Result<(), ImportFailure> {
        self.copy_catalog().await?;
        self.copy_schemas().await
    }

    /// Copies topics without their records, configurations and rights.
    async fn copy_catalog(&mut self) -> Result<(), ImportFailure> {
        self.report.left_out.clear();
        self.report.missing.clear();
        self.source.check_cluster().await?;
        self.copy_cluster_configs().await?;
        self.copy_topics().await?;
        self.note_hidden_topics().await?;
        self.copy_topic_configs().await?;
        self.copy_access().await
    }

    /// Returns only a failure that waiting does not mend.
    async fn follow(&mut self) -> ImportFailure {
        let mut metadata_due = Instant::now();
        let mut is_announced = false;
        loop {
            match self.follow_once(&mut metadata_due).await {
                Ok(()) if is_announced => {}
                Ok(()) => {
                    (self.output.say)("the copy has caught up; following the source until Ctrl-C");
                    is_announced = true;
                }
                Err(failure) if failure.is_outage() => {
                    (self.output.say)(&format!("{}; trying again", failure.what()));
                    is_announced = false;
                }
                Err(failure) => return failure,
            }
            tokio::time::sleep(FOLLOW_PAUSE).await;
        }
    }

    async fn follow_once(&mut self, metadata_due: &mut Instant) -> Result<(), ImportFailure> {
        if *metadata_due <= Instant::now() {
            self.copy_metadata().await?;
            *metadata_due = Instant::now() + METADATA_INTERVAL;
        }
        self.catch_up().await
    }
}
