//! Builds authenticated requests to Patroni's REST API. They use a client certificate and a
//! password, which curl reads from standard input.

use crate::base::shell::quote;
use crate::facts::services::rest::curl_quoted;
use crate::secrets::secret::Secret;

/// The shell functions that query the state of members.
pub(crate) const PATRONI_API: &str = include_str!("api.sh");

/// Returns a script that succeeds once the local PostgreSQL is the primary or is streaming.
pub(crate) fn wait_until_running_script(seconds: u32, port: u16) -> String {
    format!("{PATRONI_API}\npatroni_runs {seconds} /etc/patroni/tls/ca.crt https://127.0.0.1:{port}")
}

/// The URL and credentials for requests to the local Patroni.
pub(crate) struct PatroniClient<'a> {
    /// The URL of the REST API, such as `https://127.0.0.1:8008`.
    pub url: &'a str,
    pub ca: &'a str,
    /// The path of the client certificate and key, without the extension.
    pub identity: &'a str,
    /// The passwords to try, newest first. Patroni may still have an old one, because it reloads
    /// its settings only once per loop.
    pub passwords: &'a [Secret],
}

impl PatroniClient<'_> {
    /// Returns a command that sends `body` and prints the response. The command fails on an HTTP
    /// error.
    pub(crate) fn request_command(&self, method: &str, path: &str, body: &str, seconds: u32) -> String {
        let request = format!(
            "curl -qsS --fail-with-body -m {seconds} -K - -X {method} --data-binary @\"$body\" --cacert {ca} --cert {cert} --key {key} {url}",
            ca = quote(self.ca),
            cert = quote(&format!("{}.crt", self.identity)),
            key = quote(&format!("{}.key", self.identity)),
            url = quote(&format!("{}{path}", self.url)),
        );
        let attempt = |secret: &Secret| {
            let password = quote(&curl_quoted(secret.expose()));
            format!("printf 'user = \"patroni:%s\"\\n' {password} | {request}")
        };
        let attempts = self.passwords.iter().map(attempt).collect::<Vec<_>>().join(" || ");
        format!(
            "umask 077; body=$(mktemp \"${{HAC_TMP:-/run}}/hacluster.XXXXXX\"); trap 'rm -f \"$body\"' EXIT\n\
             printf %s {} >\"$body\"\n{{ {attempts}; }}",
            quote(body)
        )
    }
}
