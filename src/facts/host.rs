//! Owns the Perl program that reads a host, all but its services.
//! Must not know how it gets there nor how its answer is read.

use std::fmt::Write as _;

use super::needs::{Needs, Trusted};
use super::question::SECTION_SECONDS;
use crate::reading::NOT_THERE;

/// Where a host keeps what hacluster remembers there.
pub const STATE: &str = "/var/lib/hacluster";
/// The ledger's file name in [`STATE`].
pub const LEDGER: &str = "ledger.json";
/// The key of its HMACs.
pub const LEDGER_KEY: &str = "ledger.key";

/// A file above this is data, not configuration: no more of it is read to be shown.
pub const LARGEST_SHOWN: usize = 1 << 20;

/// Its text. It has only the parts that `needs` asks for: Perl compiles all that it gets.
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

/// Any text as Perl reads it back. Line ends are spelled out: Perl drops a return before one.
fn literal(text: &str) -> String {
    let quoted = text.replace('\\', r"\\").replace('\'', r"\'");
    format!("'{}'", quoted.replace('\n', r#"'."\n".'"#))
}
