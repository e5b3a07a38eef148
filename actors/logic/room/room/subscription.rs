//! Subscriptions: requests of subscribers, restrictions of publishers, and requested tracks that do not exist yet.

use crate::config::{Limits, TRACK_CHOICES_MAX};
use crate::endpoint::message::ToEndpoint;
use crate::legacy;
use crate::permission::locks;
use crate::room::RoomState;
use crate::session_limit::SessionLimit;
use crate::signal::Message;
use crate::state::member::{Member, Subscribed};
use crate::subjects::privacy::{is_camera, shows_track};
use prost::Message as _;
use starling_actor_types::ids::SID_BYTES_MAX;
use starling_media_types::codec::Kind;
use starling_protocol::livekit as lk;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time to wait for a requested track that does not exist. After it, the client receives SE_TRACK_NOTFOUND.
pub(crate) const SUBSCRIPTION_WAIT: Duration = Duration::from_secs(10);
/// Size of a publisher's list of permitted subscribers, which is part of the room's document. A larger one is refused.
const AUDIENCE_BYTES_MAX: usize = 512 * 1024;

impl RoomState {
    /// Handles a client's request to subscribe or unsubscribe, by track or by participant.
    pub(crate) fn update_subscription(&mut self, sid: &str, request: &lk::UpdateSubscription, now: Instant) {
        let by_participant = request.participant_tracks.iter().flat_map(|tracks| tracks.track_sids.iter());
        let wanted: Vec<String> =
            request.track_sids.iter().chain(by_participant).take(TRACK_CHOICES_MAX).cloned().collect();
        for track_sid in wanted {
            // No track has such a sid, and the choice would stay in the room's document.
            if track_sid.len() > SID_BYTES_MAX {
                self.report_missing_track(sid, track_sid);
                continue;
            }

            let owner = self.members.publisher_of(&track_sid).cloned();
            let Some(member) = self.members.get_mut(sid) else { return };
            if member.choices.len() >= TRACK_CHOICES_MAX && !member.choices.contains_key(&track_sid) {
                metrics::counter!("starling_actors_subscriptions_refused_total").increment(1);
                let reason = format_args!("it has chosen {TRACK_CHOICES_MAX} tracks");
                member.report_limit(SessionLimit::SubscriptionChoices, &reason);
                continue;
            }

            member.choices.insert(track_sid.clone(), request.subscribe);
            match owner {
                Some(owner) => self.reconcile(sid, &owner, &track_sid),
                None if request.subscribe => {
                    member.awaited.entry(track_sid).or_insert(now + SUBSCRIPTION_WAIT);
                }
                None => {
                    member.awaited.remove(&track_sid);
                    member.choices.remove(&track_sid);
                }
            }
        }
    }

    /// Restricts the subscribers of a publisher's tracks.
    pub(crate) fn set_audience(&mut self, sid: &str, audience: lk::SubscriptionPermission) {
        let Some(member) = self.members.get_mut(sid) else { return };
        if audience.track_permissions.len() > TRACK_CHOICES_MAX || audience.encoded_len() > AUDIENCE_BYTES_MAX {
            metrics::counter!("starling_actors_subscriptions_refused_total").increment(1);
            let reason =
                format_args!("its subscribers exceed {TRACK_CHOICES_MAX} entries or {AUDIENCE_BYTES_MAX} bytes");
            member.report_limit(SessionLimit::SubscriberList, &reason);
            return;
        }

        member.audience = audience;
        let has_data_tracks = !member.info.data_tracks.is_empty();
        self.renew_recorded_roster();
        self.reconcile_publisher(sid);

        if has_data_tracks {
            self.reconcile_data_tracks();
        }
    }

    /// Updates all subscriptions of one participant.
    pub(crate) fn reconcile_subscriber(&mut self, sid: &str) {
        self.revise_private_list(sid);
        let tracks =
            self.members.publishers().flat_map(|owner| owner.tracks().keys().map(|track| (&owner.info.sid, track)));
        let tracks: Vec<(String, String)> = tracks.map(|(owner, track)| (owner.clone(), track.clone())).collect();
        for (owner, track_sid) in tracks {
            self.reconcile(sid, &owner, &track_sid);
        }
        self.reconcile_data_subscriber(sid);
    }

