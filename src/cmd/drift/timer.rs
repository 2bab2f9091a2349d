//! `drift-check timer`: schedules the check on the control machine.
//!
//! Root on a systemd machine gets a timer; other users get a crontab entry to install. Both run the same
//! shell command, with the working directory and the environment variables that were used to send the test
//! notification.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use serde_json::json;

use super::{crontab, metrics, notify};
use crate::base::printed_command::HACLUSTER;
use crate::cmd::drift::args::TimerArgs;
use crate::project::options::Globals;
use crate::project::user_files;
use crate::report::error::{Exit, Failure, Reason};
use crate::report::text::pluralize;
use crate::report::ui::Ui;

const UNITS: &str = "/etc/systemd/system";
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

pub(crate) fn install(ui: &Ui, globals: &Globals, args: &TimerArgs) -> Result<Exit, Failure> {
    let cluster = user_files::inventory(globals)?.cluster.name.to_string();
    let job = Job::new(globals, args)?;
    args.metrics.as_deref().map_or(Ok(()), metrics::prepare)?;
    if Path::new("/run/systemd/system").is_dir() && Path::new(UNITS).is_dir() && is_root() {
        install_units(ui, &cluster, &job, args.every)?;
    } else {
        print_crontab_entry(ui, &cluster, &job, args)?;
    }
    match &args.notify {
        Some(_) if args.skip_test => {}
        Some(command) => {
            job.send_test_message(command, &cluster)?;
            ui.print_success("Sent a test message. If it does not arrive, alerts will not arrive either.\n")?;
        }
        None => ui.note("No alerts will be sent. To get them, run this again with --notify COMMAND."),
    }
    Ok(Exit::Clean)
}

/// A scheduled drift check. Schedulers provide a minimal environment, so the job includes the working
/// directory and the environment variables that locate keys and programs.
#[derive(Debug)]
struct Job {
    directory: String,
    variables: Vec<(&'static str, String)>,
    arguments: Vec<String>,
}

impl Job {
    fn new(globals: &Globals, args: &TimerArgs) -> Result<Self, Failure> {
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
        arguments.extend(["--quiet", "drift-check"].map(str::to_owned));
        if let Some(command) = &args.notify {
            arguments.extend(["--notify".to_owned(), command.clone()]);
        }
        if let Some(path) = &args.metrics {
            arguments.extend(["--metrics".to_owned(), absolute(path)?]);
        }
        let mut variables = vec![("PATH", search_path(&env::var("PATH").unwrap_or_default()))];
        let inherited = |name| Some((name, env::var(name).ok()?));
        variables.extend(["HOME", "XDG_CONFIG_HOME"].into_iter().filter_map(inherited));
        Ok(Self { directory: absolute(Path::new("."))?, variables, arguments })
    }

    /// Returns the job as one line of shell. The line continues if `cd` fails, so that the drift check can
    /// still report the problem.
    fn script(&self) -> String {
        let quote = crontab::quote_on_one_line;
        let variables: Vec<String> =
            self.variables.iter().map(|(name, value)| format!("{name}={}", quote(value))).collect();
        let arguments: Vec<String> = self.arguments.iter().map(|argument| quote(argument)).collect();
        format!("cd {}; export {}; exec {}", quote(&self.directory), variables.join(" "), arguments.join(" "))
    }

