//! Schedules a command on the control machine, for `drift-check timer` and `patch timer`.
//!
//! Root on a systemd machine gets a timer; other users get a crontab entry to install. Both run the same
//! shell command, with the working directory and the environment variables that were used to send the test
//! notification.

mod crontab;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use serde_json::json;

use super::drift::notify;
use crate::project::options::Globals;
use crate::project::user_files;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::ui::Ui;
pub(super) use crontab::schedule as cron_interval;

const UNITS: &str = "/etc/systemd/system";
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// A command with its schedule.
pub(super) struct Timer<'a> {
    /// The word in the names of the units.
    pub name: &'static str,
    /// The work as a noun, such as `drift check`.
    pub title: &'static str,
    /// The command and its arguments, without --notify.
    pub arguments: Vec<String>,
    /// The verb and the schedule, such as `check` and `every 15 minutes`.
    pub action: (&'static str, String),
    /// The time fields of the crontab entry, and a shell condition that precedes the command.
    pub cron: (String, String),
    /// The settings of the timer and of the service, each with its line break.
    pub trigger: String,
    pub service_settings: &'static str,
    /// Whether the first run starts now.
    pub starts_now: bool,
    pub notify: Option<&'a str>,
    /// The sentence of the test message that says when the user is notified, or `None` to send no message.
    pub test_message: Option<&'static str>,
}

impl Timer<'_> {
    pub(super) fn install(&self, ui: &Ui, globals: &Globals) -> Result<Exit, Failure> {
        let cluster = user_files::inventory(globals)?.cluster.name.to_string();
        let job = Job::new(globals, self)?;
        if Path::new("/run/systemd/system").is_dir() && Path::new(UNITS).is_dir() && is_root() {
            install_units(ui, &cluster, &job, self)?;
        } else {
            print_crontab_entry(ui, &cluster, &job, self)?;
        }
        match (self.notify, self.test_message) {
            (Some(command), Some(occasions)) => {
                let text = format!(
                    "This is a test message from hacluster for the cluster {cluster}.\n\n{occasions}\n"
                );
                job.send_test_message(command, &text)?;
                ui.print_success(
                    "Sent a test message. If it does not arrive, alerts will not arrive either.\n",
                )?;
            }
            (Some(_), None) => {}
            (None, _) => {
                ui.note("No alerts will be sent. To get them, run this again with --notify COMMAND.");
            }
        }
        Ok(Exit::Clean)
    }
}

/// A scheduled command. Schedulers provide a minimal environment, so the job includes the working
/// directory and the environment variables that locate keys and programs.
#[derive(Debug)]
struct Job {
    directory: String,
    variables: Vec<(&'static str, String)>,
    arguments: Vec<String>,
}

impl Job {
    fn new(globals: &Globals, timer: &Timer<'_>) -> Result<Self, Failure> {
        let program = env::current_exe().map_err(|error| path_error(Path::new("hacluster"), &error))?;
        let mut arguments = vec![absolute(&program)?, "--file".to_owned(), absolute(&globals.file)?];
        for (flag, path) in [
            ("--templates", &globals.templates),
            ("--playbooks", &globals.playbooks),
            ("--identity", &globals.identity),
        ] {
            if let Some(path) = path {
                arguments.extend([flag.to_owned(), absolute(path)?]);
            }
        }
        arguments.push("--quiet".to_owned());
        arguments.push(timer.arguments[0].clone());
        arguments
            .extend(timer.notify.into_iter().flat_map(|command| ["--notify", command]).map(str::to_owned));
        arguments.extend_from_slice(&timer.arguments[1..]);
        let mut variables = vec![("PATH", search_path(&env::var("PATH").unwrap_or_default()))];
        let inherited = |name| Some((name, env::var(name).ok()?));
        variables.extend(["HOME", "XDG_CONFIG_HOME"].into_iter().filter_map(inherited));
        Ok(Self { directory: absolute(Path::new("."))?, variables, arguments })
    }

