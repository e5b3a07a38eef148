//! Slide decks of a meeting, each with its page, its drawings and its presenter. A deck is a chat file, which the presenter's page
//! shows as a shared screen. Only hosts and the deck's owner receive its id, with which they could download it.

use crate::events::Event;
use crate::method::SlidesMethod;
use crate::request::{Caller, MeetingError, read};
use crate::shares::SharedLimit;
use crate::{Lock, Meeting};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use starling_protocol::ParticipantIdentity;
use std::collections::BTreeMap;

const DECK_COUNT: SharedLimit = SharedLimit::in_quarters("number of slide decks", 100);
/// Length of an id, a name, a problem or a colour, bytes.
const TEXT_MAX: usize = 512;
/// Points of all strokes on one page.
const POINTS_MAX: usize = 20_000;
/// Size of all drawings, which leaves room for the chat and the documents.
const DRAWING_BYTES: SharedLimit = SharedLimit::in_quarters("size of all drawings on slides in bytes", 512 * 1024);

const DECKS: &str = "slides/decks/";
/// Prefix of the strokes of a page: `ID/PAGE`.
const DRAWINGS: &str = "slides/drawings/";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Deck {
    /// Id of the chat file.
    id: String,
    name: String,
    /// Why an application's file is missing; empty if it is there.
    problem: String,
    /// Whether the first host who sees the deck presents it.
    starts: bool,
    #[cfg_attr(test, ts(as = "String"))]
    owner: ParticipantIdentity,
    #[cfg_attr(test, ts(as = "Option<String>"))]
    presenter: Option<ParticipantIdentity>,
    page: u32,
    /// Whether the presenter's device has left the room.
    is_interrupted: bool,
    /// In a list: whether that device was one of the caller's person, who continues without taking over.
    resumes: bool,
    /// Accounts stay on the server.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[cfg_attr(test, ts(skip))]
    owner_account: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    #[cfg_attr(test, ts(skip))]
    presenter_account: String,
}

#[derive(Serialize, Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct Stroke {
    colour: String,
    /// Pixels of the presenter's canvas.
    points: Vec<(i16, i16)>,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(ts_rs::TS), ts(rename = "DeckBody", optional_fields))]
pub(crate) struct DeckRequest {
    id: String,
    page: Option<u32>,
    strokes: Option<Vec<Stroke>>,
    /// Replace another presenter.
    #[serde(default)]
    #[cfg_attr(test, ts(as = "Option<_>", optional))]
    take_over: bool,
}

/// The decks that a participant may present.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct DeckList {
    decks: Vec<Deck>,
}

/// Reply to `slides/present`.
#[derive(Serialize)]
#[cfg_attr(test, derive(ts_rs::TS))]
pub(crate) struct PresentedDeck {
    page: u32,
    /// Strokes by the number of their page.
    drawings: BTreeMap<String, Vec<Stroke>>,
}

impl Meeting {
    pub(crate) fn perform_slides(
        &mut self,
        caller: &Caller,
        method: SlidesMethod,
        body: &[u8],
        now_ms: i64,
    ) -> Result<Value, MeetingError> {
        match method {
            SlidesMethod::List => {}
            SlidesMethod::Add => self.add_deck(caller, read(body)?, now_ms)?,
            SlidesMethod::Present => return self.present_deck(caller, &read(body)?, now_ms),
            SlidesMethod::Page => {
                let request = read(body)?;
                let deck = Deck { page: page_of(&request)?, ..self.presented_deck(caller, &request)? };
                self.records.change(&deck_key(&deck.id), &deck, now_ms);
            }
            SlidesMethod::Draw => self.draw(caller, read(body)?, now_ms)?,
            SlidesMethod::Stop => {
                let deck = self.deck(caller, &read(body)?)?;
                if deck.presenter.as_ref() == Some(&caller.identity) {
                    self.change_presenter(deck, None, now_ms);
                }
            }
        }

        let decks = self.decks().filter(|deck| deck.is_for(caller)).map(|deck| deck.listed_for(caller));
        Ok(json!(DeckList { decks: decks.collect() }))
    }

    /// Notes that a device has left. Its person may continue on another one, as after a second join from an application.
    pub(crate) fn interrupt_slides(&mut self, identity: &ParticipantIdentity, now_ms: i64) {
        let Some(deck) = self.decks().find(|deck| deck.presenter.as_ref() == Some(identity)) else { return };
        // The person's next device may be here already, and may be a guest's.
        if !deck.presenter_account.is_empty() {
            self.send(Vec::new(), &Event::Slides(()));
        }
        self.records.change(&deck_key(&deck.id), &Deck { is_interrupted: true, ..deck }, now_ms);
    }

    fn decks(&self) -> impl Iterator<Item = Deck> {
        self.records.with_prefix(DECKS).map(|(_, deck)| deck)
    }

    fn deck(&self, caller: &Caller, request: &DeckRequest) -> Result<Deck, MeetingError> {
        let deck = self.records.get::<Deck>(&deck_key(&request.id));
        deck.filter(|deck| deck.is_for(caller)).ok_or(MeetingError::NoSuch("slide deck"))
    }

