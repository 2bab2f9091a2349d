//! Access to standard output and standard error that respects the colour, JSON and verbosity
//! options.

use std::io::{self, BufRead as _, IsTerminal as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use console::Term;
use serde_json::{Value, json};

use super::sanitize::{escape_json_controls, sanitize_keeping_colors};
use super::text::wrap_lines;
use crate::base::printed_command::complete_commands;

/// The maximum width of a progress line if standard error is not a terminal.
const MAX_LOG_WIDTH: usize = 159;

/// The version of the JSON output. Within one version, fields are only ever added.
pub const JSON_VERSION: u32 = 1;

/// The output options that the user selected.
#[derive(Debug, Clone, Copy, Default)]
pub struct UiOptions {
    /// Whether to use colour. With `None`, a stream is coloured if it is a terminal.
    pub color: Option<bool>,
    pub json: bool,
    pub verbose: bool,
    pub quiet: bool,
}

/// A handle to the output streams. Clones share their state, so the JSON version line is written
/// only once.
#[derive(Debug, Clone)]
pub struct Ui {
    out: OutputStyle,
    err: OutputStyle,
    options: UiOptions,
    progress: bool,
    has_written_version: Arc<AtomicBool>,
}

impl Ui {
    pub fn new(options: UiOptions) -> Self {
        let (out, err) = (io::stdout().is_terminal(), io::stderr().is_terminal());
        Self {
            out: OutputStyle {
                has_color: options.color.unwrap_or(out) && !options.json,
                columns: terminal_width(&Term::stdout()),
            },
            err: OutputStyle {
                has_color: options.color.unwrap_or(err),
                columns: terminal_width(&Term::stderr()),
            },
            options,
            // `--debug` also turns off the progress display, because redrawing would overwrite the debug log.
            progress: err && !options.json && !options.quiet && !super::debug_log::is_enabled(),
            has_written_version: Arc::default(),
        }
    }

    /// Returns the colour and width settings of standard output.
    pub fn paint(&self) -> OutputStyle {
        self.out
    }

    pub fn error_paint(&self) -> OutputStyle {
        self.err
    }

    pub fn is_json(&self) -> bool {
        self.options.json
    }

    pub fn is_verbose(&self) -> bool {
        self.options.verbose
    }

    pub fn is_quiet(&self) -> bool {
        self.options.quiet
    }

    /// Returns whether progress lines may be redrawn in place on standard error.
    pub fn can_draw_progress(&self) -> bool {
        self.progress
    }

    /// Writes `text` to standard output, except in JSON mode.
    pub fn print(&self, text: &str) -> io::Result<()> {
        if self.options.json {
            return Ok(());
        }
        self.write(text)
    }

    /// Prints a confirmation of completed work, except in quiet or JSON mode.
    pub fn print_success(&self, text: &str) -> io::Result<()> {
        if self.options.quiet { Ok(()) } else { self.print(&complete_commands(text)) }
    }

    /// Writes `text`, such as a script or a graph, to standard output in every mode. Control
    /// characters and all escape sequences except colours are removed.
    pub fn write(&self, text: &str) -> io::Result<()> {
        let text = sanitize_keeping_colors(text);
        let mut out = io::stdout().lock();
        out.write_all(text.as_bytes())?;
        if !text.ends_with('\n') && !text.is_empty() {
            out.write_all(b"\n")?;
        }
        out.flush()
    }

    /// Clears the screen if standard output is a terminal, except in JSON mode.
    pub fn clear_screen(&self) -> io::Result<()> {
        if self.options.json || !io::stdout().is_terminal() {
            return Ok(());
        }
        Term::stdout().clear_screen()
    }

    /// Writes one line of JSON, in JSON mode only. The first call writes a version line before it.
    pub fn json(&self, value: &Value) -> io::Result<()> {
        if !self.options.json {
            return Ok(());
        }
        let mut text = String::new();
        if !self.has_written_version.swap(true, Ordering::Relaxed) {
            let program = env!("CARGO_PKG_VERSION");
            let first = json!({ "type": "version", "version": JSON_VERSION, "hacluster": program });
            text = format!("{first}\n");
        }
        self.write(&escape_json_controls(&format!("{text}{value}\n")))
    }

    /// Prints a note to standard error, except in quiet or JSON mode. Write errors are ignored.
    pub fn note(&self, text: &str) {
        if !self.options.quiet && !self.options.json {
            self.print_error(&self.err.wrap(&complete_commands(text)));
        }
    }

    /// Writes `text` to standard error in every mode.
    pub fn print_error(&self, text: &str) {
        let _ = writeln!(io::stderr().lock(), "{}", sanitize_keeping_colors(text.trim_end()));
    }

    /// Returns whether a user can both see a prompt and answer it.
    pub fn is_interactive(&self) -> bool {
        io::stdin().is_terminal() && io::stdout().is_terminal() && !self.options.json
    }

    /// Prints `question` to standard output and reads one line. Returns `None` in JSON mode or if
    /// standard input is not a terminal.
    pub fn prompt(&self, question: &str) -> io::Result<Option<String>> {
        if !io::stdin().is_terminal() || self.options.json {
            return Ok(None);
        }
        let mut out = io::stdout().lock();
        write!(out, "{}", sanitize_keeping_colors(question))?;
        out.flush()?;
        let mut answer = String::new();
        io::stdin().lock().read_line(&mut answer)?;
        Ok(Some(answer.trim_end_matches(['\r', '\n']).to_owned()))
    }
}

fn terminal_width(terminal: &Term) -> Option<usize> {
    terminal.size_checked().map(|(_, columns)| columns.into())
}

/// The colour setting and the line width of an output stream.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OutputStyle {
    pub has_color: bool,
    /// The width of the terminal, or `None` if the stream is not a terminal.
    pub columns: Option<usize>,
}

impl OutputStyle {
    /// Wraps prose to the terminal. Without a terminal each message stays on one line, for `grep`.
    pub fn wrap(self, text: &str) -> String {
        self.columns.map_or_else(|| text.to_owned(), |columns| wrap_lines(text, columns, false))
    }

    /// Returns the maximum width of a progress line.
    pub(super) fn progress_width(self) -> usize {
        self.columns.unwrap_or(MAX_LOG_WIDTH)
    }

    fn with_sgr_code(self, code: &str, text: &str) -> String {
        if self.has_color && !text.is_empty() {
            format!("\u{1b}[{code}m{text}\u{1b}[0m")
        } else {
            text.to_owned()
        }
    }

    pub fn bold(self, text: &str) -> String {
        self.with_sgr_code("1", text)
    }

    pub fn dim(self, text: &str) -> String {
        self.with_sgr_code("2", text)
    }

    pub fn red(self, text: &str) -> String {
        self.with_sgr_code("31", text)
    }

    pub fn green(self, text: &str) -> String {
        self.with_sgr_code("32", text)
    }

    pub fn yellow(self, text: &str) -> String {
        self.with_sgr_code("33", text)
    }

    pub fn cyan(self, text: &str) -> String {
        self.with_sgr_code("36", text)
    }
}
