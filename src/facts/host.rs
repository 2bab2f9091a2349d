//! Builds the Perl program that collects the basic facts of a host, excluding its services.

use std::fmt::Write as _;

use super::needs::Needs;
use super::task::perl_literal;
use crate::facts::reading::NOT_FOUND_STATUS;

/// The directory in which hacluster keeps its state on a host.
pub const HOST_STATE_DIR: &str = "/var/lib/hacluster";
/// The name of the ledger file in [`HOST_STATE_DIR`].
pub const LEDGER_FILE: &str = "ledger.json";
/// The name of the file that holds the key for the ledger's HMACs.
pub const LEDGER_KEY_FILE: &str = "ledger.key";

/// The size limit for displaying a file's content. A larger file is assumed to be data rather than
/// configuration, and is not read in full.
pub const MAX_DISPLAY_BYTES: usize = 1 << 20;

/// The Perl program that reads the basic facts. It must follow its [`settings`].
pub(super) const PROGRAM: &str =
    concat!(include_str!("identity.pl"), include_str!("hardware.pl"), include_str!("host.pl"));

/// Returns the variables that tell the program what to read.
pub(super) fn settings(needs: &Needs, nonce: &str, seconds: u64) -> String {
    let lists = [
        ("packages", &needs.packages),
        ("units", &needs.units),
        ("sysctls", &needs.sysctls),
        ("users", &needs.users),
        ("groups", &needs.groups),
        ("paths", &needs.paths),
        ("contents", &needs.contents),
        ("entries", &needs.entries),
        ("hashes", &needs.hashes),
    ];
    let mut text = format!(
        "my ($nonce, $seconds, $missing, $shown) = ({}, {seconds}, {NOT_FOUND_STATUS}, {});\n\
         my ($state, $run, %asked) = ('{HOST_STATE_DIR}', '/run/hacluster');\n\
         @ENV{{qw(LC_ALL QUOTING_STYLE TZ)}} = qw(C literal UTC0);\n",
        perl_literal(nonce),
        MAX_DISPLAY_BYTES + 1
    );
    for (name, items) in lists.into_iter().filter(|(_, items)| !items.is_empty()) {
        let items: Vec<String> = items.iter().map(|item| perl_literal(item)).collect();
        let _ = writeln!(text, "$asked{{{name}}} = [{}];", items.join(","));
    }
    text
}
