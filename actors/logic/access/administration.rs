//! Roles of administrators, and what each of them may do.

use serde::{Deserialize, Serialize};

/// Role of an administrator.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = Rank)]
pub enum AdminRole {
    /// May view load and health, but no content.
    Monitor,
    /// May view everything.
    #[default]
    Viewer,
    /// May view and change everything.
    Operator,
}

/// The kind of an administrator's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AdminAction {
    /// Reading the state of nodes, and counts.
    ViewHealth,
    /// Reading anything that names or shows rooms, people or their data.
    ViewContent,
    /// Changing anything.
    Change,
}

/// Reason why an administrator's request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AdminRefusal {
    /// A monitor requested more than load and health.
    #[error("permissions denied: monitors may see only load and health")]
    HealthOnly,
    /// A viewer requested a change.
    #[error("permissions denied: viewers may not change anything")]
    ReadOnly,
}

impl AdminRole {
    /// Parses the claim `admin` of a token.
    #[must_use]
    pub fn from_claim(claim: &str) -> Option<Self> {
        match claim {
            "monitor" => Some(Self::Monitor),
            "viewer" => Some(Self::Viewer),
            "operator" => Some(Self::Operator),
            _ => None,
        }
    }

    /// Value of the claim `admin` of a token.
    #[must_use]
    pub fn claim(self) -> &'static str {
        match self {
            Self::Monitor => "monitor",
            Self::Viewer => "viewer",
            Self::Operator => "operator",
        }
    }

    /// Decides whether the role allows an action.
    ///
    /// # Errors
    /// [`AdminRefusal`] if it does not.
    pub fn check(self, action: AdminAction) -> Result<(), AdminRefusal> {
        match (self, action) {
            (Self::Monitor, AdminAction::ViewContent | AdminAction::Change) => Err(AdminRefusal::HealthOnly),
            (Self::Viewer, AdminAction::Change) => Err(AdminRefusal::ReadOnly),
            (_, AdminAction::ViewHealth) | (Self::Viewer, AdminAction::ViewContent) | (Self::Operator, _) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_role_allows_one_action_more_than_the_one_below() {
        let actions = [AdminAction::ViewHealth, AdminAction::ViewContent, AdminAction::Change];
        let allowed = |role: AdminRole| actions.map(|action| role.check(action).is_ok());
        assert_eq!(allowed(AdminRole::Monitor), [true, false, false]);
        assert_eq!(allowed(AdminRole::Viewer), [true, true, false]);
        assert_eq!(allowed(AdminRole::Operator), [true, true, true]);
        assert!(AdminRole::Monitor < AdminRole::default());
    }
}
