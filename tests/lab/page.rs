//! Runs the commands in a Markdown page's `sh` code blocks exactly as they are printed.
//!
//! ```ignore
//! let mut page = DocPage::read("docs/guides/backups.md")?;
//! let listed = page.run(stage, "hacluster backup list")?;
//! page.substitute("2026-12-21 17:30:00+00", time_in(&listed))?;
//! page.run_typing(stage, "hacluster restore", &["cold"])?;
//! page.skip("rclone", "needs a second site")?;
//! page.finish()
//! ```
//!
//! A drill selects a command by its beginning and gets the first match that is still pending, so
//! the text that runs always comes from the page. Each command runs in its own `bash`, in the
//! operator's directory, inside the lab's network. `finish` fails if a command was neither run
//! nor skipped with a reason.

use std::net::Ipv4Addr;

use hacluster::base::shell::quote;

use crate::command::{Output, Result, TimedCommand, ensure};
use crate::lab::repository_root;
use crate::operator_dir::read;
use crate::stage::{APPLY_TIMEOUT, Stage};

#[derive(Debug)]
pub struct DocPage {
    path: String,
    text: String,
    pending: Vec<String>,
    ran: usize,
    skipped: Vec<String>,
    substitutions: Vec<(String, String)>,
    /// The output of all commands so far.
    printed: String,
    /// The page's `export` commands so far, which every later command repeats.
    exports: String,
    /// The lab host that runs the commands, if this machine does not.
    host: Option<String>,
}

impl DocPage {
    /// Reads a whole page. `path` is relative to the repository.
    pub fn read(path: &str) -> Result<Self> {
        Self::parse(path, read(&repository_root().join(path))?)
    }

    /// Reads the section of a page that has this second-level heading.
    pub fn read_section(path: &str, heading: &str) -> Result<Self> {
        let text = read(&repository_root().join(path))?;
        let section = text.split("\n## ").find(|section| section.lines().next() == Some(heading));
        Self::parse(path, section.ok_or_else(|| format!("{path} has no section '{heading}'"))?.to_owned())
    }

    /// Reads a page without the section that has this second-level heading.
    pub fn read_without(path: &str, heading: &str) -> Result<Self> {
        let text = read(&repository_root().join(path))?;
        let others = text.split("\n## ").filter(|section| section.lines().next() != Some(heading));
        Self::parse(path, others.collect::<Vec<_>>().join("\n## "))
    }

    fn parse(path: &str, text: String) -> Result<Self> {
        let scripts = code_blocks(&text, &["sh", "bash", "shell"]).concat().replace("\\\n", "");
        let lines = scripts.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let pending: Vec<String> = lines.map(str::to_owned).collect();
        ensure!(!pending.is_empty(), "{path} has no commands");
        Ok(Self {
            path: path.to_owned(),
            text,
            pending,
            ran: 0,
            skipped: Vec::new(),
            substitutions: Vec::new(),
            printed: String::new(),
            exports: String::new(),
            host: None,
        })
    }

    /// Selects where later commands run: as root in `~/cold` on the lab host `host`, or on this
    /// machine if `host` is `None`.
    pub fn use_host(&mut self, host: Option<&str>) {
        self.host = host.map(str::to_owned);
    }

    /// Replaces the page's `example` with `value` from now on. The value must be an address, or
    /// text that an earlier command of this page printed.
    pub fn substitute(&mut self, example: &str, value: &str) -> Result {
        ensure!(self.text.contains(example), "{} does not contain '{example}'", self.path);
        let is_known = value.parse::<Ipv4Addr>().is_ok() || self.printed.contains(value);
        ensure!(is_known && !value.is_empty(), "no earlier command of {} printed '{value}'", self.path);
        self.substitutions.retain(|(earlier, _)| earlier != example);
        self.substitutions.push((example.to_owned(), value.to_owned()));
        Ok(())
    }

    /// Returns the first TOML block that contains `part`, with the substitutions applied.
    pub fn toml_block(&self, part: &str) -> Result<String> {
        let block = code_blocks(&self.text, &["toml"]).into_iter().find(|block| block.contains(part));
        Ok(self.substituted(block.ok_or_else(|| format!("{} has no TOML block with '{part}'", self.path))?))
    }

