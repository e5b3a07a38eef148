//! Draws the canvas: the newest due picture of each tile, with its name, or a plate.

use crate::picture::{Picture, Size};
use crate::scene::Tile;
use starling_recording::compose::{name_area, name_card};
use starling_recording::layout::{Canvas, TileRect};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// Decoded pictures of one track that wait for their time.
const WAITING_MAX: usize = 48;
/// Names and plates that are kept although no scene shows them.
const SPARE_CARDS_MAX: usize = 32;

/// A name or a plate, which libass draws once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Card {
    name: String,
    /// The identity that gives a plate its colour; `None`: only the name.
    plate_of: Option<String>,
    tile: Size,
}

impl Card {
    fn of(tile: &Tile) -> Option<Self> {
        let (identity, name) = tile.label.clone()?;
        Some(Self { name, plate_of: tile.track.is_none().then_some(identity), tile: Size::of(tile.rect) })
    }

    fn rect(&self) -> TileRect {
        TileRect { x: 0, y: 0, width: self.tile.width, height: self.tile.height }
    }

    /// ASS subtitles that draw it for a tile in the corner of the canvas.
    pub(crate) fn subtitles(&self, canvas: Canvas) -> String {
        name_card(&self.name, self.plate_of.as_deref(), self.rect(), canvas)
    }

    /// The part of the tile that it covers.
    pub(crate) fn area(&self, canvas: Canvas) -> TileRect {
        if self.is_plate() { self.rect() } else { name_area(self.rect(), canvas) }
    }

    pub(crate) const fn is_plate(&self) -> bool {
        self.plate_of.is_some()
    }
}

#[derive(Debug, Default)]
struct Video {
    shown: Option<Picture>,
    waiting: VecDeque<(i64, Picture)>,
}

#[derive(Debug)]
pub(crate) struct Compositor {
    canvas: Canvas,
    /// Shared with the encoder's queue, and copied only if that still has it.
    picture: Arc<Picture>,
    /// The present scene and the coming ones, each with its start.
    scenes: VecDeque<(i64, Vec<Tile>)>,
    videos: BTreeMap<String, Video>,
    /// `None` until it is drawn, or if that has failed.
    cards: BTreeMap<Card, Option<Picture>>,
    needs_redraw: bool,
}

impl Compositor {
    pub(crate) fn new(canvas: Canvas) -> Self {
        let picture = Arc::new(Picture::background(Size { width: canvas.width(), height: canvas.height() }));
        let scenes = VecDeque::from([(i64::MIN, Vec::new())]);
        Self { canvas, picture, scenes, videos: BTreeMap::new(), cards: BTreeMap::new(), needs_redraw: false }
    }

    /// The tiles of the last scene that is planned.
    pub(crate) fn latest_tiles(&self) -> &[Tile] {
        self.scenes.back().map_or(&[], |(_, tiles)| tiles)
    }

    /// Plans a scene. Returns the cards that have to be drawn for it.
    pub(crate) fn plan(&mut self, tiles: Vec<Tile>, from_us: i64) -> Vec<Card> {
        if tiles == self.latest_tiles() {
            return Vec::new();
        }

        self.scenes.push_back((from_us, tiles));
        let used: Vec<Card> = self.scenes.iter().flat_map(|(_, tiles)| tiles).filter_map(Card::of).collect();
        if self.cards.len() > used.len() + SPARE_CARDS_MAX {
            self.cards.retain(|card, _| used.contains(card));
        }
        let is_new = |card: &Card| !self.cards.contains_key(card) && self.cards.insert(card.clone(), None).is_none();

        used.into_iter().filter(is_new).collect()
    }

    pub(crate) fn card_drawn(&mut self, card: &Card, bytes: Vec<u8>) {
        if let Some(picture) = self.cards.get_mut(card) {
            *picture = Picture::new(Size::of(card.area(self.canvas)), bytes);
            self.needs_redraw = true;
        }
    }

    pub(crate) fn has_picture(&self, track: &str) -> bool {
        self.videos.contains_key(track)
    }

    pub(crate) fn add_picture(&mut self, track: &str, due_us: i64, picture: Picture) {
        let video = self.videos.entry(track.to_owned()).or_default();
        if video.waiting.len() < WAITING_MAX {
            // The last pictures of a replaced decoder may come after the first of its successor.
            let index = video.waiting.partition_point(|(at_us, _)| *at_us <= due_us);
            video.waiting.insert(index, (due_us, picture));
        }
    }

    pub(crate) fn draw(&mut self, at_us: i64) -> Arc<Picture> {
        while self.scenes.get(1).is_some_and(|(from_us, _)| *from_us <= at_us) {
            self.scenes.pop_front();
            self.needs_redraw = true;
        }

        let planned = || self.scenes.iter().flat_map(|(_, tiles)| tiles).filter_map(|tile| tile.track.as_ref());
        self.videos.retain(|track, _| planned().any(|planned| planned == track));
        let is_redrawn = std::mem::take(&mut self.needs_redraw);
        if is_redrawn {
            let size = Size { width: self.canvas.width(), height: self.canvas.height() };
            self.picture = Arc::new(Picture::background(size));
        }

        for tile in &self.scenes[0].1 {
            let video = tile.track.as_ref().and_then(|track| self.videos.get_mut(track));
            let (is_new, shown) = video.map_or((false, None), |video| (video.advance(at_us), video.shown.as_ref()));
            if !is_new && !is_redrawn {
                continue;
            }

            let picture = Arc::make_mut(&mut self.picture);
            shown.into_iter().for_each(|shown| picture.draw(shown, tile.rect));
            if let Some((card, Some(drawn))) = Card::of(tile).and_then(|card| self.cards.get_key_value(&card)) {
                let area = card.area(self.canvas);
                picture.draw(drawn, TileRect { x: tile.rect.x + area.x, y: tile.rect.y + area.y, ..area });
            }
        }

        Arc::clone(&self.picture)
    }
}

impl Video {
    /// Takes the newest picture that is due. Returns whether there was one.
    fn advance(&mut self, at_us: i64) -> bool {
        let due = self.waiting.partition_point(|(due_us, _)| *due_us <= at_us);
        if let Some((_, picture)) = self.waiting.drain(..due).next_back() {
            self.shown = Some(picture);
        }
        due > 0
    }
}
