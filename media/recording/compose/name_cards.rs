//! Names on pictures, and plates with initials, as ASS subtitles. libass draws them with fonts for all scripts, and in both directions.
//!
//! Names are text that participants choose. They reach ffmpeg only inside of these files, where [`escape`] removes their syntax.

use super::scene::Tile;
use super::text::one_line;
use crate::layout::{Canvas, TileRect};
use crate::manifest::Manifest;
use std::fmt::Write as _;

/// Height of a name's text relative to the picture, and its largest height relative to the canvas.
const NAME_HEIGHT: f64 = 0.09;
const NAME_HEIGHT_MAX: f64 = 0.045;
/// Distance of a name from the edges of its box, relative to the height of its text.
const PADDING: f64 = 0.25;
/// Radius of the disc behind the initials, relative to the height of its plate.
const DISC_RADIUS: f32 = 0.24;
/// Share of the text's height that a narrow letter is wide. Letters of Asian scripts and emojis are twice as wide.
const LETTER_WIDTH: f64 = 0.45;
/// First letter of the scripts with wide letters: Hangul.
const FIRST_WIDE_LETTER: char = '\u{1100}';
/// Invisible character that ends an escape sequence after a backslash.
const WORD_JOINER: char = '\u{2060}';

/// Area of the canvas in which the name of a picture is drawn.
#[must_use]
pub fn name_area(tile: TileRect, canvas: Canvas) -> TileRect {
    let picture = tile.widescreen();
    let height = even(text_height(picture, canvas) * (1.0 + 4.0 * PADDING)).clamp(2, picture.height.max(2));
    TileRect { y: picture.y + picture.height - height, height, ..picture }
}

/// Subtitles that draw the names of tiles with a video.
pub(super) fn names(manifest: &Manifest, tiles: &[Tile], canvas: Canvas) -> String {
    let videos = tiles.iter().filter(|tile| tile.track.is_some());
    subtitles(canvas, videos.flat_map(|tile| tile_events(manifest, tile, canvas)))
}

/// Subtitles that draw the plates, with the names of their participants.
pub(super) fn plates(manifest: &Manifest, tiles: &[Tile], canvas: Canvas) -> String {
    let plates = tiles.iter().filter(|tile| tile.track.is_none());
    subtitles(canvas, plates.flat_map(|tile| tile_events(manifest, tile, canvas)))
}

/// Subtitles that draw the name on one tile, and with `plate_of` also the plate of that identity.
#[must_use]
pub fn name_card(display_name: &str, plate_of: Option<&str>, tile: TileRect, canvas: Canvas) -> String {
    subtitles(canvas, events(display_name, plate_of, tile, canvas).into_iter())
}

fn tile_events(manifest: &Manifest, tile: &Tile, canvas: Canvas) -> Vec<String> {
    let participant = tile.participant.and_then(|index| manifest.participants.get(index));
    participant.map_or_else(Vec::new, |participant| {
        let plate_of = tile.track.is_none().then_some(participant.identity.as_str());
        events(participant.display_name(), plate_of, tile.rect, canvas)
    })
}

fn events(display_name: &str, plate_of: Option<&str>, tile: TileRect, canvas: Canvas) -> Vec<String> {
    let mut events = plate_of.map_or_else(Vec::new, |identity| plate(identity, display_name, tile));
    events.push(name(display_name, tile, canvas));
    events
}

/// An ASS file whose events are visible all the time.
fn subtitles(canvas: Canvas, events: impl Iterator<Item = String>) -> String {
    let (width, height) = (canvas.width(), canvas.height());
    // BorderStyle 4 draws one box behind the whole text; with style 3 each font would have its own.
    let mut text = format!(
        "[Script Info]\nScriptType: v4.00+\nPlayResX: {width}\nPlayResY: {height}\nWrapStyle: 2\nScaledBorderAndShadow: yes\n\n\
         [V4+ Styles]\nFormat: Name, Fontname, Fontsize, PrimaryColour, OutlineColour, BackColour, BorderStyle, Outline, Shadow, Alignment, Encoding\n\
         Style: Name,sans-serif,20,&H00FFFFFF,&H60140F0C,&H60140F0C,4,0,4,1,-1\n\
         Style: Plate,sans-serif,20,&H00FFFFFF,&H00FFFFFF,&H00FFFFFF,1,0,0,5,-1\n\n\
         [Events]\nFormat: Layer, Start, End, Style, Text\n"
    );

    for (layer, event) in events.enumerate() {
        let _ = writeln!(text, "Dialogue: {layer},0:00:00.00,9:59:59.00,{event}");
    }
    text
}

fn name(display_name: &str, tile: TileRect, canvas: Canvas) -> String {
    let size = text_height(tile.widescreen(), canvas);
    let padding = size * PADDING;
    let area = name_area(tile, canvas);
    let text = escape(&shorten(display_name, (f64::from(area.width) - 4.0 * padding) / size));
    let (x, y) = (f64::from(area.x) + 2.0 * padding, f64::from(area.y + area.height) - 2.0 * padding);
    format!("Name,{{\\pos({x:.0},{y:.0})\\fs{size:.0}\\shad{padding:.0}}}{text}")
}

