//! Tests that following the hints of an invalid inventory leads to a valid inventory.

use std::fs;

use hacluster::base::problem::{Problem, Severity};
use hacluster::inventory;

use super::cases;
use super::fix::{apply, edits};
use crate::cli::{VALID_INVENTORY, inventory_with};

/// The limit on rounds of applying hints, which is more than any case needs. Without a limit, hints
/// that undo each other would loop forever.
const ROUNDS: usize = 6;

fn errors(bytes: &[u8]) -> Vec<Problem> {
    let problems = inventory::parse("cluster.toml", bytes).err().map(|problems| problems.0);
    problems.into_iter().flatten().filter(|problem| problem.severity == Severity::Error).collect()
}

/// Returns true if a comment in the case announces this error, which appears only after the other
/// errors are fixed.
fn is_announced(error: &Problem) -> bool {
    error.source.text.contains(&format!("# After the hints: {}", error.code))
}

/// Applies every hint that spells out an edit, until none is left. Returns the text and its errors.
fn follow_hints(mut errors: Vec<Problem>) -> Result<(String, Vec<Problem>), String> {
    let original: Vec<&str> = errors.iter().map(|error| error.code).collect();
    let mut text = errors[0].source.text.clone();
    for _ in 0..ROUNDS {
        let edits: Vec<_> = errors.iter().flat_map(edits).collect();
        if edits.is_empty() {
            return match errors.iter().find(|error| !original.contains(&error.code) && !is_announced(error)) {
                Some(new) => Err(format!("the hints lead to {new}")),
                None => Ok((text, errors)),
            };
        }
        text = apply(&errors[0].source.text, &edits);
        errors = self::errors(text.as_bytes());
    }
    Err(format!("the hints do not resolve {:?}", errors.first().map(ToString::to_string)))
}

#[test]
fn hints_lead_to_a_valid_file() {
    let (mut misleading, mut repaired) = (Vec::new(), 0);
    for case in cases() {
        let errors = errors(&fs::read(&case).unwrap());
        if errors.is_empty() {
            continue;
        }
        let is_spelled_out = errors.iter().all(|error| !edits(error).is_empty());
        let name = case.file_name().unwrap().display();
        match follow_hints(errors) {
            Ok((_, left)) if left.is_empty() => repaired += 1,
            Ok((_, left)) if is_spelled_out && !left.iter().all(is_announced) => {
                misleading.push(format!("{name}: still {}", left[0]));
            }
            Ok(_) => {}
            Err(reason) => misleading.push(format!("{name}: {reason}")),
        }
    }
    assert!(misleading.is_empty(), "{}", misleading.join("\n"));
    assert!(repaired > 80, "only {repaired} cases were repaired");
}

#[test]
fn hints_keep_what_the_user_meant() {
    for (wrong, right) in [
        (
            "[[postgres.user]]\nname = \"a\"\n[[postgres.users]]\nname = \"b\"\n",
            "[[postgres.user]]\nname = \"b\"",
        ),
        ("[backup]\nhost = \"192.168.15.102\"\n", "host = \"node2\""),
        ("[redis]\nhosts = [\"192.168.15.103\"]\n", "hosts = [\"node3\"]"),
        ("[Redis]\nMaxmemory_Policy = \"NoEviction\"\n", "[redis]\nmaxmemory_policy = \"noeviction\""),
    ] {
        let (text, left) = follow_hints(errors(inventory_with(wrong).as_bytes())).unwrap();
        assert!(left.is_empty() && text.contains(right), "{text}");
    }
}

#[test]
fn messages_name_the_cause() {
    let texts = [
        VALID_INVENTORY.replace("\"cold\"", "\"冷藏\""),
        inventory_with("[backup]\nhost = \"node1\"\nschedule = \"Sun 02:00\"\n"),
        format!("{VALID_INVENTORY}mode = \"session\"\n"),
        format!("{VALID_INVENTORY}maxmemory = \"1gb\"\n"),
        format!("{VALID_INVENTORY}[postgresql]\nport = 5440\n"),
        VALID_INVENTORY.replace("[cluster]", "[cluster]\nacknowledged_warnings = [\"w101\"]"),
        VALID_INVENTORY.replace("[cluster]", "[cluster]\nacknowledged_warnings = [\"HAC-E010\"]"),
    ];
    let shown = |text: &String| {
        let [error] = &errors(text.as_bytes())[..] else { panic!("not exactly one error:\n{text}") };
        format!("{error}\n  {}\n", error.help.as_deref().unwrap())
    };
    insta::assert_snapshot!(texts.iter().map(shown).collect::<String>(), @r#"
    cluster.toml:3:8: error[HAC-E030]: `cluster.name` is "冷藏": character 1, `冷`, is not allowed
      allowed characters: a-z, 0-9 and -
    cluster.toml:31:1: error[HAC-E010]: unknown key `schedule` in [backup]
      did you mean `full`?
    cluster.toml:29:1: error[HAC-E010]: unknown key `mode` in [timescaledb]
      do not just remove the line, which would change what is installed; run `fmt --upgrade` with hacluster 0.4.0
    cluster.toml:29:1: error[HAC-E010]: unknown key `maxmemory` in [timescaledb]
      remove the key, or use a valid one: enabled, hosts, version, port, database, owner, password, tls_san, metrics_port, parameters
    cluster.toml:29:2: error[HAC-E010]: unknown table `postgresql`
      move its keys to [postgres] and remove this header
    cluster.toml:3:26: error[HAC-E017]: "w101" is not the code of a warning
      write "HAC-W101"
    cluster.toml:3:26: error[HAC-E017]: "HAC-E010" is not the code of a warning
      remove the code from `acknowledged_warnings`; errors cannot be acknowledged and must be corrected
    "#);
}
