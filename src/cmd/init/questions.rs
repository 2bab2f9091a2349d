//! The choices of `init` that come from flags or, on a terminal, from questions.

use super::args::InitArgs;
use crate::inventory::{Receiver, Services};
use crate::report::error::{Failure, Reason};
use crate::report::ui::Ui;
use crate::secrets::secret::Secret;

fn usage(message: &str, hint: &str) -> Failure {
    Failure::new(Reason::Usage, message).hint(hint.to_owned())
}

fn given_or_asked(ui: &Ui, given: Option<&String>, question: &str) -> Result<Option<String>, Failure> {
    let answer = match given {
        Some(given) => Some(given.clone()),
        None => ui.prompt(question)?,
    };
    Ok(answer.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()))
}

pub(super) fn services(ui: &Ui, args: &InitArgs) -> Result<Services, Failure> {
    let mut services = Services::with(&args.with);
    if services.has("k3s") && services.has("edge") {
        return Err(usage(
            "with k3s or cloudflare, applications are served by its ingress",
            "leave out `edge`",
        ));
    }
    services.hostname.clone_from(&args.hostname);
    if services.needs_hostname() {
        let name = given_or_asked(ui, args.hostname.as_ref(), "Host name of your site: ")?;
        let missing =
            || usage("these components need the host name of your site", "add --hostname app.example.org");
        services.hostname = Some(name.ok_or_else(missing)?);
    } else if args.hostname.is_some() && !services.has("k3s") {
        return Err(usage("no component serves the host name", "add --with edge, or --with k3s"));
    }
    Ok(services)
}

/// Returns the destination of alerts, if there is one, with the value of its secret.
pub(super) fn receiver(ui: &Ui, args: &InitArgs) -> Result<Option<(Receiver, Option<Secret>)>, Failure> {
    let question =
        "Send alerts to (an email address, or the URL of an ntfy topic or a webhook; empty for nowhere): ";
    let Some(to) = given_or_asked(ui, args.alerts.as_ref(), question)? else { return Ok(None) };
    if let Some(kind) = url_type(&to) {
        return Ok(Some((Receiver::Url(kind), Some(Secret::new(to)))));
    }
    let hint = "pass --alerts with a URL, or with an email address and --smtp HOST";
    if !to.contains('@') || to.contains('/') {
        return Err(usage("the destination of alerts is neither an email address nor an HTTP URL", hint));
    }
    let smtp = given_or_asked(ui, args.smtp.as_ref(), "Mail server, as [USER@]HOST[:PORT]: ")?;
    let smtp = smtp.ok_or_else(|| usage("alerts by email need a mail server", hint))?;
    let (user, server) = smtp.rsplit_once('@').map_or((None, &*smtp), |(user, server)| (Some(user), server));
    let password =
        user.map(|_| crate::cmd::secrets::read_secret("the mail server's password")).transpose()?;
    Ok(Some((Receiver::Mail { to, server: server.to_owned(), user: user.map(str::to_owned) }, password)))
}

/// Returns the `type` of the receiver at a URL, or `None` for other text.
fn url_type(text: &str) -> Option<&'static str> {
    let host = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"))?.split('/').next()?;
    Some(match host {
        "hooks.slack.com" => "slack",
        _ if host.starts_with("ntfy.") => "ntfy",
        _ => "webhook",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_host_decides_the_type_of_a_receiver() {
        let texts =
            ["https://ntfy.sh/a", "https://hooks.slack.com/a", "http://a.example/ntfy.sh", "ops@ntfy.sh"];
        assert_eq!(texts.map(url_type), [Some("ntfy"), Some("slack"), Some("webhook"), None]);
    }
}
