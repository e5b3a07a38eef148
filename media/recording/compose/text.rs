//! Text that participants choose, before each format escapes its own syntax.

/// A name without line breaks and control characters, which are syntax in all formats of subtitles and metadata.
pub(super) fn one_line(name: &str) -> String {
    let words = name.split(|letter: char| letter.is_whitespace() || letter.is_control());
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}
