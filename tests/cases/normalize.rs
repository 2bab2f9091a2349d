//! Normalizes generated scripts for the expected results of cases: removes secrets and random
//! values, and replaces shared shell functions with their file name.

/// The secrets that every case has. Their values are predictable, so they can be found and
/// redacted.
pub(super) const SECRET_NAMES: [&str; 4] = ["etcd.root", "etcd.patroni", "postgres.rewind", "patroni.rest"];

pub(super) fn planted_value(name: &str) -> String {
    format!("planted-{}-value", name.replace('.', "-"))
}

/// Replaces the fixed parts of scripts with their names.
fn without_shared_code(script: &str) -> String {
    let mut text = script.replace(include_str!("../../src/component/etcd/api.sh"), "# etcd_api.sh\n");
    text = text.replace(include_str!("../../src/component/patroni/api.sh"), "# patroni_api.sh\n");
    text = text.replace(include_str!("../../src/component/k3s/manifest.sh"), "# manifest.sh\n");
    text = text.replace(include_str!("../../src/component/postgres/run_sql.sh"), "");
    text = text.replace(include_str!("../../src/playbook/resource/programs.sh"), "# programs.sh\n");
    if let Some((begin, end)) = text.find("mkdir -p hacluster_node").zip(text.rfind("\n}\nset -- ")) {
        text.replace_range(begin..end, "<modules>");
    }
    let blocker_query = include_str!("../../src/component/postgres/blocker.sql").replace('\'', r"'\''");
    text.replace(&format!("'{blocker_query}'"), "<blocker.sql>")
}

pub(super) fn normalize_script(script: &str) -> String {
    let mut text = without_shared_code(script);
    for name in SECRET_NAMES {
        text = text.replace(&planted_value(name), &format!("<{name}>"));
    }
    // Omit the `psql` command line, which is the same in every script.
    while let Some(begin) = text.find("setpriv ") {
        let end = text[begin..].find(" -d ").map_or(text.len(), |at| begin + at);
        text.replace_range(begin..end, "psql");
    }
    // Mask SCRAM verifiers, because their salt is derived from the CA key, which differs in every run.
    for begin in text.match_indices("'SCRAM-SHA-256$").map(|(at, _)| at).collect::<Vec<_>>().into_iter().rev()
    {
        let end = text[begin + 1..].find('\'').map_or(text.len(), |at| begin + 1 + at);
        text.replace_range(begin + 1..end, "<verifier>");
    }
    // Mask the fingerprint of the etcd password, because it depends on the CA key, which differs in every
    // run.
    for (at, _) in script.match_indices(" | hac_put /var/lib/hacluster/etcd-password-") {
        text = text.replace(&script[at.saturating_sub(64)..at], "<mark>");
    }
    // Mask the archive of the operator's files and its digest, because the secrets in it differ in every
    // run.
    for (before, after) in
        [("printf %s ", " | base64 -d | age "), ("printf %s '", "\n' | hac_put /srv/dumps/")]
    {
        if let Some(end) = text.find(after) {
            let begin = text[..end].rfind(before).map_or(end, |at| at + before.len());
            text.replace_range(begin..end, "<keyed>");
        }
    }
    // Mask etcd's cluster token, because it is derived from the CA, which differs in every run.
    if let Some((before, after)) = text.split_once("CLUSTER_TOKEN=") {
        let rest = after.split_once('\n').map_or("", |(_, rest)| rest);
        text = format!("{before}CLUSTER_TOKEN=<of the authority>\n{rest}");
    }
    while let Some(begin) = text.find("-----BEGIN ") {
        let label = text[begin + 11..].split("-----").next().unwrap_or_default().to_owned();
        let end_mark = format!("-----END {label}-----");
        let end = text.find(&end_mark).map_or(text.len(), |at| at + end_mark.len());
        text.replace_range(begin..end, &format!("<{label}>"));
    }
    text
}

/// Formats text as a multi-line TOML string, with as few escapes as possible.
pub(super) fn toml_multiline(text: &str) -> String {
    let text = text.trim_end();
    if text.contains("'''") {
        let escaped = text.replace('\\', "\\\\").replace("\"\"", "\"\\\"");
        format!("\"\"\"\n{escaped}\n\"\"\"")
    } else {
        format!("'''\n{text}\n'''")
    }
}
