//! Reads the frames of one stream from NUT, the container in which ffmpeg passes on raw frames with their times.

use std::io::{self, Read};

const FILE_ID: &[u8; 25] = b"nut/multimedia container\0";
/// The first bytes of start codes after their `N`.
const MAIN_HEADER: u8 = b'M';
const STREAM_HEADER: u8 = b'S';
const SYNCPOINT: u8 = b'K';
/// Longest frame or packet: a picture of the largest canvas.
const BYTES_MAX: u64 = 32 << 20;
/// Longer packets have a checksum of their header, and longer frames no elided start.
const SHORT_BYTES_MAX: u64 = 4_096;

mod flag {
    pub(super) const CODED_PTS: u64 = 8;
    pub(super) const STREAM_ID: u64 = 16;
    pub(super) const SIZE_MSB: u64 = 32;
    pub(super) const CHECKSUM: u64 = 64;
    pub(super) const RESERVED: u64 = 128;
    pub(super) const HEADER_INDEX: u64 = 1_024;
    pub(super) const MATCH_TIME: u64 = 2_048;
    pub(super) const CODED: u64 = 4_096;
}

/// The fields that the first byte of a frame stands for.
#[derive(Clone, Copy, Debug, Default)]
struct FrameCode {
    flags: u64,
    pts_delta: i64,
    size_factor: u64,
    size: u64,
    reserved: u64,
    elided: u64,
}

#[derive(Debug)]
pub(crate) struct NutReader<R> {
    input: R,
    codes: Vec<FrameCode>,
    /// Starts of frames that are left out.
    elided: Vec<Vec<u8>>,
    /// Seconds per tick, as a fraction.
    time_base: (u64, u64),
    pts_bits: u64,
    pts: i64,
}

impl<R: Read> NutReader<R> {
    pub(crate) fn new(mut input: R) -> io::Result<Self> {
        if bytes(&mut input, FILE_ID.len() as u64)? != FILE_ID {
            return Err(malformed());
        }
        Ok(Self { input, codes: Vec::new(), elided: vec![Vec::new()], time_base: (1, 1), pts_bits: 0, pts: 0 })
    }

    /// The next frame with its time in microseconds. The end of the input is an error too.
    pub(crate) fn frame(&mut self) -> io::Result<(i64, Vec<u8>)> {
        let code = loop {
            match byte(&mut self.input)? {
                b'N' => self.packet()?,
                code => break *self.codes.get(usize::from(code)).ok_or_else(malformed)?,
            }
        };

        let input = &mut self.input;
        let flags = code.flags ^ if code.flags & flag::CODED == 0 { 0 } else { unsigned(input)? };
        let mut field = |flag: u64| (flags & flag != 0).then(|| unsigned(input)).transpose();
        field(flag::STREAM_ID)?;

        let pts = field(flag::CODED_PTS)?;
        let size_msb = field(flag::SIZE_MSB)?;
        field(flag::MATCH_TIME)?;

        let elided = field(flag::HEADER_INDEX)?.unwrap_or(code.elided);
        for _ in 0..field(flag::RESERVED)?.unwrap_or(code.reserved) {
            unsigned(input)?;
        }

        bytes(input, if flags & flag::CHECKSUM == 0 { 0 } else { 4 })?;
        let range = 1 << self.pts_bits;
        self.pts = match pts.map(u64::cast_signed) {
            None => self.pts.wrapping_add(code.pts_delta),
            Some(pts) if pts >= range => pts - range,
            Some(low_bits) => {
                let least = self.pts.wrapping_sub((range - 1) / 2);
                (low_bits.wrapping_sub(least) & (range - 1)).wrapping_add(least)
            }
        };

        let size = size_msb.unwrap_or(0).saturating_mul(code.size_factor).saturating_add(code.size);
        let elided = if size > SHORT_BYTES_MAX { 0 } else { elided as usize };
        let start = self.elided.get(elided).ok_or_else(malformed)?;
        let mut frame = bytes(input, size.checked_sub(start.len() as u64).ok_or_else(malformed)?)?;
        frame.splice(..0, start.iter().copied());
        let us = i128::from(self.pts).saturating_mul(i128::from(self.time_base.0) * 1_000_000);

        Ok(((us / i128::from(self.time_base.1)) as i64, frame))
    }

