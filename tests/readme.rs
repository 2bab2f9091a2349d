//! Every TOML block and every command of the README and of docs is what the program reads.

use clap::Parser as _;
use clap::error::ErrorKind;
use hacluster::cli::Cli;
use hacluster::inventory::{Inventory, Row, Who};
use hacluster::span::Source;
use hacluster::{inventory, playbook};

const README: &str = include_str!("../README.md");

/// The pages of docs, by their path.
fn pages() -> Vec<(String, String)> {
    let docs = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    let files = std::fs::read_dir(docs).unwrap().map(|entry| entry.unwrap().path());
    let pages = files.filter(|path| path.extension().is_some_and(|ending| ending == "md"));
    let page = |path: std::path::PathBuf| {
        let name = format!("docs/{}", path.file_name().unwrap().display());
        (name, std::fs::read_to_string(path).unwrap())
    };
    pages.map(page).collect()
}

/// README, the one of virtual machines, and the pages.
fn texts() -> Vec<(String, String)> {
    let own = [("README.md", README), ("vagrant/README.md", include_str!("../vagrant/README.md"))];
    own.map(|(name, text)| (name.to_owned(), text.to_owned())).into_iter().chain(pages()).collect()
}

/// Fenced blocks of one language, their indentation taken off.
fn blocks(text: &str, language: &str) -> Vec<String> {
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
    let first = blocks(README, "toml").remove(0);
    let of_page =
        |(name, text): (String, String)| blocks(&text, "toml").into_iter().map(move |b| (name.clone(), b));
    let blocks: Vec<(String, String)> = texts().into_iter().flat_map(of_page).collect();
    assert_eq!(blocks.len(), 38, "a block was added: this test reads all of them");
    for (name, block) in blocks {
        toml_block(&name, &block, &first);
    }
}

/// One without a cluster goes on from README's first one, one without a playbook's
/// head from a head.
fn toml_block(name: &str, block: &str, first: &str) {
    if block.starts_with("[patch]") {
        let mut files = hacluster::shipped::playbooks();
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
    let said = if text.contains("[playbook]") {
        playbook::parse(&Source::new(name, text.as_str())).err().map(|error| error.to_string())
    } else {
        inventory::parse(name, text.as_bytes()).err().map(|error| error.to_string())
    };
    assert_eq!(said, None, "{name}: {block}");
}

#[test]
fn readme_names_every_page() {
    let pages = pages();
    assert!(!pages.is_empty());
    for (name, _) in pages {
        assert!(README.contains(&format!("]({name})")), "README links {name} nowhere");
    }
}

/// As GitHub makes it of a heading.
fn anchor(heading: &str) -> String {
    let kept = heading.trim().to_lowercase().replace(' ', "-");
    kept.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
}

#[test]
fn every_link_leads_to_a_heading_that_is_there() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut links = 0;
    for (name, text) in texts() {
        let folder = root.join(&name).parent().unwrap().to_owned();
        let targets = text.split("](").skip(1).filter_map(|rest| rest.split_once(')')).map(|(link, _)| link);
        for link in targets.filter(|link| !link.starts_with("http")) {
            let (page, heading) = link.split_once('#').unwrap_or((link, ""));
            let path = if page.is_empty() { root.join(&name) } else { folder.join(page) };
            let there =
                std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{name}: {link}: {error}"));
            let mut headings =
                there.lines().filter(|line| line.starts_with('#')).map(|l| l.trim_start_matches('#'));
            assert!(heading.is_empty() || headings.any(|line| anchor(line) == heading), "{name}: {link}");
            links += 1;
        }
    }
    assert!(links > 20, "{links}");
}

/// The file of the quick start, with the address that the README speaks of.
#[test]
fn readme_shows_an_error_as_it_is() {
    let place = tempfile::tempdir().unwrap();
    let file = blocks(README, "toml").remove(0).replace("192.168.15.200", "192.168.51.200");
    std::fs::write(place.path().join("cluster.toml"), file).unwrap();
    let mut validate = std::process::Command::new(env!("CARGO_BIN_EXE_hacluster"));
    let said = validate.arg("validate").current_dir(place.path()).output().unwrap();
    let shown = README.split("```text\n").nth(2).unwrap().split("```").next().unwrap();
    assert!(String::from_utf8(said.stderr).unwrap().contains(shown.trim_end()), "{shown}");
}

#[test]
fn readme_is_read_to_its_end() {
    assert!(README.lines().count() < 200, "move a subject to a page of its own below docs/");
}

