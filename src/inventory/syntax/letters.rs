//! Detection of characters that resemble ASCII, such as Cyrillic, Greek and full-width letters.

/// Cyrillic and Greek letters, each with the Latin letter that it resembles at the same index.
const HOMOGLYPHS: [(&str, &str); 2] = [
    ("авеёікморстухһјԁѕАВЕКМНОРСТУХІЈЅ", "abeeikmopctyxhjdsABEKMHOPCTYXIJS"),
    ("αβγεηικνορτυχωΑΒΕΖΗΙΚΜΝΟΡΤΥΧ", "abyenikvoptuxwABEZHIKMNOPTYX"),
];

/// Returns the script or category of a non-ASCII character.
pub(crate) fn script(c: char) -> &'static str {
    match c {
        '\u{370}'..='\u{3ff}' => "Greek",
        '\u{400}'..='\u{52f}' => "Cyrillic",
        '\u{ff01}'..='\u{ff5e}' => "full-width",
        '\u{a0}' | '\u{2007}' | '\u{202f}' | '\u{3000}' => "special blank",
        '\u{200b}'..='\u{200f}' | '\u{2060}'..='\u{2064}' | '\u{feff}' => "invisible",
        _ => "other",
    }
}

/// Returns the ASCII character that `c` resembles.
pub(crate) fn plain(c: char) -> Option<char> {
    match script(c) {
        "full-width" => char::from_u32(u32::from(c) - 0xff01 + 0x21),
        "special blank" => Some(' '),
        _ => HOMOGLYPHS.iter().find_map(|(lookalikes, latin)| {
            let at = lookalikes.chars().position(|lookalike| lookalike == c)?;
            latin.chars().nth(at)
        }),
    }
}

/// Converts `text` to ASCII by replacing look-alikes and dropping invisible characters. Returns `None` if
/// another non-ASCII character remains.
pub(crate) fn to_ascii(text: &str) -> Option<String> {
    text.chars()
        .filter(|c| script(*c) != "invisible")
        .map(|c| if c.is_ascii() { Some(c) } else { plain(c) })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_homoglyph_maps_to_an_ascii_letter() {
        for (lookalikes, latin) in HOMOGLYPHS {
            assert_eq!(lookalikes.chars().count(), latin.chars().count());
            assert!(latin.is_ascii() && !lookalikes.chars().any(|c| c.is_ascii()));
        }
        assert_eq!(to_ascii("nаmе").as_deref(), Some("name"));
        assert_eq!(to_ascii("ｎａｍｅ＝").as_deref(), Some("name="));
        assert_eq!(to_ascii("größe"), None);
    }
}
