//! Accounts at a registrar that has room for few bindings.

use super::Pair;
use crate::digest::Credentials;
use crate::*;
use std::time::Duration;

struct Registrar {
    bindings: Vec<String>,
    capacity: usize,
    /// The status for a wrong password.
    refusal: u16,
    passwords: u32,
    /// Contacts get the address of a NAT, with a port for each node.
    rewrites: bool,
}

impl Registrar {
    fn new(capacity: usize) -> Self {
        Self { bindings: Vec::new(), capacity, refusal: 401, passwords: 0, rewrites: false }
    }

    fn answer(&mut self, request: &Message) -> Message {
        let challenge = |code| request.response(code, "r").with("WWW-Authenticate", "Digest realm=\"r\", nonce=\"n\"");
        let Some(is_right) = credentials("right").verify(request, &["n".into()]) else { return challenge(401) };
        self.passwords += 1;
        if !is_right {
            return challenge(self.refusal);
        }

        for contact in request.list("Contact") {
            let contact = if self.rewrites { rewritten(contact, request) } else { contact.into() };
            self.bindings.retain(|known| *known != contact && contact != "*");
            if request.header("Expires") != Some("0") {
                if self.bindings.len() >= self.capacity {
                    return request.response(403, "r");
                }
                self.bindings.push(contact);
            }
        }
        self.bindings.iter().fold(request.response(200, "r"), |all, it| all.with("Contact", format!("{it};expires=50")))
    }

    #[expect(clippy::unwrap_in_result, reason = "the result is that of the registration alone")]
    fn register(&mut self, account: &mut Registration) -> Result<Duration, Refusal> {
        let now = Pair::calling(&[]).now;
        account.start(Peer::new(Transport::Udp, "192.0.2.99:5060".parse().unwrap()), true, now);
        loop {
            let (_, request) = account.poll_transmit(now).unwrap();
            if let Some(result) = account.handle(&self.answer(&request), now) {
                return result;
            }
        }
    }
}

fn rewritten(contact: &str, request: &Message) -> String {
    let Some((_, parameters)) = contact.split_once(';') else { return contact.into() };
    let node = request.header("Via").unwrap().split(['.', ':']).nth(4).unwrap();
    format!("<sip:account@198.51.100.1:{node};{parameters}")
}

fn credentials(password: &str) -> Credentials {
    Credentials { username: "account".into(), password: password.into() }
}

fn account(node: u8, cluster: &str, password: &str) -> Registration {
    let local = Local { transport: Transport::Udp, address: ([192, 0, 2, node], 5_060).into() };
    Registration::new(Uri::parse("sip:account@example.net").unwrap(), credentials(password), local, cluster)
}

#[test]
fn successor_removes_the_binding_of_a_crashed_node() {
    for capacity in [1, 5] {
        let mut registrar = Registrar::new(capacity);
        for node in [1, 2] {
            assert_eq!(registrar.register(&mut account(node, "ours", "right")), Ok(Duration::from_secs(50)));
        }
        assert_eq!(registrar.bindings, ["<sip:account@192.0.2.2:5060;transport=udp;cluster=ours>"]);
    }
}

#[test]
fn rewritten_binding_is_renewed_in_one_request_and_replaced_after_a_crash() {
    let mut registrar = Registrar { rewrites: true, ..Registrar::new(1) };
    let mut first = account(1, "ours", "right");
    for requests in [1, 2] {
        assert_eq!(registrar.register(&mut first), Ok(Duration::from_secs(50)));
        assert_eq!(registrar.passwords, requests);
    }

    assert_eq!(registrar.register(&mut account(2, "ours", "right")), Ok(Duration::from_secs(50)));
    assert_eq!(registrar.bindings, ["<sip:account@198.51.100.1:2;transport=udp;cluster=ours>"]);
}

#[test]
fn binding_of_another_device_stays_and_is_named() {
    let mut registrar = Registrar::new(1);
    registrar.register(&mut account(1, "theirs", "right")).unwrap();
    let refusal = registrar.register(&mut account(2, "ours", "right")).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "the server answers 403 Forbidden: the password is right, but 192.0.2.1:5060 has registered the account"
    );
    assert_eq!(registrar.bindings.len(), 1);
}

#[test]
fn wrong_password_is_sent_once_in_each_attempt() {
    // The first 403 needs a query to be understood.
    for (refusal, passwords) in [(401, 3), (403, 4)] {
        let mut registrar = Registrar { refusal, ..Registrar::new(1) };
        let mut mistyped = account(1, "ours", "wrong");
        for _ in 0..3 {
            assert_eq!(registrar.register(&mut mistyped), Err(Refusal::Password(Status::of(refusal))));
        }
        assert_eq!(registrar.passwords, passwords);
    }
}