    /// Runs the next command that starts with `start`, and requires exit code 0.
    pub fn run(&mut self, stage: &mut Stage, start: &str) -> Result<Output> {
        self.try_run(stage, start, &[])?.ok()
    }

    /// Like `run`, with a terminal on standard input where `answers` are typed, one per line.
    pub fn run_typing(&mut self, stage: &mut Stage, start: &str, answers: &[&str]) -> Result<Output> {
        self.try_run(stage, start, answers)?.ok()
    }

    /// Like `run_typing`, but returns the output for any exit code.
    pub fn try_run(&mut self, stage: &mut Stage, start: &str, answers: &[&str]) -> Result<Output> {
        let command = self.take(start)?;
        let call = self.call(stage, &command, answers)?;
        let output = stage.scanner.scan_during(&stage.workdir, || call.run())?;
        let output = Output { command_line: format!("{}: {command}", self.path), ..output };
        // Exempt `secrets get` from the scan for leaked secrets, because printing a secret is its purpose.
        if !command.starts_with("hacluster secrets get ") {
            stage.scanner.record_output(&output);
        }
        stage.last_output = Some(output.clone());
        output.ensure_no_panic_or_escapes()?;
        self.printed.push_str(&output.combined());
        if command.starts_with("export ") {
            self.exports += &format!("{command}\n");
        }
        self.ran += 1;
        Ok(output)
    }

    /// Marks a command of the page as skipped. The drill's result shows the reason.
    pub fn skip(&mut self, start: &str, reason: &str) -> Result {
        let command = self.take(start)?;
        self.skipped.push(format!("; skipped `{command}`: {reason}"));
        Ok(())
    }

    /// Fails if a command of the page was neither run nor skipped, and returns a summary otherwise.
    pub fn finish(self) -> Result<String> {
        let Self { path, pending, ran, skipped, .. } = self;
        ensure!(pending.is_empty(), "{path} has commands that the drill did not run: {pending:#?}");
        Ok(format!("{ran} commands of {path} ran as printed{}", skipped.concat()))
    }

    fn take(&mut self, start: &str) -> Result<String> {
        let index = self.pending.iter().position(|command| command.starts_with(start));
        let index = index.ok_or_else(|| format!("{} has no further command `{start}...`", self.path))?;
        let command = self.pending.remove(index);
        Ok(self.substituted(command))
    }

    fn substituted(&self, text: String) -> String {
        self.substitutions.iter().fold(text, |text, (example, value)| text.replace(example, value))
    }

    fn call(&self, stage: &Stage, command: &str, answers: &[&str]) -> Result<TimedCommand> {
        let mut script = format!("bash -o pipefail -c {}", quote(&format!("{}{command}", self.exports)));
        if !answers.is_empty() {
            // Only standard input is the terminal, so the two output streams stay apart.
            let inner = quote(&format!("{script} >&3 2>&4"));
            script = format!("SHELL=/bin/sh script -qec {inner} /dev/null 3>&1 4>&2 >/dev/null");
        }
        let call = if let Some(host) = &self.host {
            stage.lab.command(APPLY_TIMEOUT, &["sh", host, &format!("mkdir -p cold && cd cold && {script}")])
        } else {
            ensure!(!command.contains("drift-check timer"), "`{command}` must run on a lab host");
            stage.workdir.shell(&stage.lab, APPLY_TIMEOUT, &script)?
        };
        Ok(call.stdin(answers.iter().map(|answer| format!("{answer}\n")).collect::<String>()))
    }
}

/// Returns the fenced code blocks in these languages, without their indentation.
fn code_blocks(text: &str, languages: &[&str]) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut lines = text.lines().map(str::trim_start);
    while let Some(line) = lines.next() {
        let Some(language) = line.strip_prefix("```") else { continue };
        let body = lines.by_ref().take_while(|line| !line.starts_with("```"));
        let block: String = body.map(|line| format!("{line}\n")).collect();
        if languages.contains(&language) {
            blocks.push(block);
        }
    }
    blocks
}

/// Returns the first word of a command's output that starts with `prefix`.
pub fn printed_word(output: &Output, prefix: &str) -> Result<String> {
    let text = output.combined();
    let word = text.split_whitespace().find(|word| word.starts_with(prefix));
    let word = word.map(|word| word.trim_end_matches([',', '.', ';', ')', '`']).to_owned());
    word.ok_or_else(|| format!("no word starts with '{prefix}': {}", output.describe()))
}
