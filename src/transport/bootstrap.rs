//! Builds the command line and the standard input that load a script into sh, or a probe into Perl.

/// The source of a script's standard input while it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StdinMode {
    /// Standard input is `/dev/null`.
    Empty,
    /// Standard input carries no data and closes when the client goes away. The script must be
    /// written in Perl, which can watch for that (see `probe.pl`).
    Watched,
    /// Standard input carries lines from the client. The client must send them only after the
    /// script has started, or the loader that reads the script might consume them.
    Lines,
}

/// The line printed just before a script starts. Any earlier output, with or without a final
/// newline, comes from the login shell.
pub(super) const READY: &str = "hacluster-ready";

/// The marker appended to every script. Without it, a script truncated by a lost connection would
/// run in part.
const END_MARKER: &str = "#hacluster-end";
const TRUNCATED_MESSAGE: &str = "hacluster: the script was truncated, nothing was run";

/// The program that starts the interpreter with a clean environment.
///
/// Variables that a host sets for its users would change how scripts behave. A proxy setting would
/// redirect requests to etcd on the local network, and a preloaded library, a locale, a search path
/// or tool options could affect any program.
pub(super) const ENV: &str = "/usr/bin/env";
/// The search path for scripts. System programs take precedence over those in `/usr/local`.
const PATH: &str = "PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin";

/// Returns the `sh -c` program that reads a script of `bytes` bytes from standard input and runs
/// it. The program contains no `'` or `!`, so that any login shell can quote it.
///
/// Plain `sh -s` is unsuitable: a command that reads standard input would consume the rest of the
/// script, a truncated script would run in part, and bash reads a pipe one byte at a time (460 ms
/// instead of 35 ms for 2 MB). The program uses `eval` because a `{ … }` block overflows the
/// parser's stack at 50,000 lines.
fn sh_loader(stdin: StdinMode, bytes: usize) -> String {
    let prepare = if stdin == StdinMode::Empty { "exec </dev/null;" } else { "" };
    format!(
        "hac=$(head -c {bytes}); case $hac in *\"{END_MARKER}\") ;; *) echo \"{TRUNCATED_MESSAGE}\" >&2; exit 125;; esac; \
         {prepare} echo; echo {READY}; eval \"unset hac; $hac\""
    )
}

/// Returns the `perl -e` program that reads a script of `bytes` bytes from standard input and runs
/// it.
///
/// The script ends at an `__END__` line and receives the remaining text in `$_`. The loader splits
/// that text off itself, because Perl would parse `__END__` as a label if a colon followed.
fn perl_loader(bytes: usize) -> String {
    format!(
        "read STDIN, $_, {bytes}; s/\\n{END_MARKER}\\z// or warn(\"{TRUNCATED_MESSAGE}\\n\"), exit 125; \
         syswrite STDOUT, \"\\n{READY}\\n\"; \
         (my $hac, $_) = split /\\n__END__\\n/, $_, 2; eval $hac; die $@ if $@"
    )
}

/// Returns the arguments for [`ENV`].
pub(super) fn env_arguments(home: &str, stdin: StdinMode, bytes: usize) -> [String; 7] {
    let (program, option, text) = match stdin {
        StdinMode::Watched => ("perl", "-e", perl_loader(bytes)),
        StdinMode::Empty | StdinMode::Lines => ("sh", "-c", sh_loader(stdin, bytes)),
    };
    ["-i", &format!("HOME={home}"), "LC_ALL=C", PATH, program, option, &text].map(str::to_owned)
}

/// The way in which a command becomes root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Elevation {
    /// The user is root.
    None,
    Sudo,
    /// sudo reads a password from the first line of standard input.
    SudoWithPassword,
}

/// The command that succeeds only if sudo never requires a password. `-k` ignores cached credentials.
pub(super) const PASSWORDLESS_TEST: &str = "env LC_ALL=C sudo -n -k /usr/bin/env true";
/// The command that succeeds if standard input has the correct password.
pub(super) const PASSWORD_TEST: &str = "env LC_ALL=C sudo -S -k -p '' /usr/bin/env true";

