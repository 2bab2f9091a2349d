//! Tests of `hac_block` on real files.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use hacluster::base::shell::quote;

use super::put::{SHELLS, assert_success, run};

fn path_str(path: &std::path::Path) -> &str {
    path.to_str().unwrap()
}

/// The managed block goes at the top of the file and is removed completely. The rest of the file is
/// preserved.
#[test]
fn a_block_is_added_updated_and_removed() {
    for shell in SHELLS {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("a file.conf");
        fs::write(&file, "127.0.0.1 localhost\nlast line").unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(0o604)).unwrap();
        let block = |lines: &str| {
            let script = format!(
                "HAC_TMP={0}\nprintf %s {1} | hac_block {2}",
                quote(path_str(dir.path())),
                quote(lines),
                quote(path_str(&file))
            );
            run(shell, dir.path(), &script)
        };
        for (lines, expected) in [
            ("a\nb\n", "# BEGIN hacluster\na\nb\n# END hacluster\n127.0.0.1 localhost\nlast line\n"),
            ("c\n", "# BEGIN hacluster\nc\n# END hacluster\n127.0.0.1 localhost\nlast line\n"),
            ("", "127.0.0.1 localhost\nlast line\n"),
        ] {
            assert_success(&block(lines));
            assert_eq!(fs::read_to_string(&file).unwrap(), expected, "{shell}");
        }
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o7777, 0o604);
        fs::write(&file, "# BEGIN hacluster\nours\ntheirs\n").unwrap();
        assert!(!block("a\n").status.success(), "the block has no end marker");
        assert_eq!(fs::read_to_string(&file).unwrap(), "# BEGIN hacluster\nours\ntheirs\n");
    }
}
