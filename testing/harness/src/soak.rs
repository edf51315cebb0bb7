//! `cargo xtask soak`: a mixed workload that runs until merges, retention and compaction have all happened repeatedly.
//! The clients in e2e/soak verify the records. This driver runs the brokers, takes samples and judges them.

use crate::{files, process};
use clients::Clients;
use kills::Killer;
use sample::Sample;
use std::path::{Path, PathBuf};
use std::time::Duration;
use subject::{Subject, Target};

mod clients;
mod judge;
mod kills;
mod latencies;
mod metrics;
mod plot;
mod report;
mod sample;
mod subject;

const MB: f64 = 1e6;
const GB: f64 = 1e9;

/// The options of `cargo xtask soak`.
#[derive(clap::Args)]
pub struct Options {
    /// The brokers.
    #[arg(long, value_enum, default_value = "disk")]
    against: Target,
    /// MB per second [default: half the sustainable rate, which is measured first; 12 in a cluster; 8 with --kill].
    #[arg(long)]
    rate: Option<f64>,
    /// Produce for at least this long [default: 30; 3 with --kill].
    #[arg(long)]
    minutes: Option<f64>,
    /// Produce at least this much [default: 20; 0 with --kill].
    #[arg(long)]
    gigabytes: Option<f64>,
    /// How often merges, retention and compaction must each have run.
    #[arg(long, default_value_t = 2)]
    repeats: u64,
    /// Stop producing after this long, and fail if a minimum is not reached [default: three times --minutes].
    #[arg(long)]
    max_minutes: Option<f64>,
    /// Fail as soon as the data takes more space than this [default: 30; 18 in a cluster, whose store is in memory].
    #[arg(long)]
    max_space_gigabytes: Option<f64>,
    /// Give Ottla small limits, and `kill -9` it during its jobs. Latency and memory are not judged.
    #[arg(long)]
    kill: bool,
    /// Put the data on a volume that is limited to 125 MB/s and 3,000 operations per second. This needs root.
    #[arg(long, requires = "rate")]
    throttled: bool,
    /// Vary that volume's bandwidth twofold, and let it discard what is freed.
    #[arg(long, requires = "throttled")]
    varied: bool,
    /// The output folder in target/soak [default: the value of --against, plus -throttled, -varied and -kill].
    #[arg(long, value_parser = folder_name)]
    name: Option<String>,
}

impl Options {
    fn case_name(&self) -> String {
        let throttled = if self.throttled { "-throttled" } else { "" };
        let kill = if self.kill { "-kill" } else { "" };
        let varied = if self.varied { "-varied" } else { "" };
        format!("{}{throttled}{varied}{kill}", self.against.name())
    }

    /// MB per second, unless the rate is to be measured. That of a cluster is limited by the memory for its store.
    fn fixed_rate(&self) -> Option<f64> {
        let is_cluster = self.against == Target::Cluster;
        self.rate.or(self.kill.then_some(8.0)).or(is_cluster.then_some(12.0))
    }

    fn max_space_bytes(&self) -> f64 {
        GB * self.max_space_gigabytes.unwrap_or(if self.against == Target::Cluster { 18.0 } else { 30.0 })
    }

    fn min_seconds(&self) -> f64 {
        60.0 * self.minutes.unwrap_or(if self.kill { 3.0 } else { 30.0 })
    }

    fn max_seconds(&self) -> f64 {
        self.max_minutes.map_or(3.0 * self.min_seconds(), |minutes| 60.0 * minutes)
    }

    /// How long a further consumer pauses each time; zero if there is none. A disk has no slower path for a backlog.
    fn pause_seconds(&self) -> f64 {
        if self.against == Target::Cluster { self.min_seconds() / 6.0 } else { 0.0 }
    }

    fn min_bytes(&self) -> f64 {
        GB * self.gigabytes.unwrap_or(if self.kill { 0.0 } else { 20.0 })
    }
}