/// Returns the command for an SSH `exec` request, which the user's login shell runs. It runs sudo
/// in the C locale so that its error messages can be recognized.
pub(super) fn exec_command(elevation: Elevation, stdin: StdinMode, bytes: usize) -> String {
    let sudo = match elevation {
        Elevation::None => "",
        Elevation::Sudo => "env LC_ALL=C sudo -n ",
        // With `-k`, sudo always consumes the password, which would otherwise be read as part of the script.
        Elevation::SudoWithPassword => "env LC_ALL=C sudo -S -k -p '' ",
    };
    let [args @ .., text] = env_arguments("/root", stdin, bytes);
    format!("{sudo}{ENV} {} '{text}'", args.join(" "))
}

/// Returns the bytes to send first on standard input: the script and its end marker.
pub(super) fn payload(script: &str) -> Vec<u8> {
    [script, "\n", END_MARKER].concat().into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::process::{Command, Stdio};

    fn run(shell: &str, stdin: StdinMode, bytes: usize, sent: &[u8]) -> (i32, String) {
        let mut child = Command::new(shell)
            .args(&env_arguments("", stdin, bytes)[5..])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(sent).unwrap();
        let out = child.wait_with_output().unwrap();
        (out.status.code().unwrap(), String::from_utf8(out.stdout).unwrap())
    }

    #[test]
    fn script_is_kept_separate_from_its_input_in_every_shell() {
        for shell in ["dash", "bash"] {
            let reads_stdin = payload("cat; printf 'a%s' b; exit 7");
            assert_eq!(
                run(shell, StdinMode::Empty, reads_stdin.len(), &reads_stdin),
                (7, format!("\n{READY}\nab")),
                "{shell}"
            );
            let mut reader = payload("IFS= read -r beat; echo \"got $beat\"");
            let bytes = reader.len();
            reader.extend(b"one\ntwo\n");
            assert_eq!(
                run(shell, StdinMode::Lines, bytes, &reader),
                (0, format!("\n{READY}\ngot one\n")),
                "{shell}"
            );
        }
    }

    #[test]
    fn truncated_script_does_not_run() {
        for shell in ["dash", "bash"] {
            let sent = payload("echo bad\ntrue");
            assert_eq!(run(shell, StdinMode::Empty, sent.len(), &sent[..9]), (125, String::new()), "{shell}");
        }
    }

    #[test]
    fn perl_runs_only_complete_scripts() {
        let sent = payload("print; exit 7\n__END__\n: die");
        assert_eq!(run("perl", StdinMode::Watched, sent.len(), &sent), (7, format!("\n{READY}\n: die")));
        assert_eq!(run("perl", StdinMode::Watched, sent.len(), &sent[..20]), (125, String::new()));
    }

    #[test]
    fn long_script_does_not_overflow_the_stack() {
        let script = payload(&":\n".repeat(200_000));
        for shell in ["dash", "bash"] {
            assert_eq!(run(shell, StdinMode::Empty, script.len(), &script).0, 0, "{shell}");
        }
    }

    /// The test compares the script's whole environment, so it also detects inherited variables
    /// that it does not name.
    #[test]
    fn host_environment_is_not_inherited() {
        let host_variables =
            ["https_proxy", "LD_PRELOAD", "POSIXLY_CORRECT", "TMPDIR", "PGHOST", "BASH_ENV", "LANG"];
        let script = payload("env | grep -v ^PWD= | sort");
        let mut child = Command::new("/bin/sh")
            .args(["-c", &exec_command(Elevation::None, StdinMode::Empty, script.len())])
            .envs(host_variables.map(|name| (name, "/nowhere")))
            .envs([("HOME", "/nowhere"), ("PATH", "/nowhere")])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        child.stdin.take().unwrap().write_all(&script).unwrap();
        let out = child.wait_with_output().unwrap();
        insta::assert_snapshot!(String::from_utf8(out.stdout).unwrap().replace(READY, "").trim(), @"
        HOME=/root
        LC_ALL=C
        PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin
        ");
    }

    #[test]
    fn only_non_root_users_use_sudo() {
        assert!(exec_command(Elevation::None, StdinMode::Lines, 1).starts_with("/usr/bin/env -i "));
        assert!(
            exec_command(Elevation::Sudo, StdinMode::Lines, 1)
                .starts_with("env LC_ALL=C sudo -n /usr/bin/env -i ")
        );
        for stdin in [StdinMode::Empty, StdinMode::Watched, StdinMode::Lines] {
            assert!(!env_arguments("/root", stdin, 1).concat().contains(['\'', '!']));
        }
    }
}
