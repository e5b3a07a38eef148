//! The files of several versions, ordinary encodings, and damage. `tests/python/integrations/test_old_recordings.py` checks the videos.

use super::timeline::{Timeline, file_in};
use super::video::WorkFolder;
use super::{folders, metadata, texts};
use std::path::Path;

fn folder_with(files: &[(&str, &[u8])]) -> WorkFolder {
    let folder = WorkFolder::new().unwrap();
    for (name, bytes) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    folder
}

#[test]
fn slides_of_old_and_new_versions_are_ordered_by_time() {
    let shapes = br#"<svg xmlns:xlink="x"><image in="2.0 9.5" out="4.0 12" xlink:href="p/slide-1.png"/>
        <image in="4.0" out="7.1" xlink:href="presentation/deskshare.png"/><image in="7.1" out="7.1" xlink:href="p/never.png"/>
        <image in="7.1" out="9.5" xlink:href="p/svgs/slide2.svg"/><g class="canvas"><g class="shape"><image href="poll.svg"/></g></g></svg>"#;
    let timeline = Timeline::read(folder_with(&[("shapes.svg", shapes)]).path()).unwrap();

    let first = Some("p/slide-1.png".into());
    let second = Some("p/svgs/slide2.svg".into());
    assert_eq!(timeline.slides, [(0, None), (2_000, first.clone()), (4_000, None), (7_100, second), (9_500, first)]);
    assert_eq!(timeline.screens, Vec::from_iter(Some(4_000..7_100)));
    assert!(timeline.has_drawings);
}

#[test]
fn slide_outside_of_its_recording_is_not_read() {
    let folder = folder_with(&[("a/slide.png", b""), ("secret.png", b"")]);
    let recording = folder.path().join("a");
    assert!(file_in(&recording, Path::new("slide.png")).is_some());
    assert_eq!(file_in(&recording, Path::new("../secret.png")), None);
    assert_eq!(file_in(&recording, &folder.path().join("secret.png")), None);
}

#[test]
fn metadata_with_a_bom_and_crlf_are_read_and_latin_1_is_refused() {
    let text = "<?xml version=\"1.0\"?>\r\n<recording>\r\n<id>a-1</id><start_time> 5 </start_time>\r\n<meta>\
        <meetingId>m</meetingId><meetingName>Größe &amp; <![CDATA[<Maß>]]> &#x41;</meetingName></meta></recording>";
    let read = |bytes: &[u8]| {
        let folder = folder_with(&[("unpublished/video/a-1/metadata.xml", bytes)]);
        metadata::read(&folders::find(folder.path()).unwrap()["a-1"], "moodle")
    };

    let (meeting, _) = read(format!("\u{feff}{text}").as_bytes()).unwrap();
    assert_eq!((&*meeting.meeting_id, &*meeting.name, meeting.started_ms), ("m", "Größe & <Maß> A", 5));
    assert!(!meeting.is_published);

    let latin_1: Vec<u8> = text.chars().map(|letter| u8::try_from(letter).unwrap()).collect();
    let error = read(&latin_1).map(drop).unwrap_err().to_string();
    assert!(error.contains("metadata.xml") && error.to_uppercase().contains("UTF-8"), "{error}");
}

#[test]
fn deleted_and_unfinished_recordings_are_not_found() {
    let folder = folder_with(&[
        ("published/presentation/a-1/metadata.xml", b""),
        ("published/video/a-1/metadata.xml", b""),
        ("published/presentation/without-metadata/shapes.svg", b""),
        ("deleted/presentation/b-1/metadata.xml", b""),
        ("recording/process/presentation/c-1/metadata.xml", b""),
    ]);
    let found = folders::find(folder.path()).unwrap();
    assert_eq!(Vec::from_iter(found.keys()), ["a-1", "without-metadata"]);
    assert_eq!(found["a-1"].all().count(), 2);
}

#[test]
fn damaged_chat_keeps_its_first_messages_as_plain_text() {
    let chat = br#"<popcorn><chattimeline in="3" name="A &lt;b&gt;" target="chat"
        message="1 &amp;lt; 2&lt;br/&gt;&lt;a href='https://a.example/'&gt;https://a.example/&lt;/a&gt;"/><chattimeline in="4" na"#;
    let folder = folder_with(&[("presentation/a/metadata.xml", b""), ("presentation/a/slides_new.xml", chat)]);
    let mut left_out = Vec::new();
    let chat = texts::chat(&folders::find(folder.path()).unwrap()["a"], &mut left_out);

    let [message] = &chat.messages[..] else { panic!("{chat:?}") };
    assert_eq!((message.at_ms, &*message.name, &*message.text), (3_000, "A <b>", "1 < 2\nhttps://a.example/"));
    assert_eq!(left_out, ["the chat after message 1, because its file is damaged"]);
}