    fn presented_deck(&self, caller: &Caller, request: &DeckRequest) -> Result<Deck, MeetingError> {
        let deck = Some(self.deck(caller, request)?).filter(|deck| deck.presenter.as_ref() == Some(&caller.identity));
        deck.ok_or(MeetingError::Conflict("the participant is not the presenter of these slides"))
    }

    fn add_deck(&mut self, caller: &Caller, deck: Deck, now_ms: i64) -> Result<(), MeetingError> {
        if !caller.is_host {
            caller.require_write()?;
            self.require_unlocked(caller, Lock::Screen)?;
        }

        if deck.starts || !deck.problem.is_empty() {
            caller.require_host()?;
        }

        if deck.id.is_empty() || deck.id.contains('/') {
            return Err(MeetingError::Body("id must be the id of a chat file".into()));
        }
        if [&deck.id, &deck.name, &deck.problem].iter().any(|text| text.len() > TEXT_MAX) {
            return Err(MeetingError::TooLarge { what: "text of a slide deck in bytes", max: TEXT_MAX });
        }
        if self.records.contains(&deck_key(&deck.id)) {
            return Ok(());
        }

        let own = || self.decks().filter(|deck| deck.is_for(caller)).count() + 1;
        DECK_COUNT.check(caller.is_host, self.records.sizes(DECKS).count() + 1, own)?;

        let Deck { id, name, problem, starts, .. } = deck;
        let owner = caller.identity.clone();
        let owner_account = caller.token.account.clone();
        let deck = Deck { id, name, problem, starts, owner, owner_account, page: 1, ..Deck::default() };
        self.records.put(&deck_key(&deck.id), &deck, now_ms)?;
        self.send_to_hosts(&Event::Slides(()));
        Ok(())
    }

    /// Makes the caller the presenter, and returns the page and the drawings. A host's deck replaces all others.
    fn present_deck(&mut self, caller: &Caller, request: &DeckRequest, now_ms: i64) -> Result<Value, MeetingError> {
        self.require_unlocked(caller, Lock::Screen)?;
        let deck = self.deck(caller, request)?;
        let me = Some(caller.identity.clone());
        let is_free = deck.presenter.is_none() || deck.presenter == me || deck.awaits(caller);
        if !(is_free || request.take_over && caller.is_host) {
            return Err(MeetingError::Conflict("another participant presents these slides"));
        }

        let ends = |it: &Deck| it.presenter == me || caller.is_host && it.presenter.is_some();
        for other in self.decks().filter(|it| ends(it) && it.id != deck.id).collect::<Vec<_>>() {
            self.change_presenter(other, None, now_ms);
        }

        let prefix = format!("{DRAWINGS}{}/", deck.id);
        let page = deck.page;
        if deck.presenter != me || deck.is_interrupted {
            self.change_presenter(deck, Some(caller), now_ms);
        }
        let drawings = self.records.with_prefix(&prefix).map(|(page, strokes)| (page.to_owned(), strokes)).collect();

        Ok(json!(PresentedDeck { page, drawings }))
    }

    fn change_presenter(&mut self, mut deck: Deck, presenter: Option<&Caller>, now_ms: i64) {
        self.send(vec![deck.owner.clone()], &Event::Slides(()));
        self.send_to_hosts(&Event::Slides(()));

        // The next event has to reach the owner's new device.
        if let Some(owner) = presenter.filter(|it| it.is_author(&deck.owner, &deck.owner_account)) {
            deck.owner = owner.identity.clone();
        }
        deck.presenter = presenter.map(|it| it.identity.clone());
        deck.presenter_account = presenter.map(|it| it.token.account.clone()).unwrap_or_default();
        deck.is_interrupted = false;
        deck.starts = false;
        self.records.change(&deck_key(&deck.id), &deck, now_ms);
    }

    /// Replaces the strokes of a page.
    fn draw(&mut self, caller: &Caller, request: DeckRequest, now_ms: i64) -> Result<(), MeetingError> {
        let key = format!("{DRAWINGS}{}/{}", self.presented_deck(caller, &request)?.id, page_of(&request)?);
        let strokes = request.strokes.ok_or_else(|| MeetingError::Body("strokes is missing".into()))?;
        if strokes.is_empty() {
            self.records.remove(&key);
            return Ok(());
        }
        if strokes.iter().map(|it| it.points.len() + it.colour.len() + 1).sum::<usize>() > POINTS_MAX {
            return Err(MeetingError::TooLarge { what: "number of points on one slide", max: POINTS_MAX });
        }

        let other_pages = |prefix: &str| -> usize {
            self.records.sizes(prefix).filter(|(other, _)| *other != key).map(|(_, bytes)| bytes).sum()
        };
        let own_decks = self.decks().filter(|deck| deck.is_for(caller));
        let own = || own_decks.map(|deck| other_pages(&format!("{DRAWINGS}{}/", deck.id))).sum();
        DRAWING_BYTES.check(caller.is_host, other_pages(DRAWINGS), own)?;

        self.records.put(&key, &strokes, now_ms)
    }
}

