//! Starts mock servers for tests, and installs test tools from `PyPI` and conda-forge.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

/// A mock server that runs as a child process on its own port, until it is dropped.
pub(super) struct MockServer {
    process: Child,
    lines: BufReader<ChildStdout>,
    pub(super) port: String,
}

impl MockServer {
    /// Starts a Python script from this directory. The script must print its port first.
    pub(super) fn start(name: &str, args: &[&str]) -> Self {
        Self::start_with("python3", name, args)
    }

    pub(super) fn start_with(python: &str, name: &str, args: &[&str]) -> Self {
        let program = format!("{}/tests/playbooks/{name}", env!("CARGO_MANIFEST_DIR"));
        let mut command = Command::new(python);
        let mut process = command.arg(program).args(args).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(process.stdout.take().unwrap());
        let mut started = Self { process, lines, port: String::new() };
        started.port = started.read_line();
        started
    }

    /// Reads the next line of the server's output.
    pub(super) fn read_line(&mut self) -> String {
        let mut line = String::new();
        self.lines.read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    pub(super) fn stop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

impl Drop for MockServer {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Returns the path of a Python interpreter that has the packages of `tests/requirements.txt`.
pub(super) fn python_with_packages() -> String {
    let output = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/python")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
}

/// Returns the path of a program from conda-forge, installing it on first use. The program must
/// have the same name as its package.
pub(super) fn conda_program(name: &str, version: &str, sha256: &str) -> String {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}-{version}"));
    let installer = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/program");
    let status = Command::new(installer).arg(&dir).args([name, version, sha256]).status().unwrap();
    assert!(status.success(), "{name} {version} cannot be had from conda-forge");
    dir.join("bin").join(name).to_string_lossy().into_owned()
}
