//! Tests of the two promises to the users of a release: its manual still works, and its stored data still opens.

mod history;
mod manual;
mod releases;
mod stored;
