//! Uploads files from the local bundle to hosts, which may be unable to download them.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use super::event::Event;
use super::upload::Upload;
use super::work::Worker;
use crate::resource::Packed;

/// The size of one upload chunk.
const PIECE: u64 = 4 << 20;

impl Worker<'_> {
    /// Uploads the files that `steps` need and that the bundle contains.
    pub(super) async fn bring(&self, host: &str, steps: &[(usize, Vec<usize>)]) -> Result<(), String> {
        let Some(bundle) = &self.bundle else { return Ok(()) };
        for (index, _) in steps {
            let Some(assessment) = self.assessment(*index) else { continue };
            for packed in assessment.kind.manage().packed(&assessment.change) {
                let file = bundle.join(&packed.file);
                if file.is_file() {
                    self.carry(host, &file, &packed).await?;
                }
            }
        }
        Ok(())
    }

    async fn carry(&self, host: &str, file: &Path, packed: &Packed) -> Result<(), String> {
        let unread = |error: std::io::Error| format!("{}: {error}", file.display());
        let link = self.links.get(host).ok_or_else(|| format!("{host} is no longer connected"))?;
        let mut from = File::open(file).map_err(unread)?;
        let all = from.metadata().map_err(unread)?.len();
        let (mut upload, mut sent) = (Upload::start(&link, &packed.file).await?, 0);
        loop {
            let mut piece = Vec::new();
            from.by_ref().take(PIECE).read_to_end(&mut piece).map_err(unread)?;
            if piece.is_empty() {
                return upload.finish().await;
            }
            sent += piece.len();
            upload.send(piece).await?;
            let what = format!("uploading {}, {} of {} MiB", packed.from, sent >> 20, all >> 20);
            self.sink.event(Event::Progress { host: host.to_owned(), what });
        }
    }
}
