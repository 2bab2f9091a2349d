//! The names of encodings and locales, which have several spellings each.

/// The server encodings of PostgreSQL. Each has its glibc character map, if locales are supported for it.
pub(crate) const ENCODINGS: &[(&str, &str)] = &[
    ("UTF8", "UTF-8"),
    ("SQL_ASCII", ""),
    ("LATIN1", "ISO-8859-1"),
    ("LATIN2", "ISO-8859-2"),
    ("LATIN3", "ISO-8859-3"),
    ("LATIN4", "ISO-8859-4"),
    ("LATIN5", "ISO-8859-9"),
    ("LATIN6", "ISO-8859-10"),
    ("LATIN7", "ISO-8859-13"),
    ("LATIN8", "ISO-8859-14"),
    ("LATIN9", "ISO-8859-15"),
    ("LATIN10", "ISO-8859-16"),
    ("ISO_8859_5", "ISO-8859-5"),
    ("ISO_8859_6", "ISO-8859-6"),
    ("ISO_8859_7", "ISO-8859-7"),
    ("ISO_8859_8", "ISO-8859-8"),
    ("WIN1250", "CP1250"),
    ("WIN1251", "CP1251"),
    ("WIN1252", "CP1252"),
    ("WIN1253", "CP1253"),
    ("WIN1254", "CP1254"),
    ("WIN1255", "CP1255"),
    ("WIN1256", "CP1256"),
    ("WIN1257", "CP1257"),
    ("WIN1258", "CP1258"),
    ("WIN866", ""),
    ("WIN874", ""),
    ("KOI8R", "KOI8-R"),
    ("KOI8U", "KOI8-U"),
    ("EUC_CN", "GB2312"),
    ("EUC_JP", "EUC-JP"),
    ("EUC_JIS_2004", ""),
    ("EUC_KR", "EUC-KR"),
    ("EUC_TW", "EUC-TW"),
];

/// Returns whether two names differ only in case and punctuation, as `en_US.UTF-8` and `en_US.utf8` do.
pub(crate) fn is_same_name(one: &str, other: &str) -> bool {
    let normalize = |name: &str| name.replace(['-', '_'], "").to_ascii_lowercase();
    normalize(one) == normalize(other)
}

/// Returns whether two ICU language tags are equivalent. PostgreSQL stores a tag with sorted keywords
/// and without the value `true`.
pub(crate) fn is_same_language_tag(one: &str, other: &str) -> bool {
    let subtags = |tag: &str| {
        let mut all: Vec<String> =
            tag.split(['-', '_']).map(str::to_ascii_lowercase).filter(|subtag| subtag != "true").collect();
        all.sort();
        all
    };
    subtags(one) == subtags(other)
}

/// A locale of the form `language_TERRITORY.CODESET`, with an optional `@modifier`.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LibcLocale<'a> {
    language: &'a str,
    /// The modifier including its `@`, or empty.
    modifier: &'a str,
    pub(crate) charmap: &'static str,
    /// The PostgreSQL encoding that the locale requires.
    pub(crate) encoding: &'static str,
}

impl<'a> LibcLocale<'a> {
    pub(crate) fn parse(name: &'a str) -> Option<Self> {
        let (base, modifier) = name.split_at(name.find('@').unwrap_or(name.len()));
        let (language, codeset) = base.split_once('.')?;
        let (encoding, charmap) =
            ENCODINGS.iter().find(|(_, charmap)| !charmap.is_empty() && is_same_name(charmap, codeset))?;
        let is_valid =
            language.chars().chain(modifier.chars().skip(1)).all(|c| c.is_ascii_alphabetic() || c == '_');
        is_valid.then_some(Self { language, modifier, charmap, encoding })
    }

    /// Returns whether every node has the locale without generating it.
    pub(crate) fn is_built_in(&self) -> bool {
        self.name() == "C.UTF-8"
    }

    /// Returns the name as `/etc/locale.gen` spells it.
    pub(crate) fn name(&self) -> String {
        format!("{}.{}{}", self.language, self.charmap, self.modifier)
    }

    /// Returns the name of the locale's definition in `/usr/share/i18n/locales`.
    pub(crate) fn source(&self) -> String {
        format!("{}{}", self.language, self.modifier)
    }
}
