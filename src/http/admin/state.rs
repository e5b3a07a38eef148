//! State of the admin API.

use super::live_feed::Live;
use crate::config::Admin as AdminConfig;
use crate::monitoring::scaling::ScalingState;
use parking_lot::Mutex;
use serde_json::Value;
use starling_runtime::live_setting::LiveSetting;
use starling_scaling::Policy;

/// State of the admin API.
#[derive(Debug)]
pub(crate) struct AdminState {
    pub(crate) config: LiveSetting<AdminConfig>,
    pub(super) live: Live,
    /// Result of the last self-audit.
    pub(crate) audit: Mutex<Value>,
    pub(crate) scaling: ScalingState,
}

impl AdminState {
    pub(crate) fn new(config: AdminConfig, policy: Policy) -> Self {
        Self {
            config: LiveSetting::new(config),
            live: Live::default(),
            audit: Mutex::default(),
            scaling: ScalingState::new(policy),
        }
    }
}
