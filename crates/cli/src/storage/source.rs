//! The folder or bucket that `ottla restore` and `ottla history` read, and the instants of its history as text.

use super::bucket::client;
use crate::arguments::position::{parse_time, time_text};
use crate::arguments::wal::WalFlags;
use crate::failure::Failure;
use ottla_broker::host::{RestorePoint, TimelineError};
use ottla_bucket::Client;
use ottla_store::{DiskMedium, HistoryReader, WalAccess};
use ottla_types::Millis;
use std::path::Path;
use std::sync::Arc;

#[derive(clap::Args)]
pub(super) struct Source {
    /// A data folder, or s3://BUCKET/PREFIX of a cluster or an archive.
    #[arg(value_name = "SOURCE")]
    pub(super) place: String,
    /// Address of the store [default: AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL, else Amazon S3]
    #[arg(long, value_name = "URL", env = "OTTLA_BUCKET_ENDPOINT")]
    bucket_endpoint: Option<String>,
    #[command(flatten)]
    wal: WalFlags,
}

impl Source {
    pub(super) fn is_folder(&self) -> bool {
        ottla_node::Config::check_path(Path::new(&self.place)).is_ok()
    }

    pub(super) fn client(&self) -> Result<Client, Failure> {
        let endpoint = self.bucket_endpoint.as_deref();
        self.wal.attach(&client(&self.place, endpoint)?, endpoint, WalAccess::Read)
    }

    /// The broker of a folder frees no space until the reader is dropped.
    pub(super) fn history(&self) -> Result<HistoryReader, Failure> {
        if !self.is_folder() {
            return Ok(HistoryReader::of_bucket(&self.client()?)?);
        }
        let folder = DiskMedium::open_for_backup(Path::new(&self.place)).map_err(|error| {
            Failure::from(error).remedy("SOURCE is the data folder of a broker, or s3://BUCKET/PREFIX.")
        })?;
        Ok(HistoryReader::of_folder(Arc::new(folder))?)
    }

    /// Why the history has no state at a time, and what to do.
    pub(super) fn explain(&self, error: TimelineError, time: Millis) -> Failure {
        let place = &self.place;
        let asked = time_text(time.0);
        match error {
            TimelineError::NoHistory => Failure::new(format!("{place} has no history")).remedy(
                "A broker keeps one from its start with ottla.history.ms; a cluster also needs `ottla cluster level 5`.",
            ),
            TimelineError::Outside(window) => Failure::new(format!(
                "{asked} is outside of the history of {place}, which reaches from {} to {}",
                time_text(window.start().0),
                time_text(window.end().0)
            ))
            .remedy("Choose a time in between; one without a zone is UTC."),
            TimelineError::Ambiguous(ref positions) => {
                let points = positions.iter().map(|at| point_text(RestorePoint { time, position: Some(*at) }));
                Failure::new(format!("{asked}: {error}"))
                    .remedy(format!("Choose one of these, oldest first: {}", Vec::from_iter(points).join(" ")))
            }
            TimelineError::WrongPosition => Failure::new(format!("{asked}: {error}"))
                .remedy(format!("Copy both from `ottla history {place}`, or give only the time.")),
            TimelineError::Log(error) => error.into(),
        }
    }
}

/// Parses `TIME` or `TIME/POSITION`.
pub(super) fn parse_point(text: &str) -> Result<RestorePoint, String> {
    let exact = text.rsplit_once('/').and_then(|(time, position)| Some((time, Some(position.parse().ok()?))));
    let (time, position) = exact.unwrap_or((text, None));
    Ok(RestorePoint { time: Millis(parse_time(time)?), position })
}

pub(super) fn point_text(point: RestorePoint) -> String {
    let position = point.position.map(|position| format!("/{position}"));
    time_text(point.time.0) + &position.unwrap_or_default()
}
