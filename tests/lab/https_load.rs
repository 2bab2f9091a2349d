//! Sends HTTPS requests at a fixed rate, each on a new connection with a full handshake.
//!
//! The client shares its CPUs with the nodes. It uses rustls, because OpenSSL 3.0 needs a third of a core for 50 a second.

use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use rustls::client::Resumption;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, ClientConnection, RootCertStore, Stream};
use serde::{Deserialize, Serialize};

use crate::command::Result;

/// The argument that makes the suite's binary run `main`.
pub const MODE: &str = "https-load";

/// The load ends by itself after this time.
pub const MAX_SECONDS: u32 = 1500;
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Serialize, Deserialize)]
pub struct Load {
    pub sent: usize,
    pub failures: Vec<String>,
    /// The longest time between two responses, in seconds.
    pub gap: f64,
}

struct Client {
    config: Arc<ClientConfig>,
    address: SocketAddr,
    name: String,
}

impl Client {
    fn new(ca_file: &str, address: &str, name: &str) -> Result<Self> {
        let mut roots = RootCertStore::empty();
        let found = CertificateDer::pem_file_iter(ca_file).map_err(|error| format!("{ca_file}: {error}"))?;
        roots.add_parsable_certificates(found.flatten());
        #[expect(deprecated, reason = "hacluster already has ring, and the lab needs no post-quantum keys")]
        let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
        let mut config = builder.with_root_certificates(roots).with_no_client_auth();
        config.resumption = Resumption::disabled();
        let address = format!("{address}:443").parse().map_err(|_| format!("{address} is no address"))?;
        Ok(Self { config: Arc::new(config), address, name: name.to_owned() })
    }

    fn fetch(&self, phase: &mut &str) -> io::Result<()> {
        let mut socket = TcpStream::connect_timeout(&self.address, TIMEOUT)?;
        socket.set_read_timeout(Some(TIMEOUT))?;
        *phase = "handshake";
        let name = self.name.clone().try_into().map_err(io::Error::other)?;
        let mut connection =
            ClientConnection::new(Arc::clone(&self.config), name).map_err(io::Error::other)?;
        connection.complete_io(&mut socket)?;
        *phase = "response";
        let (mut stream, mut response) = (Stream::new(&mut connection, &mut socket), Vec::new());
        let request = format!("GET / HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n", self.name);
        stream.write_all(request.as_bytes())?;
        match stream.read_to_end(&mut response) {
            // HAProxy may close the connection without a TLS alert.
            Err(error) if error.kind() != ErrorKind::UnexpectedEof => Err(error),
            _ if response.starts_with(b"HTTP/1.1 200") => Ok(()),
            _ => {
                Err(io::Error::other(String::from_utf8_lossy(&response).lines().next().unwrap_or("no data")))
            }
        }
    }

    fn request(&self) -> Result {
        let (start, mut phase) = (Instant::now(), "connection");
        self.fetch(&mut phase).map_err(|error| {
            let now = jiff::Timestamp::now().strftime("%T");
            format!("{error} in the {phase}, {:.1?} into the request, at {now}", start.elapsed())
        })
    }
}

/// Sends requests until `stop_file` exists or `MAX_SECONDS` have passed, and prints the `Load` as JSON.
pub fn main(stop_file: &str, ca_file: &str, address: &str, name: &str, rate: &str) -> Result {
    let rate: u32 = rate.parse().map_err(|_| format!("{rate} is not a rate"))?;
    let (client, start) = (Client::new(ca_file, address, name)?, Instant::now());
    let (sender, results) = mpsc::channel();
    let end = thread::scope(|scope| {
        for count in (0..MAX_SECONDS * rate).take_while(|_| !Path::new(stop_file).exists()) {
            thread::sleep((Duration::from_secs(1) * count / rate).saturating_sub(start.elapsed()));
            scope.spawn(|| sender.send((client.request(), start.elapsed().as_secs_f64())));
        }
        start.elapsed().as_secs_f64()
    });
    let (mut times, mut failures) = (Vec::new(), Vec::new());
    for (result, at) in results.try_iter() {
        match result {
            Ok(()) => times.push(at),
            Err(error) => failures.push(format!("after {at:.1} s: {error}")),
        }
    }
    let sent = times.len() + failures.len();
    times.push(end);
    times.sort_by(f64::total_cmp);
    let gap = times.windows(2).map(|pair| pair[1] - pair[0]).reduce(f64::max).unwrap_or(end);
    println!("{}", serde_json::json!(Load { sent, failures, gap }));
    Ok(())
}