    /// Updates all subscriptions to the tracks of one participant.
    pub(super) fn reconcile_publisher(&mut self, sid: &str) {
        let tracks: Vec<String> =
            self.members.get(sid).into_iter().flat_map(|it| it.tracks().keys()).cloned().collect();
        tracks.iter().for_each(|track_sid| self.reconcile_track(sid, track_sid));
    }

    /// Ends the subscriptions to a publisher that has become hidden. Clients forget its tracks, and need a new offer when it is back.
    pub(super) fn drop_client_subscribers(&mut self, owner: &str) {
        for sid in self.members.select(|member| member.session().is_some()) {
            let Some(member) = self.members.get_mut(&sid) else { continue };
            let ended: Vec<_> = member.subscribed.extract_if(.., |_, it| it.publisher == owner).collect();
            for (track_sid, _) in ended {
                self.to(&sid, ToEndpoint::Unsubscribe { track_sid });
            }
        }
    }

    /// Updates all subscriptions to one track.
    pub(crate) fn reconcile_track(&mut self, owner: &str, track_sid: &str) {
        self.members.select(|_| true).iter().for_each(|sid| self.reconcile(sid, owner, track_sid));
    }

    /// Starts or ends one subscription, depending on request, permission and limits.
    fn reconcile(&mut self, sid: &str, owner: &str, track_sid: &str) {
        if sid == owner {
            return;
        }
        let Some(publisher) = self.members.get(owner) else { return };
        let Some(track) = publisher.tracks().get(track_sid) else { return };
        let kind = track.facts.kind;
        let is_camera = is_camera(&track.facts.info);
        let Some(subscriber) = self.members.get(sid) else { return };

        let allowed = is_allowed(publisher, subscriber, track_sid);
        let is_shown = shows_track(locks(&subscriber.info), publisher, &track.facts.info);
        let limits = self.config.limits.get();
        let Some(member) = self.members.get_mut(sid) else { return };

        member.awaited.remove(track_sid);
        let has = member.subscribed.contains_key(track_sid);
        let is_idle = self.room.idle_microphones.contains(track_sid);
        let is_surplus = is_camera && !has && has_enough_cameras(member);
        let wanted = is_shown && wants(member, track_sid, is_idle || is_surplus);
        let fits = has || !member.endpoint.is_participant() || fits_limits(member, kind, &limits);
        let was_refused = member.refused.contains(track_sid);

        let is_refused = wanted && !allowed;
        if is_refused {
            member.refused.insert(track_sid.into());
        } else {
            member.refused.remove(track_sid);
        }

        let subscribe = wanted && allowed && fits;
        if subscribe {
            let subscribed = Subscribed { publisher: owner.into(), kind, is_camera };
            member.subscribed.insert(track_sid.into(), subscribed);
        } else {
            member.subscribed.remove(track_sid);
        }

        if wanted && allowed && !fits {
            if member.crowded_out.insert(track_sid.into()) {
                let reason = format!("it receives {} tracks, and further ones wait", member.subscribed.len());
                member.report_limit(SessionLimit::Subscriptions, &reason);
            }
        } else {
            member.crowded_out.remove(track_sid);
        }

        if is_refused != was_refused {
            let update = lk::SubscriptionPermissionUpdate {
                participant_sid: owner.into(),
                track_sid: track_sid.into(),
                allowed,
            };
            self.to(sid, ToEndpoint::Signal(Message::SubscriptionPermissionUpdate(update)));
        }

        match (has, subscribe) {
            (false, true) => {
                let facts = self.members.get(owner).and_then(|member| member.tracks().get(track_sid));
                if let Some(facts) = facts.map(|track| Box::new(track.facts.clone())) {
                    self.to(sid, ToEndpoint::Subscribe(facts));
                }
            }
            (true, false) => {
                self.to(sid, ToEndpoint::Unsubscribe { track_sid: track_sid.into() });
                self.retry_crowded_out(sid);
            }
            _ => {}
        }
    }

