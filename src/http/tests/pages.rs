//! The pages and their files: pasted links, compression, and requests of a page whose own node has died.

use super::*;
use std::io::Read;

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
}

#[tokio::test]
async fn pasted_links_are_redirected_with_their_query() {
    for (prefix, sent) in [("", ""), ("/video", "/video"), ("/video", "")] {
        let server = server(|config| config.path_prefix = prefix.into()).await;
        for (pasted, clean) in [
            ("/m/a/aMo5MAJOoCJRk1c8h2vXb-/?utm_source=mail", "/m/a/aMo5MAJOoCJRk1c8h2vXb-?utm_source=mail"),
            ("//m//a).", "/m/a"),
            ("/r/EG_a/aMo5MAJOoCJRk1c8h2vXb_%3E", "/r/EG_a/aMo5MAJOoCJRk1c8h2vXb_"),
            ("/w/EG_a%E2%80%8B", "/w/EG_a"),
            ("/meet/,", "/meet"),
            ("/admin//", "/admin"),
        ] {
            let (status, head, _) = server.ask_exactly("GET", &format!("{sent}{pasted}"), "", "").await;
            assert_eq!((status, header(&head, "location")), (307, Some(&*format!("{prefix}{clean}"))), "{pasted}");
            assert_eq!(server.get(&format!("{sent}{clean}"), "").await.0, 200, "{clean}");
        }
    }
}

#[tokio::test]
async fn meeting_whose_name_ends_with_punctuation_keeps_it() {
    let server = meetings::meetings(crate::config::MeetingAccess::Open).await;
    assert_eq!(server.get("/m/hello!", "").await.0, 307);
    meetings::post(&server, "/meet/join", "", json!({ "room": "hello!", "title": "Hello!" })).await;
    assert_eq!(server.get("/m/hello!", "").await.0, 200);
}

#[tokio::test]
async fn files_are_sent_in_an_encoding_that_the_client_accepts() {
    let server = server(|_| ()).await;
    let page = server.get("/meet", "").await.1;
    let script = page.split('"').find(|part| part.starts_with("/assets/meet") && part.ends_with(".js"));
    let script = script.expect("the page's script");
    let fetch = async |accepted: &str| {
        let (head, body) = server.ask_bytes("GET", script, &format!("Accept-Encoding: {accepted}\r\n"), "").await;
        assert_eq!(header(&head, "vary"), Some("Accept-Encoding"));
        assert_eq!(header(&head, "content-length"), Some(&*body.len().to_string()));
        (header(&head, "content-encoding").map(str::to_owned), body)
    };

    let plain = fetch("identity").await;
    let gzip = fetch("gzip").await;
    let brotli = fetch("gzip, br").await;
    assert_eq!([plain.0.as_deref(), gzip.0.as_deref(), brotli.0.as_deref()], [None, Some("gzip"), Some("br")]);

    let mut unpacked = String::new();
    flate2::read::GzDecoder::new(&gzip.1[..]).read_to_string(&mut unpacked).expect("gzip");
    assert!(unpacked.as_bytes() == plain.1 && brotli.1.len() < gzip.1.len() && gzip.1.len() < plain.1.len() / 2);
    assert_eq!(server.get("/assets/none.js", "").await.0, 404);
}

#[tokio::test]
async fn every_request_of_an_open_page_is_answered_to_other_origins() {
    let server = meetings::meetings(crate::config::MeetingAccess::Link).await;
    let origin = "Origin: https://n1.example.org\r\n";
    let is_allowed =
        |head: &str| matches!(header(head, "access-control-allow-origin"), Some("*" | "https://n1.example.org"));
    for (method, path) in [
        ("POST", "/meet/links"),
        ("POST", "/meet/links/withdraw"),
        ("POST", "/meet/room/entry/mode"),
        ("GET", "/meet/nodes"),
        ("GET", "/files"),
        ("POST", "/files?name=a"),
        ("GET", "/files/FI_a"),
        ("GET", "/rtc/validate"),
        ("POST", "/recordings/EG_old/links"),
        ("GET", "/recordings/EG_old/status"),
        ("GET", "/recordings/EG_old"),
        ("POST", "/twirp/livekit.RoomService/MutePublishedTrack"),
        ("POST", "/twirp/livekit.Egress/ListEgress"),
        ("POST", "/twirp/starling.Egress/PauseEgress"),
        ("POST", "/twirp/livekit.Ingress/ListIngress"),
    ] {
        let asked = format!("{origin}Access-Control-Request-Headers: authorization, content-type\r\n");
        let (status, head, _) = server.ask("OPTIONS", path, &asked, "").await;
        assert!(status == 204 && is_allowed(&head), "{path}: {head}");
        assert_eq!(header(&head, "access-control-allow-headers"), Some("authorization, content-type"), "{path}");

        for token in [meetings::host_of("r"), String::new()] {
            let (status, head, _) =
                server.ask(method, path, &format!("{origin}{JSON}{token}"), r#"{"room":"r"}"#).await;
            assert!(is_allowed(&head) && !head.contains("allow-credentials"), "{path}: {head}");
            assert!(!path.starts_with("/meet/links") || status == if token.is_empty() { 401 } else { 200 }, "{path}");
        }
    }
}
