//! The values of a unit's `state` and `on_change` keys.

use serde::{Deserialize, Serialize};

use super::pending_action::ServiceAction;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnitState {
    Started,
    Stopped,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OnChange {
    #[default]
    Restart,
    Reload,
    None,
}

impl OnChange {
    pub fn action(self) -> Option<ServiceAction> {
        match self {
            Self::Restart => Some(ServiceAction::Restart),
            Self::Reload => Some(ServiceAction::Reload),
            Self::None => None,
        }
    }
}