    /// Returns the job as one line of shell. The line continues if `cd` fails, so that the command can
    /// still report the problem.
    fn script(&self) -> String {
        let quote = crontab::quote_on_one_line;
        let variables: Vec<String> =
            self.variables.iter().map(|(name, value)| format!("{name}={}", quote(value))).collect();
        let arguments: Vec<String> = self.arguments.iter().map(|argument| quote(argument)).collect();
        format!("cd {}; export {}; exec {}", quote(&self.directory), variables.join(" "), arguments.join(" "))
    }

    fn send_test_message(&self, command: &str, text: &str) -> Result<(), Failure> {
        let mut shell = notify::shell(command);
        let user = ["USER", "LOGNAME"].into_iter().filter_map(|name| Some((name, env::var_os(name)?)));
        shell.env_clear().envs(user).envs(self.variables.iter().cloned());
        notify::run(shell, text).map_err(|cause| {
            Failure::new(Reason::Usage, format!("cannot send the test message: `{command}` {cause}"))
                .hint("the schedule is in effect, but no alert will arrive until this command works")
                .hint("the command gets PATH and HOME, but no other variables from your shell")
                .hint("fix the command or the mail setup, then set up the timer again")
        })
    }
}

/// Returns the search path `path` without relative or duplicate directories, or a default if none remain.
fn search_path(path: &str) -> String {
    let mut directories: Vec<&str> = Vec::new();
    for directory in path.split(':').filter(|directory| directory.starts_with('/')) {
        if !directories.contains(&directory) {
            directories.push(directory);
        }
    }
    if directories.is_empty() { DEFAULT_PATH.to_owned() } else { directories.join(":") }
}

pub(super) fn absolute(path: &Path) -> Result<String, Failure> {
    let absolute = std::path::absolute(path).map_err(|error| path_error(path, &error))?;
    absolute.into_os_string().into_string().map_err(|_| path_error(path, &"the path is not valid UTF-8"))
}

fn path_error(path: &Path, cause: &dyn std::fmt::Display) -> Failure {
    Failure::new(Reason::Usage, format!("cannot schedule the command: {}: {cause}", path.display()))
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn print_crontab_entry(ui: &Ui, cluster: &str, job: &Job, timer: &Timer<'_>) -> Result<(), Failure> {
    // With `--notify`, the output goes to syslog, because cron would mail every alert again on every run.
    let log = timer.notify.map(|_| format!(" 2>&1 | logger -t hacluster-{}-{cluster}", timer.name));
    let entry = crontab::entry(&timer.cron, &(job.script() + &log.unwrap_or_default()))?;
    ui.json(&json!({ "type": "crontab_entry", "entry": entry }))?;
    let (verb, schedule) = &timer.action;
    Ok(ui.print(&format!(
        "Nothing was installed, because a timer requires root and systemd.\n\
         To {verb} {schedule}, add this line with `crontab -e`:\n\n{entry}\n\n"
    ))?)
}

fn install_units(ui: &Ui, cluster: &str, job: &Job, timer: &Timer<'_>) -> Result<(), Failure> {
    let stem = format!("hacluster-{}-{cluster}", timer.name);
    let [service, unit] = ["service", "timer"].map(|kind| format!("{stem}.{kind}"));
    for (name, text) in [&service, &unit].into_iter().zip(unit_files(cluster, job, timer)) {
        let path = PathBuf::from(UNITS).join(name);
        fs::write(&path, text).map_err(|error| path_error(&path, &error))?;
    }
    let calls: [&[&str]; 4] =
        [&["daemon-reload"], &["enable", &unit], &["restart", &unit], &["start", "--no-block", &service]];
    for call in &calls[..3 + usize::from(timer.starts_now)] {
        if !Command::new("systemctl").args(*call).status().is_ok_and(|status| status.success()) {
            return Err(Failure::new(Reason::Internal, format!("`systemctl {}` failed", call.join(" "))));
        }
    }
    let (verb, schedule) = &timer.action;
    ui.json(&json!({ "type": "timer", "unit": unit }))?;
    Ok(ui.print_success(&format!(
        "Installed {unit}, which {verb}s {schedule}.\n`journalctl -u {stem}` shows the results.\n"
    ))?)
}

/// Returns the systemd service and its timer.
///
/// The service has no sandbox, because mail programs need setuid and a writable spool. They also deliver from a
/// background process, which the default `KillMode` would kill when the command ends.
fn unit_files(cluster: &str, job: &Job, timer: &Timer<'_>) -> [String; 2] {
    let Timer { name, title, trigger, service_settings, .. } = timer;
    let head = format!(
        "# Written by the command \"hacluster {} timer\".\n[Unit]\nDescription=hacluster {title} of {cluster}\n",
        timer.arguments[0]
    );
    let service = format!(
        "{head}After=network-online.target\nWants=network-online.target\n\n\
         [Service]\nType=oneshot\nUser=root\nExecStart=/bin/sh -c {}\nKillMode=process\n\
         SyslogIdentifier=hacluster-{name}-{cluster}\n{service_settings}",
        quote_for_systemd(&job.script())
    );
    [service, format!("{head}\n[Timer]\n{trigger}AccuracySec=5s\n\n[Install]\nWantedBy=timers.target\n")]
}

fn quote_for_systemd(text: &str) -> String {
    let escape = |character: char| match character {
        '%' | '$' => format!("{character}{character}"),
        '\\' | '"' => format!("\\{character}"),
        _ if character.is_ascii_control() => format!("\\x{:02x}", u32::from(character)),
        _ => character.to_string(),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cmd::cli::{Cli, Command};
    use crate::cmd::drift::args::{DriftCheckArgs, DriftCommand};

    #[test]
    fn relative_paths_become_absolute() {
        let line = "hacluster -f a.toml --identity key --playbooks own drift-check timer --metrics m.prom";
        let cli = Cli::parse_from(line.split(' '));
        let Command::DriftCheck(DriftCheckArgs { command: Some(DriftCommand::Timer(args)), .. }) =
            cli.command
        else {
            panic!("not a timer");
        };
        let job = Job::new(&cli.globals, &crate::cmd::drift::timer::describe(&args).unwrap()).unwrap();
        assert_eq!(
            job.arguments[1..].join(" ").replace(&job.directory, "/cwd"),
            "--file /cwd/a.toml --playbooks /cwd/own --identity /cwd/key --quiet drift-check --metrics /cwd/m.prom"
        );
    }

    #[test]
    fn the_unit_quotes_the_command_for_systemd_and_the_shell() {
        let job = Job {
            directory: "/srv/my cluster".to_owned(),
            variables: vec![("PATH", search_path("/usr/bin:.:/bin:/usr/bin"))],
            arguments: ["/bin/hacluster", "--notify", "mail -s \"50% $USER\" me\ntrue"]
                .map(str::to_owned)
                .into(),
        };
        let args =
            crate::cmd::drift::args::TimerArgs { every: 15, notify: None, skip_test: false, metrics: None };
        let [service, _] = unit_files("cold", &job, &crate::cmd::drift::timer::describe(&args).unwrap());
        insta::assert_snapshot!(service, @r#"
        # Written by the command "hacluster drift-check timer".
        [Unit]
        Description=hacluster drift check of cold
        After=network-online.target
        Wants=network-online.target

        [Service]
        Type=oneshot
        User=root
        ExecStart=/bin/sh -c "cd '/srv/my cluster'; export PATH=/usr/bin:/bin; exec /bin/hacluster --notify \"$$(printf %%b 'mail -s \"50%% $$USER\" me\\ntrue')\""
        KillMode=process
        SyslogIdentifier=hacluster-drift-cold
        TimeoutStartSec=10min
        Environment=XDG_STATE_HOME=/var/lib/hacluster-drift
        StateDirectory=hacluster-drift
        "#);
    }
}
