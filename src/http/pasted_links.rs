//! Links as they arrive from mail and chat programs: with the punctuation of the sentence around them, invisible characters, or extra
//! slashes. The node redirects them to the clean address, so that the pages read only that.

use super::state::HttpState;
use axum::extract::{Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::{IntoResponse, Redirect, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use starling_protocol::RoomName;
use std::sync::Arc;

/// Characters of the last part of a link to a meeting, a recording or a stream: 16 bytes in base64url.
const LINK_CHARS: usize = 22;
/// Characters to encode in a segment of a path: all but the unreserved ones (RFC 3986 §2.3).
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Characters that end a sentence, a quotation or an emphasis.
const PUNCTUATION: &str = ".,;:!?)]}>\"'`*|\\…’‘”“»«›。，、；：！？）】」』،؛؟।";
const BRACKETS: [(char, char); 3] = [('(', ')'), ('[', ']'), ('{', '}')];

/// Redirects the address of a page to its clean form, with the same query.
pub(super) async fn redirect(State(state): State<Arc<HttpState>>, request: Request, next: Next) -> Response {
    if matches!(*request.method(), Method::GET | Method::HEAD)
        && let Some(Clean { path, changed_room }) = clean_below(&state.path_prefix, request.uri().path())
        && !is_room(&state, changed_room).await
    {
        let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
        return Redirect::temporary(&format!("{}{path}{query}", state.path_prefix)).into_response();
    }
    next.run(request).await
}

/// Whether a meeting really has this name, which ends with punctuation.
async fn is_room(state: &HttpState, name: Option<String>) -> bool {
    let (Some(name), Ok(services)) = (name, state.services()) else { return false };
    state.meetings.stored.get().is_some_and(|stored| stored.get(RoomName::from_ref(&name)).is_some())
        || services
            .rooms
            .list_rooms(vec![name.into()])
            .await
            .is_ok_and(|rooms| rooms.iter().any(|it| it.num_participants > 0))
}

/// The clean form of an address.
#[derive(Debug)]
struct Clean {
    /// Path below the prefix.
    path: String,
    /// The room's name as it was, if cleaning it is the only change.
    changed_room: Option<String>,
}

/// `None` if the path is clean, or not that of a page. A proxy may leave the prefix in the path, or remove it.
fn clean_below(prefix: &str, path: &str) -> Option<Clean> {
    let prefix_segments = segments(prefix);
    let segments = segments(path);
    let below = segments.strip_prefix(&prefix_segments[..]).unwrap_or(&segments);
    let clean = clean(below)?;
    let is_same = |known: &str| path == known || path.strip_prefix(prefix) == Some(known);

    // Proxies such as nginx redirect the other way if their location ends with a slash.
    let is_folder = ["/meet", "/admin"].contains(&clean.as_str()) && is_same(&format!("{clean}/"));
    let changed_room = match below {
        ["m", room] if is_same(&format!("/m/{room}")) => Some(decode(room)),
        _ => None,
    };
    (!is_same(&clean) && !is_folder).then_some(Clean { path: clean, changed_room })
}

fn segments(path: &str) -> Vec<&str> {
    path.split('/').filter(|segment| !segment.is_empty()).collect()
}

/// The path of the page with these segments.
fn clean(mut segments: &[&str]) -> Option<String> {
    // The name of a room may consist of punctuation.
    let kept = if segments.first() == Some(&"m") { 2 } else { 1 };
    while let [rest @ .., last] = segments
        && rest.len() >= kept
        && decode(last).chars().all(is_dirt)
    {
        segments = rest;
    }

    match *segments {
        [page] => Some(format!("/{}", trimmed(page))).filter(|page| page == "/meet" || page == "/admin"),
        ["meet", page] if trimmed(page) == "check" => Some("/meet/check".into()),
        [page @ ("m" | "w"), name] => Some(format!("/{page}/{}", trimmed(name))),
        [page @ ("m" | "r" | "w"), name, link] => Some(format!("/{page}/{name}/{}", clean_link(link))),
        ["p", room, id] => Some(format!("/p/{room}/{}", trimmed(id))),
        ["p", room, id, link] => Some(format!("/p/{room}/{id}/{}", clean_link(link))),
        ["admin", "api", ..] => None,
        ["admin", view] => Some(format!("/admin/{}", trimmed(view))),
        // The last segment is a name, which may end with punctuation.
        ["admin", ..] => Some(format!("/{}", segments.join("/"))),
        _ => None,
    }
}

/// The last part of a link, from the whole URL or from that part alone.
pub(super) fn link_in(text: &str) -> String {
    let path = text.split(['?', '#']).next().unwrap_or_default();
    clean_link(path.rsplit('/').find(|segment| !decode(segment).chars().all(is_dirt)).unwrap_or_default())
}

/// A link has a fixed length, and may itself end with `-` or `_`. A segment that contains no link stays as it is.
fn clean_link(segment: &str) -> String {
    let is_of_link = |letter: char| letter.is_ascii_alphanumeric() || letter == '-' || letter == '_';
    let text = decode(segment).replace(is_invisible, "");
    match text.trim_start_matches(|letter: char| letter.is_ascii() && !is_of_link(letter)).split_at_checked(LINK_CHARS)
    {
        Some((link, rest))
            if link.chars().all(is_of_link) && !rest.starts_with(|it: char| it.is_ascii_alphanumeric()) =>
        {
            link.to_owned()
        }
        _ => segment.to_owned(),
    }
}

/// A segment without the punctuation at its end, except brackets that it has opened.
fn trimmed(segment: &str) -> String {
    let whole = decode(segment);
    // A mail program that encodes `#` must not turn the key of an encrypted meeting into the name of a room, which is logged.
    let mut text = whole.split_once("#key=").map_or(whole.as_str(), |(name, _)| name);
    while let Some(last) = text.chars().next_back().filter(|last| is_dirt(*last)) {
        let is_paired =
            |&(open, close): &(char, char)| last == close && text.matches(open).count() >= text.matches(close).count();
        if BRACKETS.iter().any(is_paired) {
            break;
        }
        text = &text[..text.len() - last.len_utf8()];
    }

    // Browsers would resolve `.` and `..`, so a name of punctuation stays.
    if text.is_empty() || text == whole { segment.to_owned() } else { encode(text) }
}

fn is_dirt(letter: char) -> bool {
    is_invisible(letter) || PUNCTUATION.contains(letter)
}

/// Spaces, line breaks, soft hyphens, zero-width characters and marks of the writing direction.
fn is_invisible(letter: char) -> bool {
    letter.is_whitespace()
        || letter.is_control()
        || matches!(letter, '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}')
}

fn decode(segment: &str) -> String {
    percent_decode_str(segment).decode_utf8_lossy().into_owned()
}

/// A text as a segment of a path.
pub(super) fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDINGS: [&str; 21] = [
        "%23key=abc",
        "/",
        "//",
        ".",
        ",",
        ")",
        ").",
        "%3E",
        "]",
        "!",
        "'",
        "%22",
        "%2E",
        "%29%2C",
        "%20",
        "%E2%80%8B",
        "%C2%A0",
        "%E2%80%9D",
        "%E3%80%82",
        "/)",
        "./",
    ];

    fn cleaned(prefix: &str, path: &str) -> Option<String> {
        clean_below(prefix, path).map(|clean| clean.path)
    }

    #[test]
    fn every_ending_is_removed_from_every_page() {
        let links = ["aMo5MAJOoCJRk1c8h2vXb-", "_Mo5MAJOoCJRk1c8h2vXb_"];
        let mut pages = ["/m/maths", "/m/team%20(a)", "/w/EG_a", "/admin/rooms"].map(str::to_owned).to_vec();
        pages.extend(links.iter().flat_map(|link| ["m/a%2Fb!", "r/EG_a", "w/EG_a"].map(|it| format!("/{it}/{link}"))));

        for (prefix, sent) in [("", ""), ("/video/a", "/video/a"), ("/video", "")] {
            for page in &pages {
                assert_eq!(cleaned(prefix, &format!("{sent}{page}")), None, "{page}");
                assert_eq!(cleaned(prefix, &format!("{sent}{page}").replace('/', "//")).as_ref(), Some(page));
                for ending in ENDINGS {
                    let clean = cleaned(prefix, &format!("{sent}{page}{ending}"));
                    assert_eq!(clean.map(|it| decode(&it)), Some(decode(page)), "{page}{ending}");
                }
            }

            for (page, ending) in ["/meet", "/admin"].into_iter().flat_map(|page| ENDINGS.map(|it| (page, it))) {
                let expected = (ending != "/").then(|| page.to_owned());
                assert_eq!(cleaned(prefix, &format!("{sent}{page}{ending}")), expected, "{page}{ending}");
            }
        }
    }

    #[test]
    fn other_routes_and_names_of_punctuation_stay() {
        for path in
            ["/", "//rtc", "//example.org/", "/meet/session/", "/admin/api/v1/", "/admin/rooms/a.", "/m/!!", "/m/a/b."]
        {
            assert_eq!(cleaned("", path), None, "{path}");
        }
    }

    #[test]
    fn link_is_found_in_pasted_text() {
        let link = "aMo5MAJOoCJRk1c8h2vXb_";
        for text in [
            link.to_owned(),
            format!(" <{link}>"),
            format!("(https://a.example/m/r/{link}/)."),
            format!("https://a.example/m/r/{link}?utm_source=a/b#c"),
            format!("https://a.example/m/r/{link}&utm_source=a"),
            format!("_https://a.example/m/r/{link}_"),
            format!("/m/r/{}\u{200b}\r\n{}", &link[..9], &link[9..]),
        ] {
            assert_eq!(link_in(&text), link, "{text}");
        }

        assert_eq!(link_in(&format!("{link}A")), format!("{link}A"));
    }
}
