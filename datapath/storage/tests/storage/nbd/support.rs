use std::io::{IoSlice, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::time::Duration;

use bytes::Bytes;
use twinrail_storage::block::{BlockDevice, MemoryDevice, Request, Ticket};
use twinrail_storage::nbd::{Engine, Export, Exports, ServerConfig};

/// Bytes from hex; blanks are for reading.
pub fn hex(text: &str) -> Vec<u8> {
    let digits: Vec<char> = text.chars().filter(|it| !it.is_whitespace()).collect();
    let byte = |pair: &[char]| u8::from_str_radix(&pair.iter().collect::<String>(), 16).expect("hex");
    digits.chunks(2).map(byte).collect()
}

pub fn to_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|it| format!("{it:02x}")).collect()
}

/// 64 KiB in blocks of 512, with everything that is optional.
pub fn export() -> Export {
    Export {
        description: "a disk".into(),
        trim: true,
        write_zeroes: true,
        fast_zero: true,
        cache: true,
        multi_conn: true,
        ..Export::plain("disk", 64 << 10, 512)
    }
}

pub fn engine(exports: Vec<Export>) -> Engine {
    Engine::new(Arc::new(Exports::new(exports).expect("exports")))
}

/// What the engine has for the client.
pub fn take_output(engine: &mut Engine) -> Vec<u8> {
    let mut all = Vec::new();
    while !engine.output().is_empty() {
        let mut room = [IoSlice::new(&[]); 8];
        let count = engine.output().slices(&mut room);
        let bytes = room[..count].iter().flat_map(|it| it.to_vec()).collect::<Vec<u8>>();
        engine.sent(bytes.len());
        all.extend(bytes);
    }
    all
}

/// Executes all requests as they come, and says which they were.
pub fn execute(engine: &mut Engine, device: &MemoryDevice) -> Vec<Request> {
    let mut seen = Vec::new();
    while let Some((tag, request)) = engine.next_request() {
        engine.complete(tag, device.execute(&request));
        seen.push(request);
    }
    seen
}

/// An option as a client sends it.
pub fn option(number: u32, data: &[u8]) -> Vec<u8> {
    let head = hex("49484156454f5054");
    [&head[..], &number.to_be_bytes(), &(data.len() as u32).to_be_bytes(), data].concat()
}

/// The data of GO and INFO.
pub fn wish(name: &str, information: &[u16]) -> Vec<u8> {
    let mut data = (name.len() as u32).to_be_bytes().to_vec();
    data.extend(name.as_bytes());
    data.extend((information.len() as u16).to_be_bytes());
    information.iter().for_each(|it| data.extend(it.to_be_bytes()));
    data
}

/// The head of a request.
pub fn request(flags: u16, command: u16, cookie: u64, offset: u64, length: u32) -> Vec<u8> {
    let mut bytes = hex("25609513");
    bytes.extend(flags.to_be_bytes());
    bytes.extend(command.to_be_bytes());
    bytes.extend(cookie.to_be_bytes());
    bytes.extend(offset.to_be_bytes());
    bytes.extend(length.to_be_bytes());
    bytes
}

/// An engine in transmission, its output taken.
pub fn transmitting(export: Export, structured: bool) -> Engine {
    let mut engine = engine(vec![export]);
    engine.receive(&hex("00000003"));
    if structured {
        engine.receive(&option(8, &[]));
    }
    engine.receive(&option(7, &wish("", &[])));
    assert_eq!(engine.export(), Some(0));
    take_output(&mut engine);
    engine
}

/// The error in the only reply that is there, simple or structured; 0: success.
pub fn error_of(reply: &[u8]) -> u32 {
    let field = |from: usize| u32::from_be_bytes(reply[from..from + 4].try_into().expect("four octets"));
    match (field(0), reply[6] >> 7) {
        (0x6744_6698, _) => field(4),
        (0x668e_33ef, 1) => field(20),
        (0x668e_33ef, _) => 0,
        (other, _) => panic!("{other:#x} begins no reply"),
    }
}

pub fn bytes(length: usize, seed: u8) -> Bytes {
    (0..length).map(|it| (it as u8).wrapping_mul(31).wrapping_add(seed)).collect::<Vec<_>>().into()
}

pub fn config(path: &Path) -> ServerConfig {
    ServerConfig { path: path.into(), mode: 0o600, owner: None, clients: 8 }
}

/// Gives every request to the test, which holds it as long as it likes.
pub struct Holding(pub Sender<(Request, Ticket)>);

impl BlockDevice for Holding {
    fn submit(&self, request: Request, ticket: Ticket) {
        // Without a test that listens, the ticket is dropped.
        let _ = self.0.send((request, ticket));
    }
}

/// A client after the handshake, with simple replies.
pub fn attach(path: &Path, export: &str) -> UnixStream {
    let mut stream = UnixStream::connect(path).expect("a connection");
    stream.set_read_timeout(Some(Duration::from_secs(20))).expect("set");
    stream.write_all(&[hex("00000003"), option(7, &wish(export, &[]))].concat()).expect("sent");
    // The greeting, BLOCK_SIZE, EXPORT, ACK.
    stream.read_exact(&mut [0; 18 + 34 + 32 + 20]).expect("the handshake");
    stream
}