    fn send_test_message(&self, command: &str, cluster: &str) -> Result<(), Failure> {
        let mut shell = notify::shell(command);
        let user = ["USER", "LOGNAME"].into_iter().filter_map(|name| Some((name, env::var_os(name)?)));
        shell.env_clear().envs(user).envs(self.variables.iter().cloned());
        let text = format!(
            "This is a test message from hacluster for the cluster {cluster}.\n\n\
             You will be notified here when the cluster drifts or becomes unhealthy, when the check\n\
             itself fails, and when a problem is resolved.\n"
        );
        notify::run(shell, &text).map_err(|cause| {
            Failure::new(Reason::Usage, format!("cannot send the test message: `{command}` {cause}"))
                .hint("scheduled checks will run, but no alert will arrive until this command works")
                .hint("the command gets PATH and HOME, but no other variables from your shell")
                .hint(
                    format!("fix the command or the mail setup, then run `{HACLUSTER} drift-check timer` with that command again"),
                )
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

fn absolute(path: &Path) -> Result<String, Failure> {
    let absolute = std::path::absolute(path).map_err(|error| path_error(path, &error))?;
    absolute.into_os_string().into_string().map_err(|_| path_error(path, &"the path is not valid UTF-8"))
}

fn path_error(path: &Path, cause: &dyn std::fmt::Display) -> Failure {
    Failure::new(Reason::Usage, format!("cannot schedule the drift check: {}: {cause}", path.display()))
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

fn print_crontab_entry(ui: &Ui, cluster: &str, job: &Job, args: &TimerArgs) -> Result<(), Failure> {
    // With `--notify`, the output goes to syslog, because cron would mail every alert again on every run.
    let log = args.notify.as_ref().map(|_| format!(" 2>&1 | logger -t hacluster-drift-{cluster}"));
    let entry = crontab::entry(args.every, &(job.script() + &log.unwrap_or_default()))?;
    ui.json(&json!({ "type": "crontab_entry", "entry": entry }))?;
    Ok(ui.print(&format!(
        "Nothing was installed, because a timer requires root and systemd.\n\
         To check every {}, add this line with `crontab -e`:\n\n{entry}\n\n",
        pluralize(args.every as usize, "minute")
    ))?)
}

fn install_units(ui: &Ui, cluster: &str, job: &Job, every: u32) -> Result<(), Failure> {
    let [service, timer] = ["service", "timer"].map(|kind| format!("hacluster-drift-{cluster}.{kind}"));
    for (name, text) in [(&service, service_unit(cluster, job)), (&timer, timer_unit(cluster, every))] {
        let path = PathBuf::from(UNITS).join(name);
        fs::write(&path, text).map_err(|error| path_error(&path, &error))?;
    }
    // The timer's interval counts from the last start of the service, so start the first check now.
    for call in [&["daemon-reload"][..], &["enable", "--now", &timer], &["start", "--no-block", &service]] {
        if !Command::new("systemctl").args(call).status().is_ok_and(|status| status.success()) {
            return Err(Failure::new(Reason::Internal, format!("`systemctl {}` failed", call.join(" "))));
        }
    }
    Ok(ui.print_success(&format!(
        "Installed {timer}, which checks every {}.\n\
         `journalctl -u hacluster-drift-{cluster}` shows the results.\n",
        pluralize(every as usize, "minute")
    ))?)
}

/// Returns the systemd service that runs the drift check.
///
/// The unit has no sandbox, because mail programs need setuid and a writable spool. They also deliver from a
/// background process, which the default `KillMode` would kill when the check ends.
fn service_unit(cluster: &str, job: &Job) -> String {
    format!(
        "# Written by `hacluster drift-check timer`.\n\
         [Unit]\nDescription=hacluster drift check of {cluster}\nAfter=network-online.target\nWants=network-online.target\n\n\
         [Service]\nType=oneshot\nUser=root\nExecStart=/bin/sh -c {}\nTimeoutStartSec=10min\nKillMode=process\n\
         SyslogIdentifier=hacluster-drift-{cluster}\n\
         Environment=XDG_STATE_HOME=/var/lib/hacluster-drift\nStateDirectory=hacluster-drift\n",
        quote_for_systemd(&job.script())
    )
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

fn timer_unit(cluster: &str, every: u32) -> String {
    format!(
        "# Written by `hacluster drift-check timer`.\n[Unit]\nDescription=hacluster drift check of {cluster}\n\n\
         [Timer]\nOnBootSec=5min\nOnUnitActiveSec={every}min\nAccuracySec=5s\n\n\
         [Install]\nWantedBy=timers.target\n"
    )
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
        let job = Job::new(&cli.globals, &args).unwrap();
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
        insta::assert_snapshot!(service_unit("cold", &job), @r#"
        # Written by `hacluster drift-check timer`.
        [Unit]
        Description=hacluster drift check of cold
        After=network-online.target
        Wants=network-online.target

        [Service]
        Type=oneshot
        User=root
        ExecStart=/bin/sh -c "cd '/srv/my cluster'; export PATH=/usr/bin:/bin; exec /bin/hacluster --notify \"$$(printf %%b 'mail -s \"50%% $$USER\" me\\ntrue')\""
        TimeoutStartSec=10min
        KillMode=process
        SyslogIdentifier=hacluster-drift-cold
        Environment=XDG_STATE_HOME=/var/lib/hacluster-drift
        StateDirectory=hacluster-drift
        "#);
    }
}
