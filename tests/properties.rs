//! Property tests, and the helpers that generate inputs and decide how long a property runs.
//!
//! Properties that use `check_property` get new random cases on every run. By default they run one
//! short batch. With `HACLUSTER_PROPERTY_SECONDS=N`, which the full tier sets, each runs for N
//! seconds.

mod redaction;
mod inventory;
mod journal;
mod output;
mod probe;
mod quoting;
mod templates;

use std::fmt::Debug;
use std::time::{Duration, Instant};

use proptest::prelude::*;
use proptest::test_runner::{TestCaseResult, TestRunner};

/// Generates text without NUL, biased towards characters that are special in some syntax.
pub(crate) fn arbitrary_text() -> impl Strategy<Value = String> {
    let special = prop::sample::select(
        "'\"\\`$%{}[]()<>|&;:#!*?~=@, \t\n\r\u{1b}\u{7f}\u{85}\u{9b}\u{feff}\u{2028}\u{202e}é漢𝕏-09az"
            .chars()
            .collect::<Vec<_>>(),
    );
    let any = any::<char>().prop_filter("NUL", |c| *c != '\0');
    prop::collection::vec(prop_oneof![3 => special, 1 => any], 0..30).prop_map(String::from_iter)
}

/// Runs `test` on `cases` random inputs, and repeats with new inputs until
/// `HACLUSTER_PROPERTY_SECONDS` have passed, if that is set.
pub(crate) fn check_property<S>(cases: u32, inputs: S, test: impl Fn(S::Value) -> TestCaseResult)
where
    S: Strategy,
    S::Value: Debug,
{
    let seconds = std::env::var("HACLUSTER_PROPERTY_SECONDS").ok().map(|text| text.parse().unwrap());
    let end = seconds.map(|seconds| Instant::now() + Duration::from_secs(seconds));
    loop {
        let config = ProptestConfig { cases, failure_persistence: None, ..ProptestConfig::default() };
        TestRunner::new(config).run(&inputs, &test).unwrap_or_else(|failed| panic!("{failed}"));
        if end.is_none_or(|end| Instant::now() >= end) {
            return;
        }
    }
}
