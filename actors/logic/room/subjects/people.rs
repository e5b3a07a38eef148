//! The meeting page's search for participants. Clients receive no updates about the audience, so hosts find its members here.

use crate::continuity::document::Listing;
use crate::permission::VIEWER_ATTRIBUTE;
use crate::state::member::Member;
use crate::state::members::Members;
use crate::subjects::privacy::shows_person;
use starling_meeting::room_replies::{FoundPeople, FoundPerson, PeopleSearch};
use starling_meeting::{Caller, Meeting, MeetingError, Reply};

/// Participants in one response, and the default of `limit`.
const PAGE_MAX: usize = 50;
/// Length of the search text, characters.
const TEXT_MAX: usize = 256;

/// One page of the matching participants, sorted by name, with the numbers of matches and of people in the room.
pub(crate) fn search_people(members: &mut Members, meeting: &Meeting, caller: &Caller, body: &[u8]) -> Reply {
    find_people(members, meeting, caller, body).map_or_else(Reply::refusal, |found| Reply::json(&found))
}

fn find_people(
    members: &mut Members,
    meeting: &Meeting,
    caller: &Caller,
    body: &[u8],
) -> Result<FoundPeople, MeetingError> {
    if meeting.is_waiting(&caller.identity) {
        return Err(MeetingError::Waits);
    }

    let PeopleSearch { text, only_audience, offset, limit } =
        serde_json::from_slice(body).map_err(|error| MeetingError::Body(error.to_string()))?;
    let limit = limit.unwrap_or(PAGE_MAX);
    if only_audience {
        caller.require_host()?;
    }

    if limit > PAGE_MAX {
        return Err(MeetingError::TooLarge { what: "number of people in one response", max: PAGE_MAX });
    }
    if text.chars().count() > TEXT_MAX {
        return Err(MeetingError::TooLarge { what: "search text in characters", max: TEXT_MAX });
    }

    let audience = members.with_listing(Listing::Unlisted).0;
    let visible: Vec<&Member> = if caller.is_host { members.everybody().collect() } else { members.listed().collect() };
    let text = folded(text.trim());
    let locks = meeting.locks_of(caller);
    let mut matches: Vec<(String, &Member)> = visible
        .into_iter()
        .filter(|member| member.visible() && !member.waits && !(only_audience && member.is_listed()))
        .filter(|member| shows_person(locks, member) || member.info.identity == caller.identity)
        .map(|member| (folded(name_of(member)), member))
        .filter(|(name, _)| name.contains(&text))
        .collect();

    // Each page of a large room asks for the numbers alone.
    if limit > 0 {
        matches.sort_unstable_by(|a, b| (&a.0, &a.1.info.identity).cmp(&(&b.0, &b.1.info.identity)));
    }

    let people = matches.iter().skip(offset).take(limit).map(|(_, member)| entry(member)).collect();
    let total = members.counts().visible;
    Ok(FoundPeople { people, matches: matches.len(), total, audience })
}

/// A text as searches compare and sort it: in lower case, and with plain Latin letters. Other scripts stay, because their
/// transliterations would match unrelated names.
fn folded(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    for letter in text.chars().flat_map(char::to_lowercase) {
        match letter {
            // Combining accents.
            '\u{300}'..='\u{36f}' => {}
            '\u{c0}'..='\u{2af}' | '\u{1e00}'..='\u{1eff}' => {
                folded.extend(deunicode::deunicode_char(letter).map(str::to_ascii_lowercase));
            }
            _ => folded.push(letter),
        }
    }

    folded
}

fn name_of(member: &Member) -> &str {
    if member.info.name.is_empty() { &member.info.identity } else { &member.info.name }
}

fn entry(member: &Member) -> FoundPerson {
    FoundPerson {
        identity: member.info.identity.as_str().into(),
        name: name_of(member).to_owned(),
        listed: member.is_listed(),
        viewer: member.info.attributes.contains_key(VIEWER_ATTRIBUTE),
    }
}
