//! Decoding and parsing of the user's files. The messages are those of the libraries.

pub(crate) mod letters;
pub(crate) mod deserialize;

use std::sync::Arc;

use toml::Spanned;
use toml::de::DeTable;

use crate::base::problem::Problem;
use crate::base::span::Source;

/// Decodes `bytes` as UTF-8.
pub fn decode<'b>(name: &str, bytes: &'b [u8]) -> Result<&'b str, Problem> {
    std::str::from_utf8(bytes).map_err(|error| {
        // The problem shows empty lines, because secrets cannot be redacted in an unknown encoding.
        let line = bytes[..error.valid_up_to()].split(|byte| *byte == b'\n').count();
        let source = Source::new(name, "\n".repeat(line));
        Problem::error(&source, "HAC-E003", line - 1..line - 1, format!("the file is not UTF-8: {error}"))
            .help("save the file as UTF-8")
    })
}

/// Parses a TOML file.
pub fn document(source: &Arc<Source>) -> Result<Spanned<DeTable<'_>>, Problem> {
    DeTable::parse(&source.text).map_err(|error| {
        let (code, help) = if error.message().starts_with("duplicate key") {
            ("HAC-E002", "define each key and table once; only a table in double brackets, such as [[node]], may repeat")
        } else {
            ("HAC-E001", "write each line as key = value, [table] or # comment, and put text in plain double quotes")
        };
        let message = format!("invalid TOML: {}", error.message());
        Problem::error(source, code, error.span().unwrap_or(0..0), message).help(help)
    })
}
