//! The error type of value validation.

/// The reason why a value is rejected, without its location.
///
/// The reader adds the span and puts the key's path before the message, so the message starts with a
/// verb.
#[derive(Debug)]
pub(crate) struct InvalidValue {
    pub(crate) code: &'static str,
    pub(crate) message: String,
    pub(crate) help: Option<String>,
}

impl InvalidValue {
    pub(crate) fn new(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), help: None }
    }

    pub(crate) fn help(mut self, text: impl Into<String>) -> Self {
        self.help = Some(text.into());
        self
    }
}
