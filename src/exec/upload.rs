//! Uploads one file to a host in chunks over the existing connection.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::time::Duration;

use tokio::time::timeout;

use crate::base::shell::quote;
use crate::facts::HOST_STATE_DIR;
use crate::transport::{Connection, HeldProcess, TransportError};

const CHUNK_BYTES: u64 = 4 << 20;
/// The number of chunks that may be unacknowledged while the next is sent.
const MAX_UNACKNOWLEDGED: usize = 2;
/// The time limit for one chunk, which allows for slow links.
const CHUNK_TIMEOUT: Duration = Duration::from_mins(10);

/// Uploads `file` as `name` into the host's downloads directory, and reports the progress as text.
pub(crate) async fn upload_file(
    link: &Connection,
    file: &Path,
    name: &str,
    report: impl Fn(String),
) -> Result<(), String> {
    let read_error = |error: std::io::Error| format!("{}: {error}", file.display());
    let mut source = File::open(file).map_err(read_error)?;
    let total = source.metadata().map_err(read_error)?.len();
    let (mut upload, mut sent) = (Upload::start(link, name).await?, 0);
    loop {
        let mut chunk = Vec::new();
        source.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk).map_err(read_error)?;
        if chunk.is_empty() {
            return upload.finish().await;
        }
        sent += chunk.len();
        upload.send(chunk).await?;
        report(format!("{} of {} MiB", sent >> 20, total >> 20));
    }
}

/// An upload in progress, with the process on the host that writes the file.
pub(super) struct Upload {
    receiver: HeldProcess,
    /// The number of chunks that the host has not acknowledged yet.
    unacknowledged: usize,
}

/// Returns the receiving script, which reads each chunk's size and data and acknowledges it with an
/// empty line.
///
/// The file gets its final name only after the sender writes the line `complete`, so an interrupted
/// upload never looks complete.
fn receiver_script(file: &str) -> String {
    format!("set -- {HOST_STATE_DIR}/downloads {}\n{}", quote(file), include_str!("upload.sh"))
}

impl Upload {
    /// Starts an upload to the name `file` in the host's downloads directory.
    pub(super) async fn start(link: &Connection, file: &str) -> Result<Self, String> {
        let receiver = link.hold(&receiver_script(file)).await.map_err(|error| error.to_string())?;
        Ok(Self { receiver, unacknowledged: 0 })
    }

    pub(super) async fn send(&mut self, chunk: Vec<u8>) -> Result<(), String> {
        self.write(|receiver| {
            receiver.send_line(&chunk.len().to_string()).and_then(|()| receiver.send(chunk))
        })?;
        self.unacknowledged += 1;
        self.wait_for_acks(MAX_UNACKNOWLEDGED).await
    }

    /// Waits until all chunks are acknowledged, and then gives the file its final name.
    pub(super) async fn finish(mut self) -> Result<(), String> {
        self.wait_for_acks(0).await?;
        self.write(|receiver| receiver.send_line("complete"))?;
        match self.receiver.close().await {
            Ok(output) if output.success() => Ok(()),
            Ok(output) => Err(output.redacted_error_text()),
            Err(error) => Err(error.to_string()),
        }
    }

    fn write(
        &mut self,
        send: impl FnOnce(&mut HeldProcess) -> Result<(), TransportError>,
    ) -> Result<(), String> {
        send(&mut self.receiver).map_err(|error| error.to_string())
    }

    /// Waits until at most `max_pending` chunks are unacknowledged.
    async fn wait_for_acks(&mut self, max_pending: usize) -> Result<(), String> {
        while self.unacknowledged > max_pending {
            match timeout(CHUNK_TIMEOUT, self.receiver.next_line()).await {
                Ok(Some(_)) => self.unacknowledged -= 1,
                Ok(None) => {
                    return Err(
                        "upload failed: the node's disk is full, or the connection was lost".to_owned()
                    );
                }
                Err(_) => return Err(format!("upload timed out after {} s", CHUNK_TIMEOUT.as_secs())),
            }
        }
        Ok(())
    }
}
