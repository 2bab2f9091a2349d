//! Tests that the TOML blocks, commands and links in the README and the docs are valid.

use std::path::Path;

use clap::Parser as _;
use clap::error::ErrorKind;
use hacluster::base::span::Source;
use hacluster::cmd::cli::Cli;
use hacluster::inventory::{AllowedClients, Inventory, PortRule};
use hacluster::{inventory, playbook};

/// Returns the path and text of each page in `dir` and its subdirectories.
fn pages_in(dir: &str) -> Vec<(String, String)> {
    let mut pages = Vec::new();
    for entry in std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(dir)).unwrap() {
        let path = entry.unwrap().path();
        let name = format!("{dir}/{}", path.file_name().unwrap().display());
        if path.is_dir() {
            pages.extend(pages_in(&name));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push((name, std::fs::read_to_string(path).unwrap()));
        }
    }
    pages
}

fn read_page(name: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(name)).unwrap()
}

/// Returns the path and text of every page of the manual.
fn all_documents() -> Vec<(String, String)> {
    let names = [
        "README.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "ARCHITECTURE.md",
        "SECURITY.md",
        "vagrant/README.md",
    ];
    names.map(|name| (name.to_owned(), read_page(name))).into_iter().chain(pages_in("docs")).collect()
}

/// Returns the fenced code blocks of one language, with their indentation removed.
fn fenced_blocks(text: &str, language: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut open: Option<String> = None;
    for line in text.lines().map(str::trim_start) {
        match (&mut open, line.strip_prefix("```")) {
            (None, Some(tag)) if tag == language => open = Some(String::new()),
            (Some(text), Some(_)) => {
                found.push(std::mem::take(text));
                open = None;
            }
            (Some(text), None) => {
                text.push_str(line);
                text.push('\n');
            }
            _ => {}
        }
    }
    found
}

#[test]
fn every_toml_block_is_an_inventory_or_a_playbook() {
    assert_toml_blocks_parse(all_documents());
}

#[test]
fn apply_accepts_every_complete_inventory_in_the_guides() {
    let mut inventories = 0;
    for (name, text) in pages_in("docs/guides") {
        for block in fenced_blocks(&text, "toml").iter().filter(|block| block.contains("[cluster]")) {
            let inventory = inventory::parse(&name, block.as_bytes()).unwrap();
            assert!(inventory.open_choices().is_empty(), "{name}: {:?}", inventory.open_choices());
            inventories += 1;
        }
    }
    assert!(inventories >= 4, "{inventories}");
}

pub(crate) fn assert_toml_blocks_parse(pages: impl IntoIterator<Item = (String, String)>) {
    // Some fragments name a NAS.
    let nas = "[truenas]\nname = \"nas\"\naddress = \"192.168.15.50\"\n\n[vip]";
    let first = fenced_blocks(&read_page("README.md"), "toml").remove(0).replace("[vip]", nas);
    let of_page = |(name, text): (String, String)| {
        fenced_blocks(&text, "toml").into_iter().map(move |b| (name.clone(), b))
    };
    let blocks: Vec<(String, String)> = pages.into_iter().flat_map(of_page).collect();
    assert_ne!(blocks, []);
    for (name, block) in blocks {
        assert_toml_block_parses(&name, &block, &first);
    }
}

/// Asserts that a TOML block parses as an inventory or a playbook.
///
/// An inventory fragment is appended to the start of `first`, the README's first inventory. Bare
/// steps get a playbook header.
fn assert_toml_block_parses(name: &str, block: &str, first: &str) {
    if block.starts_with("[patch]") {
        let mut files = hacluster::base::builtin::playbooks();
        files.insert("patch.toml".to_owned(), Source::new(name, block));
        assert_eq!(playbook::read(&files).err().map(|error| error.to_string()), None, "{name}: {block}");
        return;
    }
    let head = "[playbook]\nname = \"mine\"\ntitle = \"mine\"\non = \"base\"\n";
    let text = match block {
        _ if block.contains("[playbook]") || block.contains("[cluster]") => block.to_owned(),
        _ if block.contains("[[step]]") => format!("{head}{block}"),
        _ => format!("{}{block}", first.split(block.lines().next().unwrap()).next().unwrap()),
    };
    let parse_error = if text.contains("[playbook]") {
        playbook::parse(&Source::new(name, text.as_str())).err().map(|error| error.to_string())
    } else {
        inventory::parse(name, text.as_bytes()).err().map(|error| error.to_string())
    };
    assert_eq!(parse_error, None, "{name}: {block}");
}

