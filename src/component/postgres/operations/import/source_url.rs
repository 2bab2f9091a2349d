//! Validation of the source's URL. The import agent parses the URL with libpq.

use crate::report::error::{Failure, Reason};

/// Rejects a URL that has another scheme or contains a password. The errors do not repeat the URL.
pub(crate) fn check_source_url(url: &str) -> Result<(), Failure> {
    let Some(rest) = url.strip_prefix("postgresql://").or_else(|| url.strip_prefix("postgres://")) else {
        return Err(Failure::new(Reason::Usage, "the source is not a PostgreSQL URL")
            .hint("write it as postgresql://USER@HOST:PORT/DATABASE"));
    };
    let has_password = rest.rsplit_once('@').is_some_and(|(user, _)| user.contains(':'));
    if has_password || rest.contains("password=") {
        let message = "the source URL contains a password, which other users of this machine can see";
        return Err(Failure::new(Reason::Usage, message)
            .hint("remove the password from the URL, and enter it at the prompt or set PGPASSWORD"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_rejected_without_being_repeated() {
        for url in [
            "postgresql://app:hunter2@db/shop",
            "postgresql://app:a/b@hunter2@db/shop",
            "postgres://app@db/shop?sslmode=require&password=hunter2",
            "host=db password=hunter2",
        ] {
            let failure = check_source_url(url).unwrap_err();
            assert_eq!(failure.reason, Reason::Usage);
            assert!(!format!("{failure:?}").contains("hunter2"));
        }
    }

    #[test]
    fn a_port_is_not_taken_for_a_password() {
        check_source_url("postgresql://app@db:5433/shop?sslmode=require").unwrap();
        check_source_url("postgres://app@[fd00::1]:5432/shop").unwrap();
    }
}
