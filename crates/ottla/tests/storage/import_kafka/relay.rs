//! A relay before the source, which makes it look like an old Kafka or a hosted service.

use bytes::Bytes;
use ottla_wire::frame::{self, read_request_header, read_response_header};
use ottla_wire::messages::ApiVersionsRequest;
use ottla_wire::{ApiKey, ErrorCode, Message, Request, Response};
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

/// The client whose requests the rules are for.
const IMPORTER: &str = "ottla-import";

/// Receives the frames of a request and of its response, without their sizes.
type Edit = Box<dyn Fn(&Bytes, Bytes) -> Bytes + Send>;

#[derive(Default)]
struct Rules {
    edits: Vec<(ApiKey, Edit)>,
    /// Requests of this API wait until a connection has sent this many.
    gathering: Option<(ApiKey, usize)>,
    round_trips: usize,
}

pub(super) struct Relay {
    listener: TcpListener,
    rules: Arc<Mutex<Rules>>,
}

impl Relay {
    pub(super) fn new() -> Relay {
        Relay { listener: TcpListener::bind("127.0.0.1:0").unwrap(), rules: Arc::default() }
    }

    pub(super) fn address(&self) -> String {
        self.listener.local_addr().unwrap().to_string()
    }

    pub(super) fn forward_to(&self, broker: String) {
        let listener = self.listener.try_clone().unwrap();
        let rules = Arc::clone(&self.rules);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(broker) = TcpStream::connect(&broker) else { continue };
                let rules = Arc::clone(&rules);
                thread::spawn(move || forward(client, broker, &rules));
            }
        });
    }

    /// Changes the responses of an API from now on.
    pub(super) fn edit<R: Request>(&self, change: impl Fn(&R, &mut R::Response) + Send + 'static) {
        let edit = move |request: &Bytes, response: Bytes| {
            let (header, mut body) = read_request_header(request).unwrap();
            let version = header.api_version;
            let request = R::decode(&mut body, version).unwrap();
            let (id, mut body) = read_response_header(&response, R::KEY, version).unwrap();
            let mut response = R::Response::decode(&mut body, version).unwrap();
            change(&request, &mut response);
            frame::response(id, &response, version).unwrap().to_bytes().slice(4..)
        };
        self.rules.lock().unwrap().edits.push((R::KEY, Box::new(edit)));
    }

    /// Answers the chosen requests of an API with an error.
    pub(super) fn refuse<R: Request + 'static>(&self, code: ErrorCode, is_chosen: fn(&R) -> bool) {
        self.edit(move |request: &R, response| {
            if is_chosen(request) {
                response.replace_errors(&|_| code);
            }
        });
    }

    /// Offers the versions of Kafka 2.4, of the APIs that an import uses.
    pub(super) fn pose_as_kafka_2_4(&self) {
        const NEWEST: [(ApiKey, i16); 11] = [
            (ApiKey::API_VERSIONS, 3),
            (ApiKey::DESCRIBE_ACLS, 1),
            (ApiKey::DESCRIBE_CONFIGS, 2),
            (ApiKey::DESCRIBE_GROUPS, 5),
            (ApiKey::DESCRIBE_LOG_DIRS, 1),
            (ApiKey::FETCH, 11),
            (ApiKey::FIND_COORDINATOR, 3),
            (ApiKey::LIST_GROUPS, 3),
            (ApiKey::LIST_OFFSETS, 5),
            (ApiKey::METADATA, 9),
            (ApiKey::OFFSET_FETCH, 6),
        ];
        self.edit(|_: &ApiVersionsRequest, response| {
            response.api_keys.retain_mut(|api| {
                let newest = NEWEST.iter().find(|(key, _)| key.0 == api.api_key);
                newest.map(|(_, version)| api.max_version = *version).is_some()
            });
        });
    }

    /// Answers requests of this API only once `count` of them are in flight, which then are one round trip.
    pub(super) fn gather(&self, api: ApiKey, count: usize) {
        self.rules.lock().unwrap().gathering = Some((api, count));
    }

    /// Removes all rules, and returns the round trips of imports since the last call.
    pub(super) fn reset(&self) -> usize {
        std::mem::take(&mut *self.rules.lock().unwrap()).round_trips
    }
}

fn forward(mut client: TcpStream, mut broker: TcpStream, rules: &Mutex<Rules>) -> Option<()> {
    client.set_nodelay(true).and(broker.set_nodelay(true)).ok()?;
    loop {
        let mut requests = vec![read_frame(&mut client)?];
        let (header, _) = read_request_header(&requests[0]).unwrap();
        let is_import = header.client_id.as_deref() == Some(IMPORTER);
        let gathering = rules.lock().unwrap().gathering;
        if let Some((_, count)) = gathering.filter(|(api, _)| is_import && *api == header.api_key) {
            requests.extend((1..count).map_while(|_| read_frame(&mut client)));
        }
        rules.lock().unwrap().round_trips += usize::from(is_import);
        for request in requests {
            write_frame(&mut broker, &request)?;
            let mut response = read_frame(&mut broker)?;
            for (api, edit) in &rules.lock().unwrap().edits {
                if is_import && *api == header.api_key {
                    response = edit(&request, response);
                }
            }
            write_frame(&mut client, &response)?;
        }
    }
}

fn read_frame(socket: &mut TcpStream) -> Option<Bytes> {
    let mut size = [0; 4];
    socket.read_exact(&mut size).ok()?;
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    socket.read_exact(&mut frame).ok()?;
    Some(frame.into())
}

fn write_frame(socket: &mut TcpStream, frame: &[u8]) -> Option<()> {
    socket.write_all(&[&(frame.len() as u32).to_be_bytes()[..], frame].concat()).ok()
}
