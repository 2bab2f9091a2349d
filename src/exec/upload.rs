//! Uploads one file to a host in chunks over the existing connection.

use std::time::Duration;

use tokio::time::timeout;

use crate::facts::STATE;
use crate::shell::quote;
use crate::transport::{Connection, Held, TransportError};

/// The number of chunks that may be unacknowledged while the next is sent.
const AHEAD: usize = 2;
/// The time limit for one chunk, which allows for slow links.
const LIMIT: Duration = Duration::from_mins(10);

/// An upload in progress, with the process on the host that writes the file.
pub(super) struct Upload {
    taker: Held,
    /// The number of chunks that the host has not acknowledged yet.
    open: usize,
}

/// Returns the receiving script, which reads each chunk's size and data and acknowledges it with an
/// empty line.
///
/// The file gets its final name only after the line `whole`, so an interrupted upload never looks
/// complete.
fn script(file: &str) -> String {
    let (folder, name) = (format!("{STATE}/downloads"), quote(file));
    format!(
        "mkdir -p {folder} && chmod 0700 {folder} && cd {folder} && : >.{name} || exit 1
while read -r hac_size; do
    [ \"$hac_size\" != whole ] || exec mv -f .{name} {name}
    dd bs=\"$hac_size\" count=1 iflag=fullblock status=none >>.{name} || exit 1
    echo
done
exit 1"
    )
}

impl Upload {
    /// Starts an upload to the name `file` in the host's downloads directory.
    pub(super) async fn start(link: &Connection, file: &str) -> Result<Self, String> {
        let taker = link.hold(&script(file)).await.map_err(|error| error.to_string())?;
        Ok(Self { taker, open: 0 })
    }

    pub(super) async fn send(&mut self, piece: Vec<u8>) -> Result<(), String> {
        self.say(|taker| taker.beat(&piece.len().to_string()).and_then(|()| taker.send(piece)))?;
        self.open += 1;
        self.answered(AHEAD).await
    }

    /// Waits until all chunks are acknowledged, and then gives the file its final name.
    pub(super) async fn finish(mut self) -> Result<(), String> {
        self.answered(0).await?;
        self.say(|taker| taker.beat("whole"))?;
        match self.taker.close().await {
            Ok(output) if output.success() => Ok(()),
            Ok(output) => Err(output.complaint()),
            Err(error) => Err(error.to_string()),
        }
    }

    fn say(&mut self, word: impl FnOnce(&mut Held) -> Result<(), TransportError>) -> Result<(), String> {
        word(&mut self.taker).map_err(|error| error.to_string())
    }

    /// Waits until at most `max_pending` chunks are unacknowledged.
    async fn answered(&mut self, open: usize) -> Result<(), String> {
        while self.open > open {
            match timeout(LIMIT, self.taker.line()).await {
                Ok(Some(_)) => self.open -= 1,
                Ok(None) => {
                    return Err("upload failed: the node's disk is full, or the connection was lost"
                        .to_owned());
                }
                Err(_) => return Err(format!("upload timed out after {} s", LIMIT.as_secs())),
            }
        }
        Ok(())
    }
}