/// A coloured area with the participant's initials in a disc.
fn plate(identity: &str, display_name: &str, tile: TileRect) -> Vec<String> {
    let TileRect { x, y, width, height } = tile.widescreen();
    let (middle_x, middle_y) = (x + width / 2, y + height / 2);
    let radius = height as f32 * DISC_RADIUS;
    let hue = hue(identity);
    let area = format!("m 0 0 l {width} 0 {width} {height} 0 {height}");
    let shape = |x: u32, y: u32, (saturation, lightness): (f64, f64), outline: &str| {
        format!("Plate,{{\\an7\\pos({x},{y})\\1c{}\\p1}}{outline}", colour(hue, saturation, lightness))
    };
    let initials = escape(&initials(display_name));

    vec![
        shape(x, y, (0.30, 0.24), &area),
        shape(middle_x, middle_y, (0.28, 0.42), &circle(radius)),
        format!("Plate,{{\\pos({middle_x},{middle_y})\\fs{radius:.0}}}{initials}"),
    ]
}

/// A circle around the origin, of four Bézier curves.
fn circle(radius: f32) -> String {
    /// Distance of the control points from the ends of a curve, relative to the radius.
    const CONTROL: f32 = 0.5523;
    let r = radius.round() as i32;
    let c = (radius * CONTROL).round() as i32;
    let quarters = [[c, -r, r, -c, r, 0], [r, c, c, r, 0, r], [-c, r, -r, c, -r, 0], [-r, -c, -c, -r, 0, -r]];
    let points: Vec<String> = quarters.as_flattened().iter().map(i32::to_string).collect();
    format!("m 0 {} b {}", -r, points.join(" "))
}

/// Height of the text of a name.
fn text_height(picture: TileRect, canvas: Canvas) -> f64 {
    (f64::from(picture.height) * NAME_HEIGHT).min(f64::from(canvas.height()) * NAME_HEIGHT_MAX).max(8.0)
}

/// A name as one line that fits into `width`, in multiples of the text's height.
fn shorten(name: &str, width: f64) -> String {
    let name = one_line(name);
    let mut left = width / LETTER_WIDTH;
    let fits = |letter: &char| {
        left -= if *letter < FIRST_WIDE_LETTER { 1.0 } else { 2.0 };
        left >= 1.0
    };
    let short: String = name.chars().take_while(fits).collect();
    if short.len() < name.len() { short + "…" } else { short }
}

/// Text as ASS shows it: braces enclose commands, and a backslash starts a command or a line break.
fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '{' | '}' => escaped.extend(['\\', letter]),
            '\\' => escaped.extend([letter, WORD_JOINER]),
            _ => escaped.push(letter),
        }
    }
    escaped
}

/// Up to two letters for a name, as on the meeting page.
fn initials(name: &str) -> String {
    let is_between = |letter: char| letter.is_whitespace() || "._-".contains(letter);
    let letters = name.split(is_between).filter_map(|word| word.chars().find(|letter| letter.is_alphanumeric()));
    let letters: Vec<char> = letters.collect();
    let last = if letters.len() > 1 { letters.last() } else { None };
    let initials: String = letters.first().into_iter().chain(last).flat_map(|letter| letter.to_uppercase()).collect();
    if initials.is_empty() { "?".to_owned() } else { initials }
}

/// A hue in degrees, the same as on the meeting page.
fn hue(identity: &str) -> f64 {
    let hash =
        identity.chars().fold(0x811c_9dc5_u32, |hash, letter| (hash ^ u32::from(letter)).wrapping_mul(0x0100_0193));
    f64::from((hash >> 8 ^ hash) % 360)
}

/// The colour of CSS's `hsl()` in the notation of ASS.
fn colour(hue: f64, saturation: f64, lightness: f64) -> String {
    let channel = |offset: f64| {
        let k = (offset + hue / 30.0) % 12.0;
        let value = lightness - saturation * lightness.min(1.0 - lightness) * (k - 3.0).min(9.0 - k).clamp(-1.0, 1.0);
        (value * 255.0).round() as u8
    };
    format!("&H{:02X}{:02X}{:02X}&", channel(4.0), channel(8.0), channel(0.0))
}

fn even(pixels: f64) -> u32 {
    pixels as u32 & !1
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn syntax_in_a_name_becomes_text() {
        assert_eq!(escape(r"{\b1}a\N"), "\\{\\\u{2060}b1\\}a\\\u{2060}N");
        assert_eq!(shorten("Ada\n\tLove\u{7}lace ", 100.0), "Ada Love lace");
    }

    #[test]
    fn long_name_ends_with_an_ellipsis() {
        assert_eq!(shorten("Ada Lovelace", 2.8), "Ada L…");
        assert_eq!(shorten("王小明王小明", 2.8), "王小…");
        assert_eq!(shorten("Ada", 2.8), "Ada");
        assert_eq!(shorten("Ada", 0.0), "…");
    }

    #[test]
    fn initials_and_colour_are_those_of_the_meeting_page() {
        for (name, expected) in [
            ("Ada Lovelace", "AL"),
            ("ada", "A"),
            ("jean-luc_picard", "JP"),
            ("王小明", "王"),
            ("🦊 !", "?"),
            ("", "?"),
        ] {
            assert_eq!(initials(name), expected);
        }

        assert_eq!([hue("ada"), hue("王")], [246.0, 350.0]);
        assert_eq!([colour(0.0, 1.0, 0.5), colour(210.0, 0.5, 0.4)], ["&H0000FF&", "&H996633&"]);
    }
}