    fn packet(&mut self) -> io::Result<()> {
        let start_code = bytes(&mut self.input, 7)?;
        let length = unsigned(&mut self.input)?;
        bytes(&mut self.input, if length > SHORT_BYTES_MAX { 4 } else { 0 })?;

        let body = bytes(&mut self.input, length)?;
        let body = &mut body.as_slice();
        match start_code[0] {
            MAIN_HEADER => self.main_header(body)?,
            STREAM_HEADER => {
                let [_stream, _class, fourcc_length] = numbers(body)?;
                bytes(body, fourcc_length)?;
                let [_time_base, pts_bits] = numbers(body)?;
                self.pts_bits = pts_bits.min(32);
            }
            SYNCPOINT => self.pts = unsigned(body)?.cast_signed(),
            _ => {}
        }

        Ok(())
    }

    fn main_header(&mut self, body: &mut &[u8]) -> io::Result<()> {
        // Version 3, one stream and one time base.
        let [3, 1, _max_distance, 1, numerator, denominator @ 1..=u64::MAX] = numbers(body)? else {
            return Err(malformed());
        };

        self.time_base = (numerator, denominator);
        self.codes.clear();
        let mut code = FrameCode { size_factor: 1, ..FrameCode::default() };
        while self.codes.len() < 256 {
            let [flags, count] = numbers(body)?;
            let fields = (0..count).map(|_| unsigned(body)).collect::<io::Result<Vec<u64>>>()?;
            let field = |index: usize| fields.get(index).copied();
            code = FrameCode {
                flags,
                pts_delta: field(0).map_or(code.pts_delta, signed),
                size_factor: field(1).unwrap_or(code.size_factor),
                size: field(3).unwrap_or(0),
                reserved: field(4).unwrap_or(0),
                elided: field(7).unwrap_or(code.elided),
            };

            for step in 0..field(5).unwrap_or(code.size_factor.saturating_sub(code.size)).min(256) {
                if self.codes.len() == usize::from(b'N') {
                    self.codes.push(FrameCode::default());
                }
                self.codes.push(FrameCode { size: code.size.saturating_add(step), ..code });
            }
        }

        self.elided.truncate(1);
        for _ in 0..unsigned(body)? {
            let length = unsigned(body)?;
            self.elided.push(bytes(body, length)?);
        }
        Ok(())
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "malformed NUT")
}

fn byte(input: &mut impl Read) -> io::Result<u8> {
    let mut byte = [0];
    input.read_exact(&mut byte).map(|()| byte[0])
}

fn bytes(input: &mut impl Read, length: u64) -> io::Result<Vec<u8>> {
    if length > BYTES_MAX {
        return Err(malformed());
    }
    let mut bytes = vec![0; length as usize];
    input.read_exact(&mut bytes).map(|()| bytes)
}

/// Seven bits per byte, the highest first.
fn unsigned(input: &mut impl Read) -> io::Result<u64> {
    let mut number = 0;
    loop {
        let byte = byte(input)?;
        number = number << 7 | u64::from(byte & 0x7f);
        if byte < 0x80 {
            return Ok(number);
        }
    }
}

fn numbers<const N: usize>(input: &mut impl Read) -> io::Result<[u64; N]> {
    let mut numbers = [0; N];
    numbers.iter_mut().try_for_each(|number| unsigned(input).map(|read| *number = read))?;
    Ok(numbers)
}

/// 0, 1, −1, 2, −2 and so on.
const fn signed(number: u64) -> i64 {
    let half = number.div_ceil(2).cast_signed();
    if number % 2 == 1 { half } else { half.wrapping_neg() }
}
