//! The name of the user who runs hacluster.

use std::process::{Command, Stdio};

/// Returns the name of this process's user. cron and containers do not set `USER`.
pub fn user_name() -> Option<String> {
    let from_id = || {
        let output = Command::new("id").arg("-un").stderr(Stdio::null()).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    std::env::var("USER").ok().filter(|name| !name.is_empty()).or_else(from_id)
}
