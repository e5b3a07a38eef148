//! The start of an outgoing call.

use super::Gateway;
use crate::call::actor::CallActor;
use crate::call::state::Call;
use crate::dial_plan::DialPlan;
use crate::error::{Result, TelephoneError};
use starling_runtime::clock;
use starling_sip::{Dialog, Negotiation, Status, random_token};
use std::sync::Arc;

impl Gateway {
    pub(crate) async fn dial(self: &Arc<Self>, plan: DialPlan) -> Result<()> {
        let DialPlan {
            party,
            claims,
            invitation,
            keys,
            next_hop,
            transport,
            credentials,
            policy,
            options,
            page_calls_max,
        } = plan;

        let settings = &self.shared.routing.settings;
        let peers =
            self.resolve(&next_hop, transport).await.map_err(|reason| TelephoneError::Sip(Status(503, reason)))?;
        let mut peers = settings.allowed_peers(&next_hop, peers)?;

        // The other servers of a provider may not know the registration.
        let registrar = settings.registered_account(&next_hop, &credentials).and_then(|it| self.registrar_of(it));
        if let Some(registrar) = registrar.filter(|it| it.transport == transport) {
            peers.retain(|peer| peer.address != registrar.address);
            peers.insert(0, registrar);
        }

        // The lock makes the count and the call's first entry one step.
        let _counting = self.shared.counting.lock();
        let from_page = self
            .shared
            .calls
            .table()
            .running()
            .filter(|it| it.summary.is_from_page && it.summary.trunk == party.trunk_id)
            .count();
        if let Some(limit) = page_calls_max.filter(|limit| from_page >= usize::from(*limit)) {
            return Err(TelephoneError::Full(format!(
                "the limit of {limit} outgoing calls (dial_calls_max) is reached"
            )));
        }

        let sockets = self.check_capacity().and_then(|()| self.open_media()).map_err(TelephoneError::Full)?;
        let dialog = Dialog::idle(
            random_token(),
            self.local(transport),
            peers.remove(0),
            credentials,
            Negotiation::new(sockets.public, policy),
        )
        .with_fallbacks(peers);

        let mut call = Call::new(dialog, party, options, Arc::clone(&self.equipment), clock::calendar());
        call.dial(claims, invitation, keys, clock::now());
        CallActor::new(self, call, sockets).spawn();
        Ok(())
    }
}
