//! Tests of a batch's files in `/run`: the script runs only if all of it fits, and no file that may
//! contain a secret remains, however the batch ends.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::exec::batch::{Step, body, launch};
use crate::facts::Running;
use crate::resource::Script;

/// Runs a batch of one step with a tmpfs of the given size as the runtime directory.
fn batch(dir: &TempDir, size: &str, step: &str) -> Output {
    let steps = [Step::new("n1/one".to_owned(), Script::new(step))];
    let running = Running { unit: "hacluster-r-1".into(), nonce: "N".into(), ..Running::default() };
    let place = |name: &str| dir.path().join(name).display().to_string();
    let script = launch(&body(&steps, &running, None, None), &running.unit, 20)
        .replace("/run/hacluster", &place("run"))
        .replace("/var/lib/hacluster", &place("state"))
        .replace("/run/systemd", &place("none"));
    fs::create_dir_all(place("run")).unwrap();
    let root = fs::metadata(dir.path()).unwrap().uid() == 0;
    let file = dir.path().join("launch.sh");
    let text = format!(
        "mount -t tmpfs -o size={size} none {run}\n(\n{script}\n)\nstatus=$?\nls -A {run} | sed 's/^/left: /'\nexit $status\n",
        run = place("run")
    );
    fs::write(&file, text).unwrap();
    Command::new("unshare").args([if root { "-m" } else { "-rm" }, "sh"]).arg(&file).output().unwrap()
}

fn out(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

#[test]
fn a_batch_that_does_not_fit_into_run_does_not_begin() {
    let dir = tempfile::tempdir().unwrap();
    let proof = dir.path().join("proof");
    let step = format!("touch {}\n: {}", proof.display(), "x".repeat(200 << 10));
    // The sizes fit half of the script, the script without its output, and everything.
    for (size, fits) in [("100k", false), ("260k", false), ("2m", true)] {
        let output = batch(&dir, size, &step);
        let said = out(&output);
        assert_eq!(proof.exists(), fits, "{size}: {said}");
        assert_eq!(output.status.success(), fits, "{size}: {said}");
        let refused = said.contains("nothing was run: not enough space in /run on this node (");
        assert_eq!(refused, !fits, "{size}: {said}");
        assert!(!said.contains("left: hacluster-r-1.tmp"), "{said}");
        assert_eq!(said.contains("N over"), fits, "{said}");
    }
}

#[test]
fn nothing_but_the_output_is_left_of_a_batch_that_was_killed() {
    for end in ["exit 0", "kill -9 $(sed -n 's/^PPid:[^0-9]*//p' /proc/self/status)", "kill -9 0"] {
        let dir = tempfile::tempdir().unwrap();
        let step = format!("echo password >\"$HAC_TMP/hacluster.a8Xz01\"; ls \"$HAC_TMP\"; {end}");
        let said = out(&batch(&dir, "2m", &step));
        assert!(said.contains("hacluster.a8Xz01"), "{end}: {said}");
        let left: Vec<&str> = said.lines().filter_map(|line| line.strip_prefix("left: hacluster-")).collect();
        assert_eq!(left, ["r-1.out"], "{end}: {said}");
    }
}
