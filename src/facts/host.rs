//! Builds the Perl program that collects the basic facts of a host, excluding its services.

use std::fmt::Write as _;

use super::needs::{Needs, Trusted};
use super::question::SECTION_SECONDS;
use crate::reading::NOT_THERE;

/// The directory in which hacluster keeps its state on a host.
pub const STATE: &str = "/var/lib/hacluster";
/// The name of the ledger file in [`HOST_STATE_DIR`].
pub const LEDGER: &str = "ledger.json";
/// The name of the file that holds the key for the ledger's HMACs.
pub const LEDGER_KEY: &str = "ledger.key";

/// The size limit for displaying a file's content. A larger file is assumed to be data rather than
/// configuration, and is not read in full.
pub const LARGEST_SHOWN: usize = 1 << 20;

/// Returns the text of the program. Parts that `needs` does not require are omitted, because Perl
/// compiles all the code that it receives.
pub(super) fn program(needs: &Needs, nonce: &str) -> String {
    let lists = [
        ("packages", &needs.packages, include_str!("packages.pl")),
        ("units", &needs.units, include_str!("units.pl")),
        ("sysctls", &needs.sysctls, ""),
        ("users", &needs.users, ""),
        ("groups", &needs.groups, ""),
        ("paths", &needs.paths, ""),
        ("contents", &needs.contents, ""),
        ("entries", &needs.entries, ""),
        ("hashes", &needs.hashes, ""),
    ];
    let sums = match needs.trusted {
        Trusted::Nothing => "",
        Trusted::Downloads => r#""$state/sums""#,
        Trusted::All => r#""$state/sums", "$run/sums""#,
    };
    let mut text = format!(
        "my ($nonce, $seconds, $missing, $shown) = ({}, {SECTION_SECONDS}, {NOT_THERE}, {});\n\
         my ($state, $run, %asked) = ('{STATE}', '/run/hacluster');\n\
         my @sums = ({sums});\n\
         @ENV{{qw(LC_ALL QUOTING_STYLE TZ)}} = qw(C literal UTC0);\n",
        literal(nonce),
        LARGEST_SHOWN + 1
    );
    for (name, items, part) in lists.into_iter().filter(|(_, items, _)| !items.is_empty()) {
        let items: Vec<String> = items.iter().map(|item| literal(item)).collect();
        let _ = write!(text, "$asked{{{name}}} = [{}];\n{part}", items.join(","));
    }
    text + include_str!("identity.pl") + include_str!("host.pl")
}

/// Quotes `text` as a Perl string expression. Newlines are escaped because Perl drops a carriage
/// return that precedes a literal newline.
fn literal(text: &str) -> String {
    let quoted = text.replace('\\', r"\\").replace('\'', r"\'");
    format!("'{}'", quoted.replace('\n', r#"'."\n".'"#))
}