/// The folder is emptied first, so its name must not lead anywhere else.
fn folder_name(name: &str) -> Result<String, &'static str> {
    let plain = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    plain.then(|| name.to_owned()).ok_or("use only letters, digits and hyphens")
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    if options.kill && options.against == Target::Kafka {
        return Err("--kill needs the metrics of Ottla".to_owned());
    }
    if options.rate.is_some_and(|rate| !rate.is_finite() || rate <= 0.0) {
        return Err("--rate must be above 0".to_owned());
    }
    if options.throttled && options.against == Target::Cluster {
        return Err("--throttled needs a broker with a data directory".to_owned());
    }
    let case = options.case_name();
    let name = format!("soak/{}", options.name.as_ref().unwrap_or(&case));
    Subject::remove_leftover_volume(&process::root().join("target").join(&name));
    let folder = files::fresh_folder(&name)?;
    let soak = Soak { options, program: clients::build(&folder)? };
    let rate = match options.fixed_rate() {
        Some(rate) => rate * MB,
        None => soak.measure_sustainable_rate(&folder.join("calibration"))? / 2.0,
    };
    let origin = if options.fixed_rate().is_none() { ", half the sustainable rate" } else { "" };
    let title = format!("Soak ({case}) at {:.1} MB/s{origin}", rate / MB);
    println!("{title}; the output is in {}", folder.display());

    let mut samples = Vec::new();
    let verification = soak.run(&folder, rate, &mut samples);
    let mut lines = vec![title.clone()];
    lines.extend(report::summary(&samples));
    let mut failures = Vec::new();
    match verification {
        Ok(line) => lines.push(line),
        Err(failure) => failures.push(failure),
    }
    failures.extend(judge::failures(options, &samples));
    lines.extend(failures.iter().map(|failure| format!("FAILED: {failure}")));
    lines.extend(failures.is_empty().then(|| "passed".to_owned()));
    let summary = lines.join("\n") + "\n";
    print!("\n{summary}");
    files::write(&folder.join("summary.txt"), summary)?;
    files::write(&folder.join("plot.svg"), plot::svg(&title, &samples))?;
    if failures.is_empty() { Ok(()) } else { Err(format!("the soak failed; see {}", folder.display())) }
}

struct Soak<'a> {
    options: &'a Options,
    /// The binary of e2e/soak.
    program: PathBuf,
}

impl Soak<'_> {
    /// Returns the bytes per second that brokers of their own take while the consumers keep up.
    fn measure_sustainable_rate(&self, folder: &Path) -> Result<f64, String> {
        println!("Measuring the sustainable rate");
        let mut subject = Subject::start(self.options, folder)?;
        let mut clients = Clients::start(&self.program, &subject, &[])?;
        let mut samples = Vec::new();
        loop {
            self.watch(&mut subject, &mut clients, &mut samples)?;
            if let Some(rate) = judge::sustained_rate(&samples) {
                return Ok(rate);
            }
            if samples.last().is_some_and(|sample| sample.load.seconds > 300.0) {
                return Err("the brokers are too slow to measure their rate; give --rate".to_owned());
            }
        }
    }

    /// Returns a line that says what the clients have verified. The samples remain after a failure.
    fn run(&self, folder: &Path, rate: f64, samples: &mut Vec<Sample>) -> Result<String, String> {
        let options = self.options;
        // Linux would write back the output of a recent build 30 s later, in one burst that holds up the log's syncs.
        rustix::fs::sync();
        let mut subject = Subject::start(options, folder)?;
        let flags = [
            format!("-rate={rate}"),
            format!("-short={}", options.kill),
            format!("-pause={}s", options.pause_seconds()),
        ];
        let mut clients = Clients::start(&self.program, &subject, &flags)?;
        let mut killer = options.kill.then(Killer::new);
        let is_last = |sample: &Sample| {
            sample.load.seconds >= options.max_seconds() || judge::shortfalls(options, sample).is_empty()
        };
        while !samples.last().is_some_and(is_last) {
            if let Some(killer) = &mut killer {
                killer.kill_if_due(&mut subject)?;
            }
            self.watch(&mut subject, &mut clients, samples)?;
        }
        println!("Reading the retained records again");
        let verification = clients.finish();
        // A stall at the very end shows only in the acknowledgements that were still outstanding.
        if let Some(last) = samples.last_mut() {
            clients.remaining().for_each(|load| last.load.latencies.add(&load.latencies));
        }
        subject.deployment.check()?;
        verification
    }

    /// Waits briefly for the clients' next sample, and records it together with the state of the brokers.
    fn watch(
        &self,
        subject: &mut Subject,
        clients: &mut Clients,
        samples: &mut Vec<Sample>,
    ) -> Result<(), String> {
        subject.deployment.check()?;
        let Some(load) = clients.poll()? else { return Ok(()) };
        if let Some(volume) = subject.volume.as_ref().filter(|_| self.options.varied) {
            volume.vary(Duration::from_secs_f64(load.seconds))?;
        }
        let sample = Sample::new(load, subject.observe(), samples.last());
        println!("{}", report::progress(&sample));
        report::append_csv(&subject.deployment.folder.join("samples.csv"), &sample)?;
        let gigabytes = sample.brokers.space_bytes / GB;
        samples.push(sample);
        if gigabytes * GB > self.options.max_space_bytes() {
            return Err(format!("the data takes {gigabytes:.1} GB, more than --max-space-gigabytes"));
        }
        Ok(())
    }
}
