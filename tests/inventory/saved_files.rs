//! Tests that an inventory means the same however an editor saves it, or is refused with the cause.

use std::fs;
use std::path::Path;

use hacluster::inventory::{self, Catalog, Inventory};
use serde_json::Value as Json;

use crate::cli::VALID_INVENTORY;
use crate::tier::sample;

type Save = fn(&str) -> Vec<u8>;

fn crlf(text: &str) -> String {
    text.replace('\n', "\r\n")
}

const READABLE: [Save; 5] = [
    |text| crlf(text).into(),
    |text| format!("\u{feff}{}", crlf(text)).into(),
    |text| crlf(text).trim_end().into(),
    |text| text.replacen('\n', "\r\n", 9).into(),
    |text| text.replace(" = ", "\t=\t").replace("]\n", "] \t\n").into(),
];

/// Formats that TOML forbids, each with a part of the error message.
const REFUSED: [(Save, &str); 3] = [
    (|text| format!("\u{feff}{}", crlf(text)).encode_utf16().flat_map(u16::to_le_bytes).collect(), "UTF-8"),
    (|text| text.replace('\n', "\r").into(), "carriage return"),
    (|text| [b"# M\xfcller\n", text.as_bytes()].concat(), "UTF-8"),
];

/// Saves `files` into a new directory, the file `changed` with `save`, and loads the first.
fn load(files: &[(String, String)], changed: &str, save: Save) -> Result<Json, String> {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        fs::write(dir.path().join(name), if name == changed { save(text) } else { text.clone().into() })
            .unwrap();
    }
    let tables = |read: Inventory| serde_json::to_value(&*read).unwrap();
    inventory::load(&dir.path().join(&files[0].0), Catalog::built_in())
        .map(tables)
        .map_err(|why| why.to_string())
}

fn check(files: &[(String, String)], changed: &str) {
    let expected = load(files, "", READABLE[0]).unwrap();
    for (index, save) in READABLE.into_iter().enumerate() {
        assert_eq!(load(files, changed, save).as_ref(), Ok(&expected), "{changed}, variant {index}");
    }
    for (save, cause) in REFUSED {
        let error = load(files, changed, save).unwrap_err();
        assert!(error.lines().count() == 1 && error.contains(changed) && error.contains(cause), "{error}");
    }
}

#[test]
fn examples_are_read_as_editors_save_them() {
    let dir = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("inventories")).unwrap();
    let paths = dir
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|end| end == "toml"));
    let read = |path: std::path::PathBuf| {
        (path.file_name().unwrap().display().to_string(), fs::read_to_string(path).unwrap())
    };
    let mut files: Vec<(String, String)> = paths.map(read).collect();
    files.sort();
    for index in sample(0..files.len(), 5) {
        let mut files = files.clone();
        files.swap(0, index);
        check(&files, &files[0].0);
    }
}

#[test]
fn an_overlay_and_its_base_are_read_as_editors_save_them() {
    let app =
        "[docker]\n[[app]]\nimage = 'a:1'\ncommand = ['''\none\ntwo''', \"\"\"\nkept\\r\\n\nend\"\"\"]\n";
    let overlay = "[cluster]\nextends = 'base.toml'\nname = 'staging'\n[timescaledb]\nport = 5440\n";
    let files = [
        ("staging.toml".to_owned(), overlay.to_owned()),
        ("base.toml".to_owned(), format!("{VALID_INVENTORY}{app}")),
    ];
    check(&files, "staging.toml");
    check(&files, "base.toml");
    let command = &load(&files, "base.toml", READABLE[0]).unwrap()["app"][0]["command"];
    assert_eq!(*command, serde_json::json!(["one\ntwo", "kept\r\n\nend"]));
}
