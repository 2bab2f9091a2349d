//! Splits URLs as RFC 3986 does, without validating or decoding the parts.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UrlParts<'a> {
    pub scheme: &'a str,
    /// The user, the host and the port, as written.
    pub authority: &'a str,
    /// The text before `@`, including any password.
    pub user: Option<&'a str>,
    /// A name or an address. An IPv6 address keeps its brackets.
    pub host: &'a str,
    pub port: Option<&'a str>,
    /// The path and the query, as a client sends them.
    pub target: &'a str,
    pub fragment: Option<&'a str>,
}

impl<'a> UrlParts<'a> {
    /// Returns `None` if `text` has no `://`.
    pub fn split(text: &'a str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        Some(Self { scheme, ..Self::without_scheme(rest) })
    }

    /// Splits a URL, or a bare `HOST:PORT`, whose scheme is then empty.
    pub fn split_any(text: &'a str) -> Self {
        Self::split(text).unwrap_or_else(|| Self::without_scheme(text))
    }

    /// Returns the authority without the port.
    pub fn user_and_host(&self) -> &'a str {
        &self.authority[..self.authority.len() - self.port.map_or(0, |port| port.len() + 1)]
    }

    fn without_scheme(text: &'a str) -> Self {
        let (text, fragment) =
            text.split_once('#').map_or((text, None), |(rest, fragment)| (rest, Some(fragment)));
        let (authority, target) = text.split_at(text.find(['/', '?']).unwrap_or(text.len()));
        let (user, server) =
            authority.rsplit_once('@').map_or((None, authority), |(user, rest)| (Some(user), rest));
        let with_port = server.rsplit_once(':').filter(|(_, port)| !port.contains(']'));
        let (host, port) = with_port.map_or((server, None), |(host, port)| (host, Some(port)));
        Self { scheme: "", authority, user, host, port, target, fragment }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_authority_ends_at_a_path_a_query_or_a_fragment() {
        for (text, expected) in [
            ("http://a", ("a", None, "")),
            ("http://a#b/c:1", ("a", None, "")),
            ("http://a:81?b=c@d/e", ("a", Some("81"), "?b=c@d/e")),
            ("http://u:p@a/b#c", ("a", None, "/b")),
            ("http://[::1]/b", ("[::1]", None, "/b")),
            ("http://[::1]:81", ("[::1]", Some("81"), "")),
        ] {
            let url = UrlParts::split(text).unwrap();
            assert_eq!((url.host, url.port, url.target), expected, "{text}");
        }
    }
}