#[test]
fn the_index_links_to_every_page() {
    let index = read_page("docs/README.md");
    for (name, _) in pages_in("docs") {
        let link = format!("]({})", name.trim_start_matches("docs/"));
        assert!(name == "docs/README.md" || index.contains(&link), "docs/README.md does not link to {name}");
    }
}

/// Returns the anchor that GitHub generates for a heading.
fn anchor(heading: &str) -> String {
    let kept = heading.trim().to_lowercase().replace(' ', "-");
    kept.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

#[test]
fn every_link_points_to_an_existing_page_and_heading() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut links = 0;
    for (name, text) in all_documents() {
        let dir = root.join(&name).parent().unwrap().to_owned();
        let targets = text.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(link, _)| link);
        for link in targets.filter(|link| !link.starts_with("http")) {
            let (page, heading) = link.split_once('#').unwrap_or((link, ""));
            let path = if page.is_empty() { root.join(&name) } else { dir.join(page) };
            let target = std::fs::read(&path).unwrap_or_else(|error| panic!("{name}: {link}: {error}"));
            let target_text = String::from_utf8_lossy(&target);
            let mut headings =
                target_text.lines().filter(|line| line.starts_with('#')).map(|l| l.trim_start_matches('#'));
            assert!(heading.is_empty() || headings.any(|line| anchor(line) == heading), "{name}: {link}");
            links += 1;
        }
    }
    assert!(links > 20, "{links}");
}

/// Validates the quick start's inventory with the wrong address that the tutorial uses as an example.
#[test]
fn the_error_in_the_tutorial_matches_the_real_output() {
    let dir = tempfile::tempdir().unwrap();
    let file =
        fenced_blocks(&read_page("README.md"), "toml").remove(0).replace("192.168.15.200", "192.168.51.200");
    std::fs::write(dir.path().join("cluster.toml"), file).unwrap();
    let mut validate = std::process::Command::new(env!("CARGO_BIN_EXE_hacluster"));
    let output = validate.arg("validate").current_dir(dir.path()).output().unwrap();
    let page = read_page("docs/getting-started/tutorial.md");
    let shown = page.split("```").find_map(|block| block.strip_prefix("text\nHAC-E022")).unwrap();
    assert!(String::from_utf8(output.stderr).unwrap().contains(shown.trim_end()), "{shown}");
}

#[test]
fn every_documented_command_parses() {
    let code_lines = |text: &str| -> Vec<String> {
        let fenced = fenced_blocks(text, "sh").join("\n");
        let inline = text.split('`').skip(1).step_by(2);
        fenced.lines().chain(inline).map(str::to_owned).collect()
    };
    let lines: Vec<String> = all_documents().iter().flat_map(|(_, text)| code_lines(text)).collect();
    let commands: Vec<&String> =
        lines.iter().filter(|line| line.starts_with("hacluster ") && !line.contains("COMMAND")).collect();
    assert!(commands.len() >= 10, "{commands:?}");
    for line in commands {
        // Text in quotes is one argument.
        let line = line.split(" >").next().unwrap().split(" < ").next().unwrap();
        let line = line.split(" | ").next().unwrap();
        let parts = line.split(if line.contains('\'') { '\'' } else { '"' }).enumerate();
        let args: Vec<&str> = parts
            .flat_map(|(at, part)| if at % 2 == 0 { part.split_whitespace().collect() } else { vec![part] })
            .collect();
        let mut parsed = Cli::try_parse_from(&args);
        // The table of commands lists each command without its required arguments.
        if let Err(error) = &parsed
            && error.kind() == ErrorKind::MissingRequiredArgument
        {
            parsed = Cli::try_parse_from(args.iter().copied().chain(["--help"]));
            assert_eq!(parsed.unwrap_err().kind(), ErrorKind::DisplayHelp, "{line}");
            continue;
        }
        assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
    }
}

