//! Generates `admin-ui/src/api/room.ts`: the body and the reply of each request of a page, and the events.

use crate::documents::versions::VersionList;
use crate::events::{ChatDeletion, EntryState, Event, LockState};
use crate::method::{
    BreakoutsMethod, CaptionsMethod, ChatMethod, ContentMethod, DocumentsMethod, EntryMethod, HostsMethod, LiveMethod,
    LocksMethod, Method, MicrophonesMethod, PeopleMethod, PollsMethod, QuestionsMethod, SlidesMethod, WebinarMethod,
};
use crate::room_replies::{CaptionState, FoundPeople, HostState, LivePreview, LiveState, PeopleSearch};
use crate::{
    breakouts, captions, chat, documents, entry, group_work, locks, microphones, polls, questions, slides, webinar,
};
use starling_typescript::TypeScript;

/// The type of `{}`.
fn empty() -> String {
    "Record<string, never>".to_owned()
}

/// The type of a request's body; `None` if no page sends the request.
fn body(method: &Method, types: &mut TypeScript) -> Option<String> {
    Some(match method {
        Method::Breakouts(method) => match method {
            BreakoutsMethod::State => empty(),
            BreakoutsMethod::Work => types.add::<group_work::PartBody>(),
            BreakoutsMethod::Help => types.add::<breakouts::HelpBody>(),
            BreakoutsMethod::Choose => types.add::<breakouts::ChooseBody>(),
            BreakoutsMethod::Open => types.add::<breakouts::OpenBody>(),
            BreakoutsMethod::Assign => types.add::<breakouts::AssignBody>(),
            BreakoutsMethod::Timer => types.add::<breakouts::TimerBody>(),
            BreakoutsMethod::Message => types.add::<breakouts::MessageBody>(),
            BreakoutsMethod::Close => types.add::<breakouts::CloseBody>(),
        },
        Method::Captions(CaptionsMethod::Read) => types.add::<captions::ReadBody>(),
        Method::Captions(CaptionsMethod::Language) => types.add::<captions::LanguageBody>(),
        Method::Chat(ChatMethod::History) => empty(),
        Method::Chat(ChatMethod::Receipt) => format!(r#"Pick<{}, "id">"#, types.add::<chat::Message>()),
        Method::Chat(ChatMethod::Delete) => types.add::<ChatDeletion>(),
        Method::Content(ContentMethod::Discard) => empty(),
        Method::Documents(_) => types.add::<documents::Request>(),
        Method::Entry(method) => match method {
            EntryMethod::State => empty(),
            EntryMethod::Mode => types.add::<entry::ModeBody>(),
            EntryMethod::Admit | EntryMethod::Refuse => types.add::<entry::GuestsBody>(),
            EntryMethod::Cohost | EntryMethod::Demote | EntryMethod::Ban => types.add::<entry::PersonBody>(),
        },
        Method::Hosts(HostsMethod::State) => empty(),
        Method::Live(LiveMethod::State | LiveMethod::Preview) => empty(),
        Method::Locks(LocksMethod::State) => empty(),
        Method::Locks(LocksMethod::Set) => types.add::<locks::SetBody>(),
        Method::Microphones(MicrophonesMethod::Rule) => types.add::<microphones::RuleBody>(),
        Method::People(PeopleMethod::Search) => format!("Partial<{}>", types.add::<PeopleSearch>()),
        Method::Polls(method) => match method {
            PollsMethod::List => empty(),
            PollsMethod::Create => types.add::<polls::CreateRequest>(),
            PollsMethod::Vote => types.add::<polls::VoteRequest>(),
            PollsMethod::Close | PollsMethod::Delete => types.add::<polls::PollRequest>(),
        },
        Method::Questions(method) => match method {
            QuestionsMethod::List => empty(),
            QuestionsMethod::Ask => types.add::<questions::AskBody>(),
            QuestionsMethod::Vote => types.add::<questions::VoteBody>(),
            QuestionsMethod::Answer => types.add::<questions::AnswerBody>(),
            QuestionsMethod::Delete => types.add::<questions::DeleteBody>(),
        },
        Method::Slides(SlidesMethod::List) => empty(),
        Method::Slides(SlidesMethod::Add) => format!("Partial<{}>", types.add::<slides::Deck>()),
        Method::Slides(_) => types.add::<slides::DeckRequest>(),
        Method::Webinar(WebinarMethod::State | WebinarMethod::Preview) => empty(),
        Method::Webinar(WebinarMethod::Mode) => types.add::<webinar::ModeBody>(),
        Method::Webinar(WebinarMethod::Stage) => types.add::<webinar::StageBody>(),
        Method::Attendance(_) | Method::Internal(_) | Method::Unknown(_) => return None,
    })
}

/// The type of the reply to a request; `None` if no page sends the request.
fn reply(method: &Method, types: &mut TypeScript) -> Option<String> {
    Some(match method {
        Method::Breakouts(BreakoutsMethod::Work) => {
            format!("{} | {}", types.add::<chat::GroupChat>(), types.add::<documents::DocumentContent>())
        }
        Method::Breakouts(_) => types.add::<breakouts::BreakoutState>(),
        Method::Captions(_) => types.add::<CaptionState>(),
        Method::Chat(ChatMethod::History) => types.add::<chat::ChatHistory>(),
        Method::Chat(ChatMethod::Receipt) => types.add::<chat::ChatReceipt>(),
        Method::Chat(ChatMethod::Delete) | Method::Content(_) | Method::Microphones(_) => empty(),
        Method::Documents(DocumentsMethod::Sync) => types.add::<documents::DocumentDifference>(),
        Method::Documents(DocumentsMethod::Update) => types.add::<documents::UpdateReceipt>(),
        Method::Documents(DocumentsMethod::Versions) => types.add::<VersionList>(),
        Method::Documents(DocumentsMethod::Version) => types.add::<documents::DocumentContent>(),
        Method::Entry(_) => types.add::<EntryState>(),
        Method::Hosts(HostsMethod::State) => types.add::<HostState>(),
        Method::Live(LiveMethod::State) => types.add::<LiveState>(),
        Method::Live(LiveMethod::Preview) => types.add::<LivePreview>(),
        Method::Locks(_) => types.add::<LockState>(),
        Method::People(PeopleMethod::Search) => types.add::<FoundPeople>(),
        Method::Polls(PollsMethod::List) => types.add::<polls::PollList>(),
        Method::Questions(QuestionsMethod::List) => types.add::<questions::QuestionList>(),
        Method::Polls(_) | Method::Questions(_) => empty(),
        Method::Slides(SlidesMethod::Present) => types.add::<slides::PresentedDeck>(),
        Method::Slides(_) => types.add::<slides::DeckList>(),
        Method::Webinar(WebinarMethod::Preview) => types.add::<webinar::WebinarPreview>(),
        Method::Webinar(_) => types.add::<webinar::WebinarState>(),
        Method::Attendance(_) | Method::Internal(_) | Method::Unknown(_) => return None,
    })
}

#[test]
fn typescript_is_up_to_date() {
    let mut types = TypeScript::default();
    types.add::<Event>();

    let document = types.add::<documents::Name>();
    types.declare("WorkPart", &format!("{document} | {:?}", group_work::CHAT));

    let mut requests = String::new();
    for method in Method::ALL {
        let Some(body) = body(method, &mut types) else { continue };
        let reply = reply(method, &mut types).expect("a request of a page has a reply");
        requests += &format!("  {:?}: {{ body: {body}, reply: {reply} }},\n", method.path());
    }
    types.declare("RoomRequests", &format!("{{\n{requests}}}"));

    types.check("room");
}
