//! The one layout of inventories: ours have it, and what it does to others.

use std::fs;
use std::path::Path;

use hacluster::inventory::format_inventory;
use toml::Table;

use super::cases;
use crate::cli::{TestProject, VALID_INVENTORY};

/// Each comment, however far in it stands.
fn comments(text: &str) -> Vec<&str> {
    text.lines().filter_map(|line| line.find('#').map(|at| line[at..].trim_end())).collect()
}

#[test]
fn shipped_inventories_are_laid_out() {
    let mut all = 0;
    for folder in ["inventories", "vagrant"] {
        for entry in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|ending| ending == "toml") {
                let text = fs::read_to_string(&path).unwrap();
                assert_eq!(format_inventory(&text), text, "{}", path.display());
                all += 1;
            }
        }
    }
    assert!(all >= 7, "{all}");
}

#[test]
fn values_comments_and_order_stay() {
    let mut all = 0;
    for case in cases() {
        let Ok(text) = String::from_utf8(fs::read(&case).unwrap()) else { continue };
        let text = text.trim_start_matches('\u{feff}');
        let Ok(values) = toml::from_str::<Table>(text) else { continue };
        let new = format_inventory(text);
        let name = case.file_name().unwrap().display();
        // Not a number is unlike itself.
        let alike = toml::from_str::<Table>(&new).unwrap().to_string() == values.to_string();
        assert!(alike, "{name}:\n{new}");
        assert_eq!((comments(&new), &format_inventory(&new)), (comments(text), &new), "{name}");
        all += 1;
    }
    assert!(all >= 130, "{all}");
}

const ROUGH: &str = r#"

   # ours
[cluster]

name='cold'#the first
 a."b c"  =  {x=1,y = [ 'q"' ,"]#",]}
[ network ]   # LAN
subnet="""a""""
# gateway = "192.168.15.1"
[[node]]
name = "a very long name that leaves no room" # here
since = 2026-12-01   10:00:00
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
fn a_rough_file_is_laid_out() {
    insta::assert_snapshot!(format_inventory(ROUGH), @r#"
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
    assert_eq!(format_inventory(&ROUGH.replace('\n', "\r\n")).replace('\r', ""), format_inventory(ROUGH));
}

#[test]
fn fmt_writes_only_what_it_may() {
    let rough = VALID_INVENTORY.replace(" = ", "=").replace("[network]", "[network]\nnonsense=1");
    let place = TestProject::new(&rough);
    let there = || fs::read_to_string(place.path().join("cluster.toml")).unwrap();
    let check = || place.run(&["fmt", "--check"]);
    let ended = check();
    assert_eq!((ended.code, there()), (2, rough.clone()));
    assert_eq!(ended.out, "cluster.toml is laid out otherwise: `hacluster fmt` mends that.\n");
    let ended = place.run(&["fmt"]);
    assert_eq!(
        (ended.code, ended.out.as_str(), there()),
        (0, "cluster.toml is laid out anew.\n", format_inventory(&rough))
    );
    assert_eq!((check().code, place.run(&["-q", "fmt", "--check"]).out), (0, String::new()));
    let broken = format!("{rough}[postgres\n");
    fs::write(place.path().join("cluster.toml"), &broken).unwrap();
    let ended = place.run(&["fmt"]);
    assert_eq!((ended.code, there()), (1, broken));
    assert!(ended.err.contains("HAC-E001") && !ended.err.contains("HAC-E010"), "{}", ended.err);
    assert_eq!(fs::read_dir(place.path()).unwrap().count(), 1);
}
