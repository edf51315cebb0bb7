//! `ottla top`: a live view of a cluster. `sample` reads counters, `report` turns two samples into tables, and `view`
//! draws them.

mod metrics;
mod report;
mod sample;
mod view;

use crate::connection::Connect;
use crate::connection::metrics_page::{self, MetricsPage};
use crate::failure::Failure;
use crate::output::out::Out;
use crate::signals::stop_signal;
use clap::Args;
use ottla_admin::units::parse_duration_ms;
use ottla_client::{Client, Options};
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event};
use report::Report;
use sample::Sample;
use std::io::{self, IsTerminal};
use std::pin::pin;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::sleep;
use view::View;

/// Show a live view of topic throughput, group lag, open transactions and the slowest requests.
///
/// Keys: 1 to 4 enlarge a table, 0 shows all tables, the arrow keys scroll, p pauses and q quits. Without a terminal,
/// or with JSON output, the command measures one interval and prints the result.
#[derive(Args)]
pub(crate) struct Top {
    #[command(flatten)]
    connect: Connect,
    /// HTTP address of an Ottla broker, used for byte rates and request statistics [default: OTTLA_METRICS for a local
    /// broker, otherwise port 9080 if the bootstrap server uses port 9092]
    #[arg(long, value_name = "HOST:PORT", visible_alias = "metrics")]
    http: Option<String>,
    /// The time between measurements.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = interval)]
    interval: Duration,
    /// Measure one interval and print the result.
    #[arg(long)]
    once: bool,
    #[arg(skip)]
    page: Option<MetricsPage>,
}

fn interval(text: &str) -> Result<Duration, String> {
    match parse_duration_ms(text)? {
        millis @ 100..=3_600_000 => Ok(Duration::from_millis(millis.unsigned_abs())),
        _ => Err("expected 100ms to 1h".to_owned()),
    }
}

impl Top {
    pub(crate) async fn run(mut self, out: &mut Out) -> Result<(), Failure> {
        let cluster = self.connect.access()?;
        let client = cluster.client().await?;
        // With another Kafka port, port 9080 would probably belong to another broker.
        let default_host = client.bootstrap().first().and_then(|address| address.strip_suffix(":9092"));
        let is_local = |address: &String| address.starts_with("127.") || address.starts_with("localhost:");
        let of_environment =
            metrics_page::address_in_environment().filter(|_| client.bootstrap().iter().all(is_local));
        let address = self.http.take().or(of_environment).or(default_host.map(|host| format!("{host}:9080")));
        self.page = address.map(|address| MetricsPage::new(&address, &cluster.properties)).transpose()?;
        let first = self.sample(&client, Duration::ZERO).await?;
        if self.once || self.connect.is_json() || !io::stdout().is_terminal() {
            let second = self.sample(&client, self.interval).await?;
            return Ok(Report::between(&first, &second).print(self.connect.is_json(), out)?);
        }
        // The view shows outages itself; lines on standard error would damage it.
        let options = Options { wait_for_broker: None, ..client.options().clone() };
        let client = Client::connect_with(&client.bootstrap().join(","), options).await?;
        let result = async { self.show(&mut ratatui::try_init()?, &client, first).await }.await;
        let restored = ratatui::try_restore();
        result.and(restored).map_err(|error| {
            Failure::new(format!("cannot use the terminal: {error}"))
                .remedy("Use --once for plain text output.")
        })
    }

    async fn sample(&self, client: &Client, delay: Duration) -> Result<Sample, Failure> {
        sleep(delay).await;
        Sample::take(client, self.page.as_ref()).await
    }

    async fn show(
        &self,
        terminal: &mut DefaultTerminal,
        client: &Client,
        mut previous: Sample,
    ) -> io::Result<()> {
        let mut view = View::new(client.bootstrap().join(","), Report::between(&previous, &previous));
        let mut events = terminal_events();
        let mut next = pin!(self.sample(client, self.interval));
        let mut stop = pin!(stop_signal());
        loop {
            terminal.draw(|frame| view.draw(frame))?;
            tokio::select! {
                () = &mut stop => return Ok(()),
                event = events.recv() => match event.transpose()? {
                    Some(Event::Key(key)) if view.handle_key(key).is_break() => return Ok(()),
                    Some(_) => {}
                    None => return Ok(()),
                },
                sample = &mut next => {
                    view.update(sample.as_ref().map(|sample| Report::between(&previous, sample)));
                    previous = sample.unwrap_or(previous);
                    next.set(self.sample(client, self.interval));
                }
            }
        }
    }
}

/// Key presses and changes of the size, read on a thread of their own.
fn terminal_events() -> mpsc::Receiver<io::Result<Event>> {
    let (sender, events) = mpsc::channel(1);
    std::thread::spawn(move || while sender.blocking_send(event::read()).is_ok() {});
    events
}
