//! Dial-in: `voiceBridge` is the PIN of a meeting, and `dialNumber` the number to call.

use super::failure::Failure;
use super::meeting::{Meeting, Stage};
use super::request::Request;
use super::restrictions::GuestPolicy;
use super::service::BigBlueButton;
use starling_protocol::RoomName;
use starling_runtime::calls::Unavailable;

const PIN_DIGITS_MAX: usize = 16;

impl BigBlueButton {
    /// Gives a new meeting its number and PIN, and puts them into its welcome messages.
    pub(super) fn add_dial_in(&self, meeting: &mut Meeting, request: &Request) -> Result<(), Failure> {
        let key = meeting.key().to_owned();
        let Some((settings, number)) = meeting.settings.as_mut().zip(self.options.dial_number.as_deref()) else {
            return Ok(());
        };

        // Canvas always sends its id of the conference in 20 digits, which is too long to type and easy to guess.
        if settings.voice_bridge == "0" || settings.voice_bridge.len() > PIN_DIGITS_MAX {
            // Some libraries read it as a 32-bit number.
            settings.voice_bridge = rand::random_range(1_000_000_000..i32::MAX).to_string();
        }

        if !(4..=PIN_DIGITS_MAX).contains(&settings.voice_bridge.len())
            || !settings.voice_bridge.bytes().all(|it| it.is_ascii_digit())
        {
            return Err(Failure::invalid("voiceBridge must have 4 to 16 digits"));
        }
        if self.with_pin(&settings.voice_bridge).iter().any(|other| other.key() != key) {
            return Err(Failure::new("nonUniqueVoiceBridge", "another open meeting has this voiceBridge"));
        }

        settings.dial_number = request.get("dialNumber").unwrap_or(number).chars().take(100).collect();
        for text in settings.welcome.iter_mut().chain(&mut settings.moderator_welcome) {
            *text = text.replace("%%DIALNUM%%", &settings.dial_number).replace("%%CONFNUM%%", &settings.voice_bridge);
        }
        Ok(())
    }

    fn with_pin(&self, pin: &str) -> Vec<Meeting> {
        let has_it = |it: &&Meeting| {
            it.stage == Stage::Open && !it.settings().dial_number.is_empty() && it.settings().voice_bridge == pin
        };
        self.registry.table().unfinished().filter(has_it).cloned().collect()
    }

    /// The rooms of the open meetings that admit callers with this PIN.
    ///
    /// # Errors
    /// [`Unavailable`] if this node has not read the meetings yet.
    pub async fn rooms_with_pin(&self, pin: &str) -> Result<Vec<RoomName>, Unavailable> {
        self.registry.complete().await?;
        Ok(self
            .with_pin(pin)
            .iter()
            .filter(|it| it.settings().restrictions.guests != GuestPolicy::AlwaysDeny)
            .map(Meeting::room)
            .collect())
    }
}
