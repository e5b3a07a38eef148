//! Routes with made-up services.

use super::*;
use crate::encoding::encode;
use crate::requests;
use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use starling_cluster::SingleNode;
use starling_cluster::member::{BootId, MemberId, NodeMetadata};
use starling_cluster::messaging::{ClusterHandle, IncomingMessage, MessageHandler};
use std::sync::Arc;
use tokio::sync::{Semaphore, oneshot};

const SHOP: Service = Service::new("shop", Topic(1)).in_group("Shop").with_budget(4);
const DIARY: Service = Service::new("diary", Topic(1)).ordered();
const JSON: Service = Service::new("json", Topic(2)).in_json();

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Count;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Rename(String);

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Note {
    text: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Document(Vec<u8>);

#[derive(Debug, Serialize, Deserialize)]
struct Wait {
    is_slow: bool,
}

requests! {
    SHOP;
    Count("Count") -> Option<u32> as "Counted" or "Nothing";
    Rename("Rename") -> Confirmation;
}
requests! {
    DIARY;
    Note("Note") -> ();
}
requests! {
    JSON;
    Document() -> bool;
}

impl Request for Wait {
    const SERVICE: Service = SHOP;
    const NAME: Option<&'static str> = Some("Wait");

    type Answer = ();

    fn is_slow(&self) -> bool {
        self.is_slow
    }
}

struct Services {
    waits_to_end: Semaphore,
    notes: Mutex<Vec<String>>,
}

impl Handler<Count> for Services {
    async fn handle(&self, _: &MemberId, _: Count) -> Result<Option<u32>, CallRejection> {
        Ok(Some(7))
    }
}

impl Handler<Wait> for Services {
    async fn handle(&self, _: &MemberId, _: Wait) -> Result<(), CallRejection> {
        self.waits_to_end.acquire().await.unwrap().forget();
        Ok(())
    }
}

impl Handler<Note> for Services {
    async fn handle(&self, _: &MemberId, Note { text }: Note) -> Result<(), CallRejection> {
        assert_ne!(text, "panic");
        self.notes.lock().push(text);
        Ok(())
    }
}

fn member() -> MemberId {
    MemberId { node_id: "one".to_owned().try_into().unwrap(), boot_id: BootId::after(None, 1) }
}

fn services() -> Arc<Services> {
    Arc::new(Services { waits_to_end: Semaphore::new(0), notes: Mutex::default() })
}

struct Node {
    services: Arc<Services>,
    entrance: Arc<dyn MessageHandler>,
}

impl Node {
    fn start() -> Self {
        let services = services();
        let mut routes = Routes::default();
        routes.add::<Count>(&services);
        routes.add::<Wait>(&services);
        routes.add::<Note>(&services);
        let diary = Arc::clone(&services);
        routes.add_casts(DIARY, move |_, body| diary.notes.lock().push(String::from_utf8(body.into()).unwrap()));

        let (inbox, entrance) = Inbox::open();
        tokio::spawn(inbox.serve(routes.finish().unwrap(), SingleNode::new(NodeMetadata::new(member())).view()));
        Self { services, entrance }
    }

    fn send(&self, topic: Topic, body: Bytes) -> oneshot::Receiver<Result<Bytes, CallRejection>> {
        let (reply, answer) = oneshot::channel();
        self.entrance.handle_message(IncomingMessage { from: member(), topic, body, reply: Some(reply) });
        answer
    }

    fn call<R: Request>(&self, request: &R) -> oneshot::Receiver<Result<Bytes, CallRejection>> {
        self.send(R::SERVICE.topic, encode_request(request).unwrap())
    }

    fn cast(&self, text: &'static str) {
        let message = IncomingMessage { from: member(), topic: DIARY.topic, body: text.into(), reply: None };
        self.entrance.handle_message(message);
    }
}

#[test]
fn requests_and_answers_have_the_bytes_of_enum_variants() {
    #[derive(Serialize)]
    enum Inner {
        Count,
        Rename(&'static str),
    }
    #[derive(Serialize)]
    enum Outer {
        Shop { call: Inner },
        Note { text: &'static str },
        Counted(u32),
        Done,
        Nothing,
    }

    let count = encode(&Outer::Shop { call: Inner::Count }).unwrap();
    let rename = encode(&Outer::Shop { call: Inner::Rename("a") }).unwrap();
    let note = encode(&Outer::Note { text: "a" }).unwrap();
    let counted = encode(&Outer::Counted(7)).unwrap();
    let nothing = encode(&Outer::Nothing).unwrap();

    assert_eq!(encode_request(&Count).unwrap(), count);
    assert_eq!(encode_request(&Rename("a".into())).unwrap(), rename);
    assert_eq!(encode_request(&Note { text: "a".into() }).unwrap(), note);
    assert_eq!(encode_request(&Document(vec![1])).unwrap(), "[1]");
    assert_eq!(encode_answer::<Count>(&Some(7)).unwrap(), counted);
    assert_eq!(encode_answer::<Count>(&None).unwrap(), nothing);
    assert_eq!(encode_answer::<Rename>(&Confirmation::Yes).unwrap(), encode(&Outer::Done).unwrap());

    assert_eq!(decode_request(&count), Ok(Count));
    assert_eq!(decode_request(&rename), Ok(Rename("a".into())));
    assert_eq!(decode_request(&note), Ok(Note { text: "a".into() }));
    assert_eq!(decode_request(b"[1]"), Ok(Document(vec![1])));
    assert_eq!(decode_answer::<Count>(&counted), Ok(Some(7)));
    assert_eq!(decode_answer::<Count>(&nothing), Ok(None));
    assert!(decode_request::<Count>(&rename).is_err());
}

#[test]
fn two_routes_for_the_same_messages_are_refused() {
    #[derive(Serialize, Deserialize)]
    struct Anything(u8);
    requests! {
        Service::new("greedy", Topic(1));
        Anything() -> ();
    }
    impl Handler<Anything> for Services {
        async fn handle(&self, _: &MemberId, _: Anything) -> Result<(), CallRejection> {
            Ok(())
        }
    }

    let error = |add: fn(&mut Routes)| {
        let mut routes = Routes::default();
        routes.add::<Count>(&services());
        routes.add_casts(SHOP, |_, _| {});
        add(&mut routes);
        routes.finish().err().map(|error| error.to_string())
    };
    let both = |second| Some(format!("the services shop and {second} both handle the same messages of topic 0001"));

    assert_eq!(error(|routes| routes.add::<Note>(&services())), None);
    assert_eq!(error(|routes| routes.add::<Count>(&services())), both("shop"));
    assert_eq!(error(|routes| routes.add::<Anything>(&services())), both("greedy"));
    assert_eq!(error(|routes| routes.add_casts(DIARY, |_, _| {})), both("diary"));
}

#[tokio::test]
async fn a_full_service_is_busy_and_other_services_answer() {
    let node = Node::start();
    let waiting: Vec<_> = (0..4).map(|_| node.call(&Wait { is_slow: false })).collect();

    assert_eq!(node.call(&Count).await.unwrap(), Err(CallRejection::Busy));
    assert!(node.call(&Note { text: "a".into() }).await.unwrap().is_ok());

    node.services.waits_to_end.add_permits(waiting.len());
    for answer in waiting {
        assert!(answer.await.unwrap().is_ok());
    }
    assert!(node.call(&Count).await.unwrap().is_ok());
}

#[tokio::test]
async fn slow_calls_leave_half_of_the_budget_to_others() {
    let node = Node::start();
    let _waiting = [(); 2].map(|()| node.call(&Wait { is_slow: true }));

    assert_eq!(node.call(&Wait { is_slow: true }).await.unwrap(), Err(CallRejection::Busy));
    assert!(node.call(&Count).await.unwrap().is_ok());
}

#[tokio::test]
async fn unknown_and_damaged_requests_are_unsupported() {
    let node = Node::start();
    let note = encode_request(&Note { text: "a".into() }).unwrap();
    let answers = [
        node.call(&Rename("a".into())),
        node.call(&Document(Vec::new())),
        node.send(DIARY.topic, note.slice(..note.len() - 1)),
        node.send(DIARY.topic, Bytes::new()),
        node.send(DIARY.topic, vec![9, 9].into()),
    ];

    for answer in answers {
        assert!(matches!(answer.await.unwrap(), Err(CallRejection::Unsupported(_))));
    }
}

#[tokio::test]
async fn calls_and_casts_of_an_ordered_service_keep_their_order_despite_a_panic() {
    let node = Node::start();
    node.cast("1");
    drop(node.call(&Note { text: "2".into() }));
    drop(node.call(&Note { text: "panic".into() }));
    node.cast("3");
    node.call(&Note { text: "4".into() }).await.unwrap().unwrap();

    assert_eq!(*node.services.notes.lock(), ["1", "2", "3", "4"]);
}
