//! The records that a request selects: those that were ticked, or all matches of a search.

use crate::error::HttpError;
use crate::format::number;
use crate::request::PageRequest;
use crate::search::{RecordFilter, Search, Step, requested_ranges};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Limits a selection, because the confirmation form carries every record's partition and offset.
const MAX_RECORDS: usize = 10_000;
const MAX_SEARCH_TIME: Duration = Duration::from_secs(60);

/// Partitions and offsets.
pub(super) type Places = BTreeSet<(i32, i64)>;

pub(super) async fn selected(request: &PageRequest) -> Result<Places, HttpError> {
    let places = match request.query_param("all") {
        Some(_) => all_matches(request).await?,
        None => request.query_params("record").map(parse).collect::<Result<_, _>>()?,
    };
    if places.is_empty() {
        return Err(HttpError::bad_request("no message is selected: go back and select at least one"));
    }
    if places.len() > MAX_RECORDS { Err(too_many()) } else { Ok(places) }
}

fn parse(text: &str) -> Result<(i32, i64), HttpError> {
    let place =
        text.split_once('-').and_then(|(partition, offset)| partition.parse().ok().zip(offset.parse().ok()));
    place.ok_or_else(|| {
        HttpError::bad_request(format!("the record {text:?} is not in the form PARTITION-OFFSET"))
    })
}

async fn all_matches(request: &PageRequest) -> Result<Places, HttpError> {
    let filter = RecordFilter::of(request)?;
    let ranges = requested_ranges(request, &filter).await?;
    let mut search = Search::new(request, request.text("topic"), filter, ranges, usize::MAX);
    let deadline = Instant::now() + MAX_SEARCH_TIME;
    let mut places = Places::new();
    while places.len() <= MAX_RECORDS && Instant::now() < deadline {
        match search.step().await? {
            Step::Match(row) if row.fault.is_some() => {
                let why = format!(
                    "offset {} of partition {} cannot be searched; exclude it",
                    row.offset, row.partition
                );
                return Err(HttpError::bad_request(why));
            }
            Step::Match(row) => {
                places.extend(row.can_be_republished().then_some((row.partition, row.offset)))
            }
            Step::Progress => {}
            Step::End => {
                return search.decoder.failure().map_or(Ok(places), |why| Err(HttpError::bad_request(why)));
            }
        }
    }
    Err(too_many())
}

fn too_many() -> HttpError {
    HttpError::bad_request(format!(
        "the console republishes at most {} messages at once, and searches for at most a minute; narrow the search, \
         or use `ottla redrive`",
        number(MAX_RECORDS)
    ))
}
