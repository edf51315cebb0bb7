//! Producing: one thread, any number of connections, as fast as answers allow.

use super::histogram::Histogram;
use super::link::Link;
use super::procstat::Mark;
use super::settings::Settings;
use super::setup;
use super::template::{BatchShape, Template};
use crate::connection::Connection;
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use std::time::{Duration, Instant};

/// How long answers are waited for after the window.
const PATIENCE: Duration = Duration::from_secs(20);
/// The longest wait for the sockets before the clock is read again.
const POLL_LIMIT: Timespec = Timespec { tv_sec: 0, tv_nsec: 20_000_000 };

/// The time that counts.
struct Window {
    begin: Instant,
    end: Instant,
}

/// The answers that arrived within the window.
struct Tally {
    times: Histogram,
    answered: u64,
}

impl Tally {
    fn add(&mut self, sent: Instant, window: &Window) {
        let now = Instant::now();
        if now >= window.begin && now < window.end {
            self.answered += 1;
            self.times.record(now - sent);
        }
    }
}

/// Runs the cell and prints its figures.
pub(crate) fn run(settings: &Settings) -> Result<(), String> {
    let record = settings.number("record", 1024)?;
    let shape = BatchShape::fill(record, settings.number("batch", 16 << 10)?);
    let mut links = open(settings, &shape)?;
    let in_flight = settings.number("inflight", 5)?;
    let begin = Instant::now() + settings.millis("warm", 300)?;
    let window = Window { begin, end: begin + settings.millis("millis", 1000)? };
    let (batches, records) = setup::size_of(settings, &shape)?;
    // A fast broker must not fill the disk: it is measured over a number of bytes instead of a time.
    let most = settings.number("bytes", u64::MAX)? / batches as u64;
    let mark_at = settings.number("pid", 0)?;
    let (tally, mark, seconds) = drive(&mut links, in_flight, window, most, mark_at)?;
    let requests = tally.answered;
    println!(
        "seconds={seconds:.6} requests={requests} records={} bytes={} {} {mark}",
        requests * records as u64,
        requests * batches as u64,
        tally.times.figures(),
    );
    Ok(())
}

/// Connects, each link with a producer id of its own and the partitions that only it writes to.
fn open(settings: &Settings, shape: &BatchShape) -> Result<Vec<Link>, String> {
    let broker = settings.text("broker")?;
    let topic = settings.text_or("topic", "load");
    let count: usize = settings.number("connections", 1)?;
    let each: usize = settings.number("each", 1)?;
    let targets: Vec<i32> = (0..settings.number("partitions", 1)?).collect();
    let mut links = Vec::new();
    for number in 0..count.max(1) {
        let mut mine: Vec<i32> = targets.iter().copied().skip(number).step_by(count.max(1)).collect();
        if mine.is_empty() {
            mine = targets.get(number % targets.len().max(1)).copied().into_iter().collect();
        }
        if mine.len() < each.max(1) {
            return Err(format!("{} partitions for a producer that sends to {each} at a time", mine.len()));
        }
        let mut connection = Connection::open(broker)?;
        let mut template = Template::new(topic, each.max(1), shape);
        let (id, epoch) = setup::producer(&mut connection)?;
        template.set_producer(id, epoch);
        let link = Link::new(connection.into_stream(), template, &mine, shape.records);
        links.push(link.map_err(|e| format!("{broker}: {e}"))?);
    }
    Ok(links)
}

/// Sends and receives until the window is over and every request is answered.
fn drive(
    links: &mut [Link],
    in_flight: usize,
    mut window: Window,
    most: u64,
    process: u32,
) -> Result<(Tally, String, f64), String> {
    let mut tally = Tally { times: Histogram::new(), answered: 0 };
    let mut mark = None;
    let mut figures = None;
    loop {
        let now = Instant::now();
        if mark.is_none() && now >= window.begin {
            mark = Some(Mark::now(process));
        }
        if tally.answered >= most && now < window.end {
            window.end = now;
        }
        if figures.is_none() && now >= window.end {
            figures = mark.as_ref().map(Mark::figures);
        }
        for link in links.iter_mut() {
            link.fill(if now < window.end { in_flight } else { 0 })?;
        }
        if now >= window.end && links.iter().all(|link| link.in_flight() == 0) {
            break;
        }
        if now >= window.end + PATIENCE {
            return Err("requests stay unanswered".to_owned());
        }
        receive(links, |sent| tally.add(sent, &window))?;
    }
    let seconds = (window.end - window.begin).as_secs_f64();
    Ok((tally, figures.unwrap_or_default(), seconds))
}

/// Waits for the sockets, and reads the answers that have arrived.
fn receive(links: &mut [Link], mut answered: impl FnMut(Instant)) -> Result<(), String> {
    let ready: Vec<bool> = {
        let interest = |link: &Link| {
            if link.is_writing() { PollFlags::IN | PollFlags::OUT } else { PollFlags::IN }
        };
        let mut waits: Vec<PollFd<'_>> =
            links.iter().map(|link| PollFd::new(link.socket(), interest(link))).collect();
        match poll(&mut waits, Some(&POLL_LIMIT)) {
            Ok(_) | Err(rustix::io::Errno::INTR) => {}
            Err(e) => return Err(format!("poll: {e}")),
        }
        waits
            .iter()
            .map(|wait| wait.revents().intersects(PollFlags::IN | PollFlags::HUP | PollFlags::ERR))
            .collect()
    };
    for (link, ready) in links.iter_mut().zip(ready) {
        if ready {
            link.receive(&mut answered)?;
        }
    }
    Ok(())
}
