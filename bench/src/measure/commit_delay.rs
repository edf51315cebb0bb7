//! A proxy in front of a broker that delays only EndTxn. It shows the best that one slow write per transaction allows.

use ottla_harness::process;
use std::io::{self, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread::{sleep, spawn};
use std::time::Duration;

const END_TXN: [u8; 2] = 26_i16.to_be_bytes();

/// Serves until the process ends, and returns its address.
pub(super) fn start(broker: SocketAddr, delay: Duration) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind(process::local(0))?;
    let address = listener.local_addr()?;
    spawn(move || {
        for client in listener.incoming().flatten() {
            spawn(move || serve(&client, &TcpStream::connect(broker)?, delay));
        }
    });
    Ok(address)
}

fn serve(client: &TcpStream, broker: &TcpStream, delay: Duration) -> io::Result<()> {
    client.set_nodelay(true)?;
    broker.set_nodelay(true)?;
    std::thread::scope(|scope| {
        scope.spawn(|| super::relay::copy(broker, client, |_| {}));
        let mut frame = Vec::new();
        while forward_request(client, broker, &mut frame, delay).is_ok() {}
        broker.shutdown(Shutdown::Both)
    })
}

fn forward_request(
    mut client: &TcpStream,
    mut broker: &TcpStream,
    frame: &mut Vec<u8>,
    delay: Duration,
) -> io::Result<()> {
    let mut size = [0; 4];
    client.read_exact(&mut size)?;
    frame.clear();
    frame.extend(size);
    client.take(u32::from_be_bytes(size).into()).read_to_end(frame)?;
    if frame[size.len()..].starts_with(&END_TXN) {
        sleep(delay);
    }
    broker.write_all(frame)
}
