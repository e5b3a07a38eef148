//! The reload of `meetings.users`.

use super::presence::{demote_link_hosts, visits_of};
use crate::config::MeetingUser;
use crate::http::refusal::Refusal;
use crate::http::state::HttpState;
use std::sync::Arc;

impl HttpState {
    /// Replaces the users with a password, and takes the removed ones out of running meetings in the background.
    pub(crate) fn set_meeting_users(self: &Arc<Self>, users: &[MeetingUser]) {
        let before = self.meetings.users.get();
        self.meetings.users.set(users.to_vec());

        let removed = before.iter().filter(|old| users.iter().all(|user| user.name != old.name));
        let accounts: Vec<String> = removed.map(|user| format!("password:{}", user.name)).collect();
        let state = Arc::clone(self);
        tokio::spawn(async move {
            for account in accounts {
                if let Err(error) = disconnect(&state, &account).await {
                    tracing::warn!(account, %error, "a removed user may still be in a running meeting");
                }
            }
        });
    }
}

async fn disconnect(state: &HttpState, account: &str) -> Result<(), Refusal> {
    for visit in visits_of(state, account, |_| true).await? {
        visit.end(state).await?;
    }
    demote_link_hosts(state, |_| true).await
}
