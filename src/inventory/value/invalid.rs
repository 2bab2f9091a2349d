//! The error type of value validation, and the replacement that its hint proposes.

/// How closely a proposal follows what the user wrote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Confidence {
    /// Any value of the type. The reader replaces it with an example of the key, if the key has one.
    Example,
    /// The most likely meaning of the rejected value.
    Guess,
    /// The same meaning in a valid spelling.
    Exact,
}

/// A replacement for a rejected value.
#[derive(Debug, Clone)]
pub(crate) struct Proposal {
    /// The replacement in TOML syntax.
    pub(crate) toml: String,
    pub(crate) confidence: Confidence,
    /// The hint, with `VALUE` in place of the replacement.
    wording: String,
}

impl Proposal {
    /// Returns the content of the replacement, if it is a string.
    pub(crate) fn text(&self) -> Option<String> {
        serde_json::from_str(&self.toml).ok()
    }
}

/// Returns `text` as a TOML string in double quotes.
pub(crate) fn toml_string(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007f")
}

/// The reason why a value is rejected, without its location.
///
/// The reader adds the span and puts the key's path before the message, so the message starts with a
/// verb.
#[derive(Debug)]
pub(crate) struct InvalidValue {
    pub(crate) code: &'static str,
    pub(crate) message: String,
    pub(crate) help: Option<String>,
    /// The replacement from which `help` is rendered.
    pub(crate) proposal: Option<Box<Proposal>>,
}

impl InvalidValue {
    pub(crate) fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), help: None, proposal: None }
    }

    /// Sets a hint that proposes no replacement.
    pub(crate) fn help(self, text: impl Into<String>) -> Self {
        Self { help: Some(text.into()), proposal: None, ..self }
    }

    /// Proposes the string `text`, which means the same as the rejected value.
    pub(crate) fn correct(self, text: &str) -> Self {
        self.propose(Confidence::Exact, text, "write VALUE")
    }

    /// Proposes the string `text`, which is the most likely meaning of the rejected value.
    pub(crate) fn guess(self, text: &str) -> Self {
        self.propose(Confidence::Guess, text, "write for example VALUE")
    }

    /// Proposes the string `text`, which only shows the form of a valid value.
    pub(crate) fn example(self, text: &str) -> Self {
        self.propose(Confidence::Example, text, "write for example VALUE")
    }

    /// Proposes the string `text`. The hint is `wording`, with the string in place of the last `VALUE`.
    pub(crate) fn propose(self, confidence: Confidence, text: &str, wording: &str) -> Self {
        self.propose_toml(confidence, toml_string(text), wording)
    }

    /// Like [`InvalidValue::propose`], for a replacement in TOML syntax.
    pub(crate) fn propose_toml(self, confidence: Confidence, toml: String, wording: &str) -> Self {
        let (before, after) = wording.rsplit_once("VALUE").unwrap_or((wording, ""));
        let help = Some(format!("{before}{toml}{after}"));
        Self {
            help,
            proposal: Some(Box::new(Proposal { toml, confidence, wording: wording.to_owned() })),
            ..self
        }
    }

    /// Changes the proposed replacement, and keeps the wording of the hint.
    pub(crate) fn with_replacement(mut self, confidence: Confidence, toml: String) -> Self {
        match self.proposal.take() {
            Some(proposal) => self.propose_toml(confidence, toml, &proposal.wording),
            None => self,
        }
    }

    /// Returns the proposal, unless it is only an example.
    pub(crate) fn correction(&self) -> Option<&Proposal> {
        self.proposal.as_deref().filter(|proposal| proposal.confidence > Confidence::Example)
    }

    /// Extends the proposal for `part` of the string `whole` to all of that string.
    pub(crate) fn inside(self, whole: &str, part: &str) -> Self {
        match self.correction().and_then(|proposal| Some((proposal.confidence, proposal.text()?))) {
            Some((confidence, text)) => {
                self.with_replacement(confidence, toml_string(&whole.replacen(part, &text, 1)))
            }
            None => self,
        }
    }
}
