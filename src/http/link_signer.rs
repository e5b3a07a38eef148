//! Signs the links that `getRecordings` lists beside the player's, in the form of `recording_link`.

use super::clock;
use super::recording_link::{self, RECORDING_LINKS, short_expiry};
use rand::distr::{Alphanumeric, SampleString};
use starling_access::derived_keys::derive;
use starling_integrations::bigbluebutton::{Purpose, Signer};
use starling_protocol::keys::KeyRing;
use starling_runtime::calls::Unavailable;
use starling_runtime::live_setting::LiveSetting;

/// Time in which a ticket has to be used, seconds. Some applications put it into a page that people read first.
pub(super) const TICKET_S: i64 = 3_600;
/// Length of the random start of a ticket.
pub(super) const TICKET_ID_LETTERS: usize = 12;

/// Signs with the API keys.
#[derive(Debug)]
pub(super) struct LinkSigner(pub(super) LiveSetting<KeyRing>);

/// The signed text of a link to a file. Only a ticket has an id.
pub(super) fn subject(egress_id: &str, purpose: Purpose, ticket_id: &str) -> String {
    match purpose {
        Purpose::Ticket => format!("{egress_id} ticket {ticket_id}"),
        Purpose::Previews => format!("{egress_id} previews"),
        Purpose::TextTracks => format!("{egress_id} tracks"),
    }
}

impl Signer for LinkSigner {
    fn link(&self, egress_id: &str, purpose: Purpose) -> Result<String, Unavailable> {
        let keys = self.0.get();
        let secret = keys.for_link(None).ok_or_else(|| Unavailable::new("the node has no API key"))?;
        let secret = derive(secret.reveal(), RECORDING_LINKS);
        let sign = |ticket_id: &str, expires_at| {
            recording_link::encode(&subject(egress_id, purpose, ticket_id), expires_at, &secret)
        };
        if purpose != Purpose::Ticket {
            return Ok(sign("", short_expiry(clock::now_s())));
        }

        let ticket_id = Alphanumeric.sample_string(&mut rand::rng(), TICKET_ID_LETTERS);
        let expires_at = u32::try_from(clock::now_s() + TICKET_S).unwrap_or(u32::MAX);
        Ok(format!("{ticket_id}{}", sign(&ticket_id, expires_at)))
    }
}
