//! Tests of a batch's files in `/run`: the script runs only if all of it fits, and no file that may
//! contain a secret remains, however the batch ends.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::process::{Command, Output};

use tempfile::TempDir;

use crate::exec::batch::{BatchStep, batch_script, launch_script};
use crate::facts::RunningBatch;
use crate::playbook::resource::Script;

/// Runs a batch of one step with a tmpfs of the given size as the runtime directory.
fn run_batch(dir: &TempDir, size: &str, step: &str) -> Output {
    let steps = [BatchStep::new("n1/one".to_owned(), Script::new(step))];
    let running = RunningBatch { unit: "hacluster-r-1".into(), nonce: "N".into(), ..RunningBatch::default() };
    let path_of = |name: &str| dir.path().join(name).display().to_string();
    let script = launch_script(&batch_script(&steps, &running, None, None), &running.unit, 20)
        .replace("/run/hacluster", &path_of("run"))
        .replace("/var/lib/hacluster", &path_of("state"))
        .replace("/run/systemd", &path_of("none"));
    fs::create_dir_all(path_of("run")).unwrap();
    let root = fs::metadata(dir.path()).unwrap().uid() == 0;
    let file = dir.path().join("launch.sh");
    let text = format!(
        "mount -t tmpfs -o size={size} none {run}\n(\n{script}\n)\nstatus=$?\nls -A {run} | sed 's/^/left: /'\nexit $status\n",
        run = path_of("run")
    );
    fs::write(&file, text).unwrap();
    Command::new("unshare").args([if root { "-m" } else { "-rm" }, "sh"]).arg(&file).output().unwrap()
}

fn combined_output(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

#[test]
fn batch_does_not_start_if_it_does_not_fit_into_run() {
    let dir = tempfile::tempdir().unwrap();
    let proof = dir.path().join("proof");
    let step = format!("touch {}\n: {}", proof.display(), "x".repeat(200 << 10));
    // The smallest tmpfs holds half of the script, the next holds the script but not its output, and the
    // largest holds both.
    for (size, fits) in [("100k", false), ("260k", false), ("2m", true)] {
        let output = run_batch(&dir, size, &step);
        let text = combined_output(&output);
        assert_eq!(proof.exists(), fits, "{size}: {text}");
        assert_eq!(output.status.success(), fits, "{size}: {text}");
        let refused = text.contains("nothing was run: not enough space in /run on this node (");
        assert_eq!(refused, !fits, "{size}: {text}");
        assert!(!text.contains("left: hacluster-r-1.tmp"), "{text}");
        assert_eq!(text.contains("N over"), fits, "{text}");
    }
}

#[test]
fn killed_batch_leaves_only_its_output() {
    for end in ["exit 0", "kill -9 $(sed -n 's/^PPid:[^0-9]*//p' /proc/self/status)", "kill -9 0"] {
        let dir = tempfile::tempdir().unwrap();
        let step = format!("echo password >\"$HAC_TMP/hacluster.a8Xz01\"; ls \"$HAC_TMP\"; {end}");
        let text = combined_output(&run_batch(&dir, "2m", &step));
        assert!(text.contains("hacluster.a8Xz01"), "{end}: {text}");
        let left: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("left: hacluster-")).collect();
        assert_eq!(left, ["r-1.out"], "{end}: {text}");
    }
}
