//! Automatic egress of single participants and tracks, as configured by the token that created the room. Each recording
//! ends with its participant or track.

use crate::recording::plan::Plan;
use crate::recording::plan_error::PlanError;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::subjects::recordings::Recordings;
use starling_protocol::livekit as lk;
use starling_protocol::livekit::egress_info::Request;
use starling_protocol::livekit::{
    auto_participant_egress, auto_track_egress, direct_file_output, participant_egress_request,
};
use starling_protocol::{ParticipantIdentity, RoomName};
use std::collections::BTreeSet;

/// State of automatic egress.
#[derive(Debug, Default)]
pub(crate) struct AutoEgress {
    /// Recordings whose participant or track was in the room at the last check.
    present: BTreeSet<String>,
    /// Participants whose recording was started automatically. It does not start again after it was stopped.
    started: BTreeSet<String>,
}

impl AutoEgress {
    /// The configured recordings for a newly published track and its participant.
    pub(crate) fn requests(
        &mut self,
        egress: &lk::RoomEgress,
        room: &RoomName,
        member: &Member,
        track_sid: &str,
        is_first: bool,
    ) -> Vec<Request> {
        let is_agent = member.info.kind() == lk::participant_info::Kind::Agent;
        if !member.visible() || member.dependent && !is_agent {
            return Vec::new();
        }

        let participant = match &egress.participant {
            Some(template) if is_first && self.started.insert(member.info.sid.clone()) => {
                Some(participant_request(template.clone(), room.clone(), member.identity().clone()))
            }
            _ => None,
        };

        let track = egress.tracks.clone().map(|template| track_request(template, room.clone(), track_sid.into()));
        participant.into_iter().chain(track).collect()
    }

    pub(crate) fn member_left(&mut self, sid: &str) {
        self.started.remove(sid);
    }

    /// Ids of the recordings whose participant has left or whose track has ended.
    pub(crate) fn ended(&mut self, recordings: &Recordings, members: &Members) -> Vec<String> {
        let has = |track: &str| members.publisher_of(track).is_some();
        let mut ended = Vec::new();
        for (id, info) in recordings.running() {
            let is_there = match &info.request {
                Some(Request::Participant(request)) => {
                    members.has_identity(ParticipantIdentity::from_ref(&request.identity))
                }
                Some(Request::TrackComposite(request)) => has(&request.audio_track_id) || has(&request.video_track_id),
                Some(Request::Track(request)) => has(&request.track_id),
                Some(request @ Request::Egress(_)) => {
                    let has_identity = |identity: &ParticipantIdentity| members.has_identity(identity);
                    let plan = Plan::of_request(Some(request)).ok();
                    let Some(is_there) = plan.and_then(|plan| plan.selection.is_present(has_identity, has)) else {
                        continue;
                    };
                    is_there
                }
                _ => continue,
            };

            if is_there {
                self.present.insert(id.clone());
            } else if self.present.remove(id) {
                ended.push(id.clone());
            }
        }

        self.present.retain(|id| recordings.running().contains_key(id));
        ended
    }
}

/// Checks that the automatic recordings of a room can start, and returns their plans.
///
/// # Errors
/// [`PlanError`] for the first option that would keep one of them from starting.
pub fn check_auto_egress(egress: &lk::RoomEgress) -> Result<Vec<Plan>, PlanError> {
    let any = || "any".to_owned();
    let lk::RoomEgress { room, participant, tracks } = egress.clone();
    let requests = [
        room.map(|request| Request::RoomComposite(lk::RoomCompositeEgressRequest { room_name: any(), ..request })),
        participant.map(|template| participant_request(template, any().into(), any().into())),
        tracks.map(|template| track_request(template, any().into(), any())),
    ];
    requests.iter().flatten().map(|request| Plan::of_request(Some(request))).collect()
}

fn participant_request(
    template: lk::AutoParticipantEgress,
    room_name: RoomName,
    identity: ParticipantIdentity,
) -> Request {
    use auto_participant_egress::Options as Template;

    let options = template.options.map(|options| match options {
        Template::Preset(preset) => participant_egress_request::Options::Preset(preset),
        Template::Advanced(options) => participant_egress_request::Options::Advanced(options),
    });
    Request::Participant(lk::ParticipantEgressRequest {
        room_name: room_name.into(),
        identity: identity.into(),
        options,
        file_outputs: template.file_outputs,
        segment_outputs: template.segment_outputs,
        ..Default::default()
    })
}

fn track_request(template: lk::AutoTrackEgress, room_name: RoomName, track_id: String) -> Request {
    use auto_track_egress::Output as Template;

    let output = template.output.map(|output| match output {
        Template::S3(upload) => direct_file_output::Output::S3(upload),
        Template::Gcp(upload) => direct_file_output::Output::Gcp(upload),
        Template::Azure(upload) => direct_file_output::Output::Azure(upload),
        Template::AliOss(upload) => direct_file_output::Output::AliOss(upload),
    });

    let filepath = track_filepath(template.filepath);
    let file = lk::DirectFileOutput { filepath, disable_manifest: template.disable_manifest, output };
    let output = Some(lk::track_egress_request::Output::File(file));
    Request::Track(lk::TrackEgressRequest { room_name: room_name.into(), track_id, output, ..Default::default() })
}

/// As in LiveKit, every track gets a name of its own: files of the same name would replace each other in a bucket.
fn track_filepath(mut filepath: String) -> String {
    if filepath.is_empty() {
        filepath.push_str("{track_id}-{time}");
    } else if !filepath.ends_with('/') && !filepath.contains("{track_id}") {
        filepath.insert_str(filepath.find('.').unwrap_or(filepath.len()), "-{track_id}");
    }
    filepath
}

#[cfg(test)]
mod tests {
    use super::track_filepath;

    #[test]
    fn every_track_has_a_name_of_its_own() {
        let names = ["", "a/", "a/{room_name}", "test.mp4", "{track_id}.ogg"].map(|path| track_filepath(path.into()));
        assert_eq!(
            names,
            ["{track_id}-{time}", "a/", "a/{room_name}-{track_id}", "test-{track_id}.mp4", "{track_id}.ogg"]
        );
    }
}
