//! `ottla tap` with schemas.

use super::{ORDER, StandIn, World, found, not_found};
use ottla_client::Client;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::process::Child;
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

/// A running tap, which is killed when this is dropped.
struct Tap {
    child: Child,
    address: String,
    lines: Receiver<String>,
}

impl Tap {
    fn start(world: &World, flags: &str) -> Tap {
        let line = format!("tap --listen 127.0.0.1:0 --to {} {flags}", world.broker.address());
        let mut child = world.command(&line).spawn().unwrap();
        let mut first = String::new();
        BufReader::new(child.stderr.as_mut().unwrap()).read_line(&mut first).unwrap();
        let address = first.split(' ').nth(4).unwrap().trim_end_matches(',').to_owned();
        let out = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || out.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        Tap { child, address, lines }
    }

    fn next_line(&self) -> String {
        self.lines.recv_timeout(Duration::from_secs(120)).unwrap()
    }
}

impl Drop for Tap {
    fn drop(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

#[test]
fn records_are_shown_below_their_frames() {
    let world = World::with_order();
    let tap = Tap::start(&world, "--filter api=Produce,api=Fetch");
    world.out(&format!("produce t --schema t-value -z zstd -b {}", tap.address), r#"{"id":2}"#);
    world.out(&format!("consume t -e --from 1 -b {}", tap.address), "");
    let lines: Vec<String> = (0..7).map(|_| tap.next_line()).collect();
    assert!(lines[1].contains("-> Produce") && lines[5].contains("<- Fetch"), "{lines:#?}");
    assert_eq!(lines[2], r#"    t[0]  value {"id":2} (t-value:1)"#);
    assert_eq!(lines[6], r#"    t[0]@1  value {"id":2} (t-value:1)"#);
}

#[tokio::test]
async fn the_traffic_passes_while_the_registry_does_not_answer() {
    let world = World::with_order();
    let (release, gate) = mpsc::channel::<()>();
    let registry = StandIn::start(move |request| {
        let _ = gate.recv();
        if request == "GET /schemas/ids/1" { found(json!({ "schema": ORDER })) } else { not_found(404) }
    });
    let tap = Tap::start(&world, &format!("--json --registry {}", registry.url));
    world.out(&format!("produce t --schema t-value -b {}", tap.address), &"{\"id\":2}\n".repeat(101));
    // These are more frames than the proxy queues for its reader.
    let client = Client::connect(&tap.address).await.unwrap();
    for _ in 0..50 {
        client.topics().await.unwrap();
    }
    drop(release);
    let frames = std::iter::repeat_with(|| tap.next_line().parse::<Value>().unwrap());
    let requests = frames.filter(|frame| frame["api"] == "Produce" && frame["direction"] == "request");
    // A tap that held up the traffic would first have had to give up its request, and would show no records.
    let mut count = 0;
    for frame in requests {
        assert_eq!(frame["records"][0]["value_decoded"], json!({ "id": 2 }), "{frame}");
        count +=
            frame["records"].as_array().unwrap().len() as u64 + frame["records_omitted"].as_u64().unwrap();
        if count == 101 {
            break;
        }
    }
}