impl Deck {
    fn is_for(&self, caller: &Caller) -> bool {
        caller.is_host || caller.is_author(&self.owner, &self.owner_account)
    }

    fn awaits(&self, caller: &Caller) -> bool {
        self.is_interrupted && self.presenter.as_ref().is_some_and(|it| caller.is_author(it, &self.presenter_account))
    }

    fn listed_for(self, caller: &Caller) -> Self {
        Self { resumes: self.awaits(caller), owner_account: String::new(), presenter_account: String::new(), ..self }
    }
}

fn deck_key(id: &str) -> String {
    format!("{DECKS}{id}")
}

fn page_of(request: &DeckRequest) -> Result<u32, MeetingError> {
    request.page.filter(|page| *page > 0).ok_or_else(|| MeetingError::Body("page must be at least 1".into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ask(meeting: &mut Meeting, identity: &str, method: &str, body: &Value) -> (u16, Value) {
        let is_host = !identity.starts_with("guest");
        let mut caller = Caller { identity: identity.into(), is_host, may_write: true, ..Caller::default() };
        caller.token.account =
            identity.split_once('~').map(|(user, _)| format!("account of {user}")).unwrap_or_default();
        let reply = meeting.handle_request(&caller, &format!("slides/{method}").into(), body.to_string().as_bytes(), 1);
        (reply.status, serde_json::from_slice(reply.body.as_ref()).unwrap_or_default())
    }

    #[test]
    fn presenter_continues_on_another_device_once_the_first_has_left() {
        for (first, second) in [("ada~1", "ada~2"), ("guest~1", "guest~2")] {
            let mut meeting = Meeting::default();
            let request = json!({ "id": "FI_1", "name": "a.pdf", "page": 3 });
            for method in ["add", "present", "page"] {
                assert_eq!(ask(&mut meeting, first, method, &request).0, 200, "{method}");
            }
            assert_eq!(ask(&mut meeting, second, "list", &request).1["decks"][0]["resumes"], false);
            assert_eq!(ask(&mut meeting, second, "present", &request).0, 409);

            meeting.leave(&first.into(), 2);
            let mut meeting = Meeting::restore(meeting.records().clone());
            assert_eq!(ask(&mut meeting, "bob~1", "list", &request).1["decks"][0]["resumes"], false);
            assert_eq!(ask(&mut meeting, "bob~1", "present", &request).0, 409);
            let list = ask(&mut meeting, second, "list", &request).1;
            assert_eq!(list["decks"][0]["resumes"], true);
            assert!(!list.to_string().contains("account"), "{list}");
            assert_eq!(ask(&mut meeting, second, "present", &request).1["page"], 3);
            assert_eq!(ask(&mut meeting, first, "present", &request).0, 409);
        }
    }

    #[test]
    fn stopped_slides_do_not_resume() {
        let mut meeting = Meeting::default();
        let request = json!({ "id": "FI_1", "name": "a.pdf" });
        for method in ["add", "present", "stop"] {
            assert_eq!(ask(&mut meeting, "ada~1", method, &request).0, 200, "{method}");
        }
        meeting.leave(&"ada~1".into(), 2);
        assert_eq!(ask(&mut meeting, "ada~2", "list", &request).1["decks"][0]["resumes"], false);
    }

    #[test]
    fn another_host_takes_over_the_page_and_the_drawings() {
        let mut meeting = Meeting::default();
        let strokes = json!([{ "colour": "red", "points": [[1, 2]] }]);
        let request = json!({ "id": "FI_1", "name": "a.pdf", "page": 3, "strokes": strokes });
        for method in ["add", "present", "page", "draw", "add"] {
            assert_eq!(ask(&mut meeting, "ada", method, &request).0, 200, "{method}");
        }

        let mut meeting = Meeting::restore(meeting.records().clone());
        let take_over = json!({ "id": "FI_1", "take_over": true });
        assert_eq!(ask(&mut meeting, "guest", "list", &json!({})).1, json!({ "decks": [] }));
        assert_eq!(ask(&mut meeting, "guest", "present", &take_over).0, 404);
        assert_eq!(ask(&mut meeting, "bob", "present", &request).0, 409);
        assert_eq!(
            ask(&mut meeting, "bob", "present", &take_over).1,
            json!({ "page": 3, "drawings": { "3": strokes } })
        );
        assert_eq!(ask(&mut meeting, "ada", "page", &request).0, 409);
        assert_eq!(ask(&mut meeting, "ada", "stop", &request).1["decks"][0]["presenter"], "bob");

        let long =
            json!({ "id": "FI_1", "page": 1, "strokes": [{ "colour": "", "points": vec![(0, 0); POINTS_MAX] }] });
        assert_eq!(ask(&mut meeting, "bob", "draw", &long).0, 413);
    }
}
