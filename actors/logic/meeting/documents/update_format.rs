//! Checks updates of Yjs, version 1, before `yrs` decodes them. The notes and the whiteboard consist of texts, and of maps with plain
//! values. `yrs` decodes nested values recursively and reserves memory for the numbers that an update declares, so that other updates
//! could end the node.

use std::ops::Range;

/// Reason why an update is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Malformed {
    #[error("it ends too early")]
    Short,
    #[error("it has more bytes than its content")]
    Long,
    #[error("a number is too large")]
    Number,
    #[error("a text is not UTF-8")]
    Text,
    #[error("it has content of the type {0}, which these documents do not have")]
    Content(u8),
}

/// Largest clock of a client and largest length of its items: `yrs` adds them as `u32`.
const CLOCK_MAX: u64 = 1 << 30;
/// Largest id of a client: the largest integer that JavaScript represents exactly.
const CLIENT_MAX: u64 = 1 << 53;

/// Flags and types of an item, as in `lib0` and `yjs/src/structs`.
const HAS_LEFT: u8 = 0x80;
const HAS_RIGHT: u8 = 0x40;
const HAS_KEY: u8 = 0x20;
const COLLECTED: u8 = 0;
const DELETED: u8 = 1;
const STRING: u8 = 4;
const ANY: u8 = 8;
const SKIP: u8 = 10;

/// Checks an update; returns whether it inserts anything.
pub(super) fn check_update(bytes: &[u8]) -> Result<bool, Malformed> {
    let mut input = Input(bytes);
    let clients = input.number(u64::MAX)?;
    for _ in 0..clients {
        let items = input.number(u64::MAX)?;
        input.number(CLIENT_MAX)?;
        let mut clock = input.number(CLOCK_MAX)?;
        for _ in 0..items {
            clock += input.item()?;
            if clock > CLOCK_MAX {
                return Err(Malformed::Number);
            }
        }
    }

    for _ in 0..input.number(u64::MAX)? {
        input.number(CLIENT_MAX)?;
        for _ in 0..input.number(u64::MAX)? {
            input.number(CLOCK_MAX)?;
            input.number(CLOCK_MAX)?;
        }
    }

    input.end().map(|()| clients > 0)
}

/// Checks a state vector: the number of known changes by client.
pub(super) fn check_vector(bytes: &[u8]) -> Result<(), Malformed> {
    let mut input = Input(bytes);
    for _ in 0..input.number(u64::MAX)? {
        input.number(CLIENT_MAX)?;
        input.number(CLOCK_MAX)?;
    }
    input.end()
}

/// The bytes that are left.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, count: u64) -> Result<&'a [u8], Malformed> {
        let count = usize::try_from(count).map_err(|_| Malformed::Short)?;
        let (taken, rest) = self.0.split_at_checked(count).ok_or(Malformed::Short)?;
        self.0 = rest;
        Ok(taken)
    }

    fn byte(&mut self) -> Result<u8, Malformed> {
        Ok(self.take(1)?[0])
    }

    /// Seven bits in each byte, the lowest first.
    fn number(&mut self, max: u64) -> Result<u64, Malformed> {
        const SHIFTS: Range<u32> = 0..9;

        let mut number = 0;
        for shift in SHIFTS {
            let byte = self.byte()?;
            number |= u64::from(byte & 0x7f) << (7 * shift);
            if byte < 0x80 {
                return if number <= max { Ok(number) } else { Err(Malformed::Number) };
            }
        }

        Err(Malformed::Number)
    }

    fn text(&mut self) -> Result<&'a str, Malformed> {
        let length = self.number(u64::MAX)?;
        str::from_utf8(self.take(length)?).map_err(|_| Malformed::Text)
    }

    fn id(&mut self) -> Result<(), Malformed> {
        self.number(CLIENT_MAX)?;
        self.number(CLOCK_MAX).map(drop)
    }

    /// Returns the length of the item.
    fn item(&mut self) -> Result<u64, Malformed> {
        let info = self.byte()?;
        if info == COLLECTED || info == SKIP {
            return self.length();
        }

        if info & HAS_LEFT != 0 {
            self.id()?;
        }
        if info & HAS_RIGHT != 0 {
            self.id()?;
        }

        if info & (HAS_LEFT | HAS_RIGHT) == 0 {
            self.parent()?;
            if info & HAS_KEY != 0 {
                self.text()?;
            }
        }

        match info & !(HAS_LEFT | HAS_RIGHT | HAS_KEY) {
            DELETED => self.length(),
            STRING => Ok(self.text()?.encode_utf16().count() as u64),
            ANY => {
                let values = self.length()?;
                (0..values).try_for_each(|_| self.value())?;
                Ok(values)
            }
            other => Err(Malformed::Content(other)),
        }
    }

    fn length(&mut self) -> Result<u64, Malformed> {
        self.number(CLOCK_MAX)
    }

    /// Only the document itself has texts and maps.
    fn parent(&mut self) -> Result<(), Malformed> {
        const BY_NAME: u64 = 1;
        if self.number(u64::MAX)? == BY_NAME { self.text().map(drop) } else { Err(Malformed::Content(7)) }
    }

    /// A text, a number, a boolean value, `null` or `undefined`.
    fn value(&mut self) -> Result<(), Malformed> {
        match self.byte()? {
            119 => self.text().map(drop),
            120 | 121 | 126 | 127 => Ok(()),
            122 | 123 => self.take(8).map(drop),
            124 => self.take(4).map(drop),
            125 => self.number(u64::MAX).map(drop),
            other => Err(Malformed::Content(other)),
        }
    }

    fn end(&self) -> Result<(), Malformed> {
        if self.0.is_empty() { Ok(()) } else { Err(Malformed::Long) }
    }
}