#[test]
fn every_command_is_one_the_program_takes() {
    let said = |text: &str| -> Vec<String> {
        let fenced = blocks(text, "sh").join("\n");
        let inline = text.split('`').skip(1).step_by(2);
        fenced.lines().chain(inline).map(str::to_owned).collect()
    };
    let lines: Vec<String> = texts().iter().flat_map(|(_, text)| said(text)).collect();
    let commands: Vec<&String> =
        lines.iter().filter(|line| line.starts_with("hacluster ") && !line.contains("COMMAND")).collect();
    assert!(commands.len() >= 10, "{commands:?}");
    for line in commands {
        // What stands in quotes is one word.
        let line = line.split(" >").next().unwrap();
        let parts = line.split('\'').enumerate();
        let words: Vec<&str> = parts
            .flat_map(|(at, part)| if at % 2 == 0 { part.split_whitespace().collect() } else { vec![part] })
            .collect();
        let mut parsed = Cli::try_parse_from(&words);
        // In the table a command stands alone, without what it needs to run.
        if let Err(error) = &parsed
            && error.kind() == ErrorKind::MissingRequiredArgument
        {
            parsed = Cli::try_parse_from(words.iter().copied().chain(["--help"]));
            assert_eq!(parsed.unwrap_err().kind(), ErrorKind::DisplayHelp, "{line}");
            continue;
        }
        assert!(parsed.is_ok(), "{line}: {}", parsed.unwrap_err());
    }
}

/// Messages send people to commands that are there.
#[test]
fn messages_name_commands_of_the_program() {
    let mut named = 0;
    for (name, text) in crate::house::files("src") {
        for rest in text.split("`hacluster ").skip(1) {
            let command = rest.split('`').next().unwrap_or_default();
            let words = ["hacluster"]
                .into_iter()
                .chain(command.split_whitespace().take_while(|word| !word.starts_with(['|', '<'])));
            let parsed = Cli::try_parse_from(words.chain(["--help"])).unwrap_err();
            // A value may be a placeholder.
            let known = matches!(parsed.kind(), ErrorKind::DisplayHelp | ErrorKind::ValueValidation);
            assert!(known, "{name}: {command}: {parsed}");
            named += 1;
        }
    }
    assert!(named > 20, "{named}");
}

#[test]
fn every_script_it_names_is_there() {
    let scripts = [
        "tests/demo",
        "tests/all",
        "tests/lab/lab",
        "tests/bench/run",
        "tests/fuzz/run",
        "tests/mutants/run",
        ".ci/release",
        ".ci/deny.toml",
        "inventories/cold-storage.toml",
    ];
    for script in scripts {
        assert!(texts().iter().any(|(_, text)| text.contains(script)), "{script}");
        assert!(std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join(script).is_file(), "{script}");
    }
}

/// A row of the map of ports as README shows it, with the numbers of the worked example.
fn port_row(row: &Row, inventory: &Inventory) -> String {
    let who = |who: &Who| match who {
        Who::Role(role) => format!("hosts with `{role}`"),
        Who::Operators => "`firewall.ssh_from`".to_owned(),
        Who::Clients => "`postgres.allow`, `[[postgres.hba]]`".to_owned(),
        Who::Lan => "the LAN".to_owned(),
        Who::Pods => "pods".to_owned(),
    };
    let number = inventory.number(row).unwrap();
    let port = if row.protocol == "vrrp" {
        format!("VRRP ({number})")
    } else {
        format!("{number}/{}", row.protocol)
    };
    let key = row.key().map(|key| format!(" `{key}`")).unwrap_or_default();
    let from: Vec<String> = row.from.iter().map(who).collect();
    let from = if from.is_empty() { "nobody".to_owned() } else { from.join(", ") };
    format!("| {port}{key} | {} | `{}` | {from} | {} |", row.service, row.on, row.why)
}

#[test]
fn the_table_of_ports_is_the_map() {
    let text = include_str!("../inventories/cold-storage.toml");
    let inventory = inventory::parse("cold-storage.toml", text.as_bytes()).unwrap();
    let expected: Vec<String> =
        inventory::Catalog::built_in().ports().map(|row| port_row(row, &inventory)).collect();
    let page = include_str!("../docs/firewall.md");
    let (_, table) = page.split_once("| port | what listens |").unwrap();
    let found: Vec<&str> = table.lines().skip(2).take_while(|line| line.starts_with('|')).collect();
    assert!(found == expected, "the table of ports should be:\n{}", expected.join("\n"));
}