/// Every command that a message or comment in the sources suggests must exist.
#[test]
fn messages_suggest_only_existing_commands() {
    let mut named = 0;
    for (name, text) in crate::architecture::rust_files("src") {
        for rest in text.split("`hacluster ").skip(1) {
            let command = rest.split('`').next().unwrap_or_default();
            let args = ["hacluster"]
                .into_iter()
                .chain(command.split_whitespace().take_while(|word| !word.starts_with(['|', '<'])));
            // After `--`, the flag is an argument of a valid command.
            let Err(parsed) = Cli::try_parse_from(args.chain(["--help"])) else { continue };
            // An invalid value is accepted, because the value may be a placeholder.
            let known = matches!(parsed.kind(), ErrorKind::DisplayHelp | ErrorKind::ValueValidation);
            assert!(known, "{name}: {command}: {parsed}");
            named += 1;
        }
    }
    assert!(named > 20, "{named}");
}

#[test]
fn documented_scripts_exist() {
    let scripts = [
        "tests/demo",
        "tests/all",
        "tests/lab/lab",
        "tests/bench/run",
        "tests/fuzz/run",
        ".ci/release",
        ".ci/deny.toml",
        "inventories/cold-storage.toml",
    ];
    for script in scripts {
        assert!(all_documents().iter().any(|(_, text)| text.contains(script)), "{script}");
        assert!(Path::new(env!("CARGO_MANIFEST_DIR")).join(script).is_file(), "{script}");
    }
}

/// Formats a row of the port map as `docs/reference/ports.md` shows it, with the port numbers of
/// `inventory`.
fn port_row(row: &PortRule, inventory: &Inventory) -> String {
    let who = |who: &AllowedClients| match who {
        AllowedClients::Role(role) => format!("hosts with `{role}`"),
        AllowedClients::SshUsers => "`firewall.ssh_from`".to_owned(),
        AllowedClients::Operators => "`firewall.admin_from`".to_owned(),
        AllowedClients::Clients => "`postgres.allow`, `[[postgres.hba]]`".to_owned(),
        AllowedClients::Lan => "the LAN".to_owned(),
        AllowedClients::Pods => "pods".to_owned(),
        AllowedClients::Anyone => "anyone".to_owned(),
    };
    let port = match (row.protocol, inventory.number(row)) {
        ("vrrp", _) => "VRRP (112)".to_owned(),
        (protocol, Some(number)) => format!("{number}/{protocol}"),
        (_, None) if row.name == "postgres-branches" => "15450-15457/tcp".to_owned(),
        (_, None) => "`app.node_port`".to_owned(),
    };
    let key = row.key().map_or_default(|key| format!(" `{key}`"));
    let from: Vec<String> = row.from.iter().map(who).collect();
    let from = if from.is_empty() { "none".to_owned() } else { from.join(", ") };
    format!("| {port}{key} | {} | `{}` | {from} | {} |", row.service, row.on, row.why)
}

#[test]
fn the_documented_port_table_matches_the_port_map() {
    let text = include_str!("../inventories/cold-storage.toml");
    let inventory = inventory::parse("cold-storage.toml", text.as_bytes()).unwrap();
    let expected: Vec<String> =
        inventory::Catalog::built_in().ports().map(|row| port_row(row, &inventory)).collect();
    let page = read_page("docs/reference/ports.md");
    let (before, table) = page.split_once("|---|---|---|---|---|\n").unwrap();
    let after = table.split_once("\n\n").unwrap().1;
    let current = format!("{before}|---|---|---|---|---|\n{}\n\n{after}", expected.join("\n"));
    crate::reference::assert_page_is_current("reference/ports.md", &current);
}
