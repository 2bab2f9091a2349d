//! Finds the files that override a managed kernel setting at boot.

use std::collections::BTreeMap;

use crate::facts::{Fact, Facts};
use crate::playbook::resource::Sysctl;

/// The command that prints the sysctl files in the order in which they apply, each after a `# PATH` line.
pub(crate) const FILES_QUERY: &str = "/usr/lib/systemd/systemd-sysctl --no-pager --cat-config";

/// The file name prefix of hacluster's own sysctl files.
const OWN_PREFIX: &str = "60-hacluster-";

/// Returns a remark for each of `settings` that a later file sets to another value.
pub(crate) fn override_remarks(host: &str, settings: &[&Sysctl], facts: &Facts) -> Vec<String> {
    let Some(output) = facts.query_outputs.get(FILES_QUERY).and_then(Fact::present) else {
        return Vec::new();
    };
    let assignments = later_assignments(output);
    let remark = |setting: &&Sysctl| {
        let (file, value) = assignments.get(&setting.key)?;
        let differs = !value.split_whitespace().eq(setting.value.split_whitespace());
        differs.then(|| {
            format!(
                "{host}: {file} sets {} = {value}, which overrides {} at every boot; remove that line",
                setting.key, setting.value
            )
        })
    };
    settings.iter().filter_map(remark).collect()
}

/// Returns the file and value of each key's last assignment in the files that apply after hacluster's.
fn later_assignments(output: &str) -> BTreeMap<String, (&str, &str)> {
    let (mut assignments, mut file) = (BTreeMap::new(), "");
    for line in output.lines().map(str::trim) {
        if let Some(path) = parse_file_header(line) {
            file = path;
        }
        let name = file.rsplit('/').next().unwrap_or_default();
        let is_later = name > OWN_PREFIX && !name.starts_with(OWN_PREFIX);
        if let Some((key, value)) = line.split_once('=').filter(|_| is_later && !line.starts_with(['#', ';']))
        {
            assignments.insert(dotted_key(key), (file, value.trim()));
        }
    }
    assignments
}

/// Returns the path in a `# PATH` or `# PATH -> TARGET` line.
fn parse_file_header(line: &str) -> Option<&str> {
    let path = line.strip_prefix("# ")?.split(" -> ").next()?;
    (path.starts_with('/') && path.contains("/sysctl.d/") && !path.contains(' ')).then_some(path)
}

/// Normalizes a key. A leading `-` only suppresses errors, and if the first separator is a slash,
/// dots and slashes are swapped.
fn dotted_key(key: &str) -> String {
    let key = key.trim().trim_start_matches('-');
    let is_path = key.chars().find(|c| ['.', '/'].contains(c)) == Some('/');
    let swap = |c| match c {
        '/' if is_path => '.',
        '.' if is_path => '/',
        c => c,
    };
    key.chars().map(swap).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_later_file_with_another_value_is_named() {
        let output = "# /usr/lib/sysctl.d/50-default.conf\nvm.early = 9\n\n\
            # /etc/sysctl.d/60-hacluster-base.conf\nvm.own = 9\n\n\
            # /etc/sysctl.d/70-tuning.conf\nvm.swappiness = 30\nvm.same = 9\n# vm.comment = 9\n\n\
            # /etc/sysctl.d/99-sysctl.conf -> /etc/sysctl.conf\n-vm/swappiness=60\nvm.same = 1\n";
        let answer = (FILES_QUERY.to_owned(), Fact::Present(output.to_owned()));
        let facts = Facts { query_outputs: [answer].into(), ..Facts::default() };
        let settings = ["early", "own", "same", "comment", "swappiness"]
            .map(|name| Sysctl { key: format!("vm.{name}"), value: "1".to_owned() });
        let expected = "a: /etc/sysctl.d/99-sysctl.conf sets vm.swappiness = 60, which overrides 1 at every \
                        boot; remove that line";
        assert_eq!(override_remarks("a", &settings.each_ref(), &facts), [expected]);
    }
}
