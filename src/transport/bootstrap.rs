//! Owns how a script gets into a shell, and a probe into Perl: the command line, and what comes
//! first on standard input.
//! Must not know how the bytes travel, nor what a script does.

/// What a script's standard input is while it runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stdin {
    /// `/dev/null`.
    Empty,
    /// Empty, and it ends when we do. The script is in Perl, which can watch for that (`probe.pl`).
    Watched,
    /// Lines we send, once the script has begun: the reader of the script might swallow them.
    Lines,
}

/// First line of ours: what a login shell said before, with or without an end, is not.
pub(super) const READY: &str = "hacluster-ready";

/// Ends every script. Without it, a script cut by a lost connection would run
/// up to the cut.
const END: &str = "#hacluster-end";
const CUT: &str = "hacluster: script cut short, nothing was run";

/// Starts a shell with nothing of what a host sets for its people: a proxy would
/// be asked for etcd next door, a library that is loaded first changes every program, and so
/// do a locale, folders of programs, and options that tools take from variables.
pub(super) const ENV: &str = "/usr/bin/env";
/// Programs of the system count before those that somebody put beside them.
const PATH: &str = "PATH=/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/sbin:/usr/local/bin";

/// The text for `sh -c`: it reads `bytes` of script from standard input and
/// runs them. Kept free of `'` and `!`, so that any login shell can quote it.
///
/// Not plain `sh -s`, because there a command that reads standard input eats
/// the rest of the script, a cut script runs in part, and bash reads a pipe
/// byte by byte (2 MB: 460 ms instead of 35, measured). `eval` and not a
/// `{ … }` block, because that overflows the parser's stack at 50,000 lines.
fn sh(stdin: Stdin, bytes: usize) -> String {
    let prepare = if stdin == Stdin::Empty { "exec </dev/null;" } else { "" };
    format!(
        "hac=$(head -c {bytes}); case $hac in *\"{END}\") ;; *) echo \"{CUT}\" >&2; exit 125;; esac; \
         {prepare} echo; echo {READY}; eval \"unset hac; $hac\""
    )
}

/// The same for `perl -e`. The script ends at a line `__END__` and finds the rest in `$_`.
/// Perl must not see that rest: it would take the mark for a label where a colon follows.
fn perl(bytes: usize) -> String {
    format!(
        "read STDIN, $_, {bytes}; s/\\n{END}\\z// or warn(\"{CUT}\\n\"), exit 125; \
         syswrite STDOUT, \"\\n{READY}\\n\"; \
         (my $hac, $_) = split /\\n__END__\\n/, $_, 2; eval $hac; die $@ if $@"
    )
}

/// What [`ENV`] is started with.
pub(super) fn arguments(home: &str, stdin: Stdin, bytes: usize) -> [String; 7] {
    let (program, option, text) = match stdin {
        Stdin::Watched => ("perl", "-e", perl(bytes)),
        Stdin::Empty | Stdin::Lines => ("sh", "-c", sh(stdin, bytes)),
    };
    ["-i", &format!("HOME={home}"), "LC_ALL=C", PATH, program, option, &text].map(str::to_owned)
}

/// The command for an SSH `exec` request, run by the user's login shell. What
/// sudo says is read, so it is said in English.
pub(super) fn command(user: &str, stdin: Stdin, bytes: usize) -> String {
    let sudo = if user == "root" { "" } else { "env LC_ALL=C sudo -n " };
    let [words @ .., text] = arguments("/root", stdin, bytes);
    format!("{sudo}{ENV} {} '{text}'", words.join(" "))
}

/// What is sent first on standard input.
pub(super) fn payload(script: &str) -> Vec<u8> {
    [script, "\n", END].concat().into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::process::{Command, Stdio};

    fn run(shell: &str, stdin: Stdin, bytes: usize, sent: &[u8]) -> (i32, String) {
        let mut child = Command::new(shell)
            .args(&arguments("", stdin, bytes)[5..])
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
    fn every_shell_runs_the_script_and_keeps_its_input_apart() {
        for shell in ["dash", "bash"] {
            let eater = payload("cat; printf 'a%s' b; exit 7");
            assert_eq!(
                run(shell, Stdin::Empty, eater.len(), &eater),
                (7, format!("\n{READY}\nab")),
                "{shell}"
            );
            let mut reader = payload("IFS= read -r beat; echo \"got $beat\"");
            let bytes = reader.len();
            reader.extend(b"one\ntwo\n");
            assert_eq!(
                run(shell, Stdin::Lines, bytes, &reader),
                (0, format!("\n{READY}\ngot one\n")),
                "{shell}"
            );
        }
    }

    #[test]
    fn a_cut_script_runs_nothing() {
        for shell in ["dash", "bash"] {
            let sent = payload("echo bad\ntrue");
            assert_eq!(run(shell, Stdin::Empty, sent.len(), &sent[..9]), (125, String::new()), "{shell}");
        }
    }

    #[test]
    fn perl_runs_a_whole_script_and_no_cut_one() {
        let sent = payload("print; exit 7\n__END__\n: die");
        assert_eq!(run("perl", Stdin::Watched, sent.len(), &sent), (7, format!("\n{READY}\n: die")));
        assert_eq!(run("perl", Stdin::Watched, sent.len(), &sent[..20]), (125, String::new()));
    }

    #[test]
    fn a_long_script_overflows_no_stack() {
        let script = payload(&":\n".repeat(200_000));
        for shell in ["dash", "bash"] {
            assert_eq!(run(shell, Stdin::Empty, script.len(), &script).0, 0, "{shell}");
        }
    }

    /// Whatever a host sets for its people, now or later.
    #[test]
    fn nothing_of_the_environment_gets_in() {
        let theirs = ["https_proxy", "LD_PRELOAD", "POSIXLY_CORRECT", "TMPDIR", "PGHOST", "BASH_ENV", "LANG"];
        let script = payload("env | grep -v ^PWD= | sort");
        let mut child = Command::new("/bin/sh")
            .args(["-c", &command("root", Stdin::Empty, script.len())])
            .envs(theirs.map(|name| (name, "/nowhere")))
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
    fn only_others_need_sudo() {
        assert!(command("root", Stdin::Lines, 1).starts_with("/usr/bin/env -i "));
        assert!(command("ops", Stdin::Lines, 1).starts_with("env LC_ALL=C sudo -n /usr/bin/env -i "));
        for stdin in [Stdin::Empty, Stdin::Watched, Stdin::Lines] {
            assert!(!arguments("/root", stdin, 1).concat().contains(['\'', '!']));
        }
    }
}