    /// Retries tracks that exceeded the limits, after a subscription ended.
    pub(crate) fn retry_crowded_out(&mut self, sid: &str) {
        let Some(member) = self.members.get(sid) else { return };
        let waiting: Vec<String> = member.crowded_out.iter().cloned().collect();
        for track_sid in waiting {
            match self.members.publisher_of(&track_sid).cloned() {
                Some(owner) => self.reconcile(sid, &owner, &track_sid),
                None => {
                    if let Some(member) = self.members.get_mut(sid) {
                        member.crowded_out.remove(&track_sid);
                    }
                }
            }
        }
    }

    /// Fails a participant's requests for tracks that were not published in time.
    pub(super) fn expire_awaited_tracks(&mut self, sid: &str, now: Instant) {
        let Some(member) = self.members.get_mut(sid) else { return };
        let missing: BTreeMap<String, Instant> = member.awaited.extract_if(.., |_, at| *at <= now).collect();
        member.choices.retain(|track_sid, _| !missing.contains_key(track_sid));
        for track_sid in missing.into_keys() {
            self.report_missing_track(sid, track_sid);
        }
    }

    fn report_missing_track(&mut self, sid: &str, track_sid: String) {
        let response = lk::SubscriptionResponse { track_sid, err: lk::SubscriptionError::SeTrackNotfound as i32 };
        self.to(sid, ToEndpoint::Signal(Message::SubscriptionResponse(response)));
    }

    /// Informs the publisher when the first subscription to its track is negotiated.
    pub(crate) fn first_subscribed(&mut self, sid: &str, track_sid: &str) {
        if self.members.get(sid).is_some_and(|member| member.subscribed.contains_key(track_sid)) {
            self.report_first_subscriber(track_sid);
        }
    }

    pub(super) fn report_first_subscriber(&mut self, track_sid: &str) {
        let Some(owner) = self.members.publisher_of(track_sid).cloned() else { return };
        let track = self.members.get_mut(&owner).and_then(|member| member.track_mut(track_sid));
        if let Some(track) = track.filter(|track| !track.subscribed_once) {
            track.subscribed_once = true;
            let message = Message::TrackSubscribed(lk::TrackSubscribed { track_sid: track_sid.into() });
            self.to(&owner, ToEndpoint::Signal(message));
        }
    }
}

/// Whether the member can subscribe to one more track of this kind.
fn fits_limits(member: &Member, kind: Kind, limits: &Limits) -> bool {
    let of_kind = || member.subscribed.values().filter(|subscribed| subscribed.kind == kind).count();
    let kind_limit = match kind {
        Kind::Audio => limits.audio_subscriptions,
        Kind::Video => limits.video_subscriptions,
    };
    let total_limit = limits.subscriptions_per_participant;
    (kind_limit == 0 || of_kind() < kind_limit) && (total_limit == 0 || member.subscribed.len() < total_limit)
}

/// Whether the member receives as many cameras as it wants without asking for them.
fn has_enough_cameras(member: &Member) -> bool {
    let cameras = || member.subscribed.values().filter(|subscribed| subscribed.is_camera).count();
    member.auto_subscribe_cameras.is_some_and(|limit| cameras() >= limit)
}

/// Of the members that subscribe automatically, only agents and recorders want an optional track: an idle microphone, or a camera
/// beyond the member's number.
fn wants(member: &Member, track_sid: &str, is_optional: bool) -> bool {
    let by_default = member.auto_subscribe && (!is_optional || member.dependent);
    member.permission.can_subscribe && member.choices.get(track_sid).copied().unwrap_or(by_default)
}

/// Whether a publisher lets a participant subscribe to one of its tracks or data tracks. As in LiveKit, recorders always may.
pub(super) fn is_allowed(publisher: &Member, subscriber: &Member, track_sid: &str) -> bool {
    let audience = &publisher.audience;
    let lk::ParticipantInfo { sid, identity, .. } = &subscriber.info;
    audience.all_participants
        || legacy::is_recorder(&subscriber.permission)
        || audience.track_permissions.iter().any(|permission| {
            let names = permission.participant_sid == *sid || permission.participant_identity == *identity;
            names && (permission.all_tracks || permission.track_sids.iter().any(|track| track == track_sid))
        })
}
