//! Uploads files from the local bundle to hosts, which may be unable to download them.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use super::Worker;
use crate::exec::event::Event;
use crate::exec::upload::Upload;
use crate::resource::BundleFile;

/// The size of one upload chunk.
const CHUNK_BYTES: u64 = 4 << 20;

impl Worker<'_> {
    /// Uploads the files that `steps` need and that the bundle contains.
    pub(crate) async fn upload_bundle_files(
        &self,
        host: &str,
        steps: &[(usize, Vec<usize>)],
    ) -> Result<(), String> {
        let Some(bundle) = &self.bundle else { return Ok(()) };
        for (index, _) in steps {
            let Some(assessment) = self.assessment(*index) else { continue };
            for bundle_file in assessment.kind.manage().required_bundle_files(&assessment.change) {
                let file = bundle.join(&bundle_file.file);
                if file.is_file() {
                    self.upload_file(host, &file, &bundle_file).await?;
                }
            }
        }
        Ok(())
    }

    async fn upload_file(&self, host: &str, file: &Path, bundle_file: &BundleFile) -> Result<(), String> {
        let read_error = |error: std::io::Error| format!("{}: {error}", file.display());
        let link = self.connections.get(host).ok_or_else(|| format!("{host} is no longer connected"))?;
        let mut source = File::open(file).map_err(read_error)?;
        let total = source.metadata().map_err(read_error)?.len();
        let (mut upload, mut sent) = (Upload::start(&link, &bundle_file.file).await?, 0);
        loop {
            let mut chunk = Vec::new();
            source.by_ref().take(CHUNK_BYTES).read_to_end(&mut chunk).map_err(read_error)?;
            if chunk.is_empty() {
                return upload.finish().await;
            }
            sent += chunk.len();
            upload.send(chunk).await?;
            let what = format!("uploading {}, {} of {} MiB", bundle_file.source, sent >> 20, total >> 20);
            self.sink.event(Event::Progress { host: host.to_owned(), what });
        }
    }
}
