//! Properties of output cleaning: no terminal control sequence from a host reaches the terminal.

use hacluster::report::diff;
use hacluster::report::sanitize::{sanitize_line, sanitize_text};
use proptest::prelude::*;

use super::{arbitrary_text, check_property};

fn is_text(text: &str) -> bool {
    let is_control_code =
        |c: char| c.is_control() && c != '\n' && c != '\t' || ('\u{202a}'..='\u{202e}').contains(&c);
    !text.contains(is_control_code)
}

#[test]
fn only_text_reaches_a_terminal() {
    let sequence = r"\x1b[\[\]PX^_c][0-9;?]{0,6}[ -~]{0,3}(\x07|\x1b\\|\n|)";
    let pieces = prop::collection::vec(prop_oneof![arbitrary_text(), sequence.prop_map(String::from)], 0..8);
    check_property(256, pieces, |pieces| {
        let output = pieces.concat();
        prop_assert!(is_text(&sanitize_text(&output)), "{:?}", sanitize_text(&output));
        prop_assert!(is_text(&sanitize_line(&output)) && !sanitize_line(&output).contains('\n'));
        // No escape sequence may swallow a later line.
        prop_assert_eq!(sanitize_text(&output).matches('\n').count(), output.matches('\n').count());
        prop_assert!(is_text(&diff::unified(&output, "a\nb\n")));
        prop_assert!(is_text(&diff::added(&output)));
        Ok(())
    });
}
