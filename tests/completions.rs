//! Tests of the completion script in Bash, which runs the binary for its candidates.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::cli::{TestProject, VALID_INVENTORY, decode_output};

const COMPLETE: &str = r#"PATH=$0; . <(hacluster completions bash)
COMP_WORDS=(hacluster "$@") COMP_CWORD=$# COMP_TYPE=9
_clap_complete_hacluster hacluster "${!#}"; echo "${COMPREPLY[*]}""#;

fn candidates(project: &TestProject, line: &str) -> String {
    let directory = Path::new(env!("CARGO_BIN_EXE_hacluster")).parent().unwrap();
    let mut bash = Command::new("/bin/bash");
    bash.args(["-c", COMPLETE]).arg(directory).args(line.split(' ')).current_dir(project.path()).env_clear();
    decode_output(bash.env("HOME", project.path()).output().unwrap()).out.trim().to_owned()
}

#[test]
fn commands_flags_nodes_and_applications_are_completed() {
    let app = "[docker]\n[[app]]\nname = \"shop\"\nimage = \"shop:1\"\n";
    let project = TestProject::new(&format!("{VALID_INVENTORY}\n{app}"));
    fs::write(project.path().join("other.toml"), VALID_INVENTORY.replace("\"node1\"", "\"db\"\nunknown = 1"))
        .unwrap();
    for (line, expected) in [
        ("drif", "drift-check"),
        ("apply --auto", "--auto-approve"),
        ("ssh n", "node1 node2 node3"),
        ("node drain n", "node1 node2 node3"),
        ("plan --on node1,node2", "node1,node2"),
        ("exec --app ", "shop"),
        ("--file = oth", "other.toml"),
        ("-f ~/other.toml plan --on = d", "db"),
        ("-f other.toml switchover d", "db"),
        ("--file missing.toml ssh n", ""),
    ] {
        assert_eq!(candidates(&project, line), expected, "{line}");
    }
}
