//! The values of a unit's `state` and `on_change` keys.

use serde::{Deserialize, Serialize};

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
    pub fn action_name(self) -> Option<&'static str> {
        match self {
            Self::Restart => Some("restart"),
            Self::Reload => Some("reload"),
            Self::None => None,
        }
    }
}
