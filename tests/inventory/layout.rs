//! Tests for the canonical layout of inventories and for `hacluster fmt`.

use std::fs;
use std::path::Path;

use hacluster::inventory::format_inventory;
use toml::Table;

use super::cases;
use crate::cli::{TestProject, VALID_INVENTORY};

/// Returns every comment, including those that follow a value.
fn comments(text: &str) -> Vec<&str> {
    text.lines().filter_map(|line| line.find('#').map(|at| line[at..].trim_end())).collect()
}

#[test]
fn example_inventories_are_formatted() {
    let mut count = 0;
    for dir in ["inventories", "vagrant"] {
        for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(dir)).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|extension| extension == "toml") {
                let text = fs::read_to_string(&path).unwrap();
                assert_eq!(format_inventory(&text), text, "{}", path.display());
                count += 1;
            }
        }
    }
    assert!(count >= 7, "{count}");
}

#[test]
fn formatting_preserves_values_comments_and_order() {
    let mut count = 0;
    for case in cases() {
        let Ok(text) = String::from_utf8(fs::read(&case).unwrap()) else { continue };
        let text = text.trim_start_matches('\u{feff}');
        let Ok(values) = toml::from_str::<Table>(text) else { continue };
        let new = format_inventory(text);
        let name = case.file_name().unwrap().display();
        // Compare as text, because NaN is not equal to itself.
        let is_equal = toml::from_str::<Table>(&new).unwrap().to_string() == values.to_string();
        assert!(is_equal, "{name}:\n{new}");
        assert_eq!((comments(&new), &format_inventory(&new)), (comments(text), &new), "{name}");
        count += 1;
    }
    assert!(count >= 130, "{count}");
}

const UNFORMATTED: &str = r#"

   # ours
[cluster]

name='cold'#the first
 a."b c"  =  {x=1,y = [ 'q"' ,"]#",]}
[ network ]   # LAN
subnet="""a""""
# gateway = "192.168.15.1"
[[node]]
name = "a very long name that leaves no room" # here
since = 2026-12-01 10:00:00
roles = [ # two
  "a",
    "b" ]# last
x = {}


# spare
[[node]]
# one

address = ''
"#;

#[test]
fn an_unformatted_file_is_formatted() {
    insta::assert_snapshot!(format_inventory(UNFORMATTED), @r#"
    # ours
    [cluster]
    name    = "cold"                  #the first
    a."b c" = { x = 1, y = ['q"', "]#"] }

    [network]                         # LAN
    subnet = """a""""
    # gateway = "192.168.15.1"

    [[node]]
    name  = "a very long name that leaves no room"  # here
    since = 2026-12-01 10:00:00
    roles = [ # two
      "a",
        "b" ]                         # last
    x     = {}

    # spare
    [[node]]
    # one

    address = ""
    "#);
    assert_eq!(
        format_inventory(&UNFORMATTED.replace('\n', "\r\n")).replace('\r', ""),
        format_inventory(UNFORMATTED)
    );
}

#[test]
fn tables_and_dotted_keys_keep_their_order() {
    let text = "\u{feff}a.x=1\r\nb=2\r\na . 'y'={p.q=1,r=[],p.s=2}\r\n[t.'u]']\r\n[[v]]\r\n [ t ] # last";
    let expected = "a.x   = 1\nb     = 2\na.\"y\" = { p.q = 1, r = [], p.s = 2 }\n\n[t.\"u]\"]\n\n[[v]]\n\n";
    assert_eq!(format_inventory(text), format!("{expected}{:34}# last\n", "[t]"));
}

#[test]
fn invalid_toml_is_not_formatted() {
    assert_eq!(format_inventory("a=1\n[b"), "a=1\n[b");
}

#[test]
fn fmt_does_not_write_with_check_or_a_syntax_error() {
    let unformatted = VALID_INVENTORY.replace(" = ", "=").replace("[network]", "[network]\nnonsense=1");
    let project = TestProject::new(&unformatted);
    let contents = || fs::read_to_string(project.path().join("cluster.toml")).unwrap();
    let check = || project.run(&["fmt", "--check"]);
    let result = check();
    assert_eq!((result.code, contents()), (2, unformatted.clone()));
    assert_eq!(result.out, "cluster.toml is not formatted; run `hacluster fmt`.\n");
    let result = project.run(&["fmt"]);
    assert_eq!(
        (result.code, result.out.as_str(), contents()),
        (0, "Formatted cluster.toml.\n", format_inventory(&unformatted))
    );
    assert_eq!((check().code, project.run(&["-q", "fmt", "--check"]).out), (0, String::new()));
    let broken = format!("{unformatted}[postgres\n");
    fs::write(project.path().join("cluster.toml"), &broken).unwrap();
    let result = project.run(&["fmt"]);
    assert_eq!((result.code, contents()), (1, broken));
    assert!(result.err.contains("HAC-E001") && !result.err.contains("HAC-E010"), "{}", result.err);
    assert_eq!(fs::read_dir(project.path()).unwrap().count(), 1);
}
