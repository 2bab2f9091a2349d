//! Validation rules that need more than the inventory: the playbooks, the templates or the expanded resources.

pub(crate) mod alert_settings;
pub(crate) mod limits;
pub(crate) mod named_template;
pub(crate) mod namesakes;
pub(crate) mod overrides;
pub(crate) mod plain_secrets;
pub(crate) mod stores;
pub(crate) mod unused_secrets;
pub(crate) mod version_pins;
