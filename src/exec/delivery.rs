//! The interface through which a step receives files that only exist once the run has started.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::BoxFuture;

use super::event::EventSink;
use crate::playbook::expand::Resource;
use crate::transport::Connection;

/// Prepares a host for a step whose facts were probed again, just before that step runs.
pub trait Delivery: Send + Sync {
    /// Uploads what `resource` needs on `host`, if anything. An error fails the step.
    fn deliver<'a>(
        &'a self,
        resource: &'a Resource,
        host: &'a str,
        links: BTreeMap<String, Arc<Connection>>,
        sink: &'a dyn EventSink,
    ) -> BoxFuture<'a, Result<(), String>>;
}
