//! Writes and reads the archive as a stream. Its last file has a checksum of the names and contents of all others.

use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, BoxStream, StreamExt};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use starling_objects::Kind;
use starling_protocol::complexity::{Complexity, check_json_within};
use std::io::{self, ErrorKind};
use tar::Header;
use tokio::sync::mpsc;

const FORMAT: u32 = 1;
const FIRST_FILE: &str = "backup.json";
const LAST_FILE: &str = "end.json";
const BLOCK: u64 = 512;
/// Largest file that is read into memory.
const JSON_BYTES_MAX: u64 = 64 << 20;
/// Values of such a file: more than the largest page of a table has.
const JSON_COMPLEXITY_MAX: Complexity = Complexity { values: 4_000_000, messages: 1_000_000 };

/// The first file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Summary {
    /// Version of the format.
    pub format: u32,
    /// Milliseconds since the epoch.
    pub created_ms: i64,
    /// Size of all objects.
    pub bytes: u64,
    /// Names of the API keys, which links need.
    pub keys: Vec<String>,
}

/// Objects by kind.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(default)]
pub struct Counts {
    /// Recordings and past live streams.
    pub recordings: usize,
    /// Chat files.
    pub files: usize,
    /// Reports of past meetings.
    pub reports: usize,
}

/// The last file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Ending {
    /// The objects in the archive.
    pub counts: Counts,
    /// Ids of the objects of which no good copy could be reached.
    pub missing: Vec<String>,
    /// Ids of the recordings that had no file yet.
    pub unfinished: Vec<String>,
    /// CRC-32.
    pub checksum: u32,
}

impl Counts {
    pub(super) fn add(&mut self, kind: Kind) {
        match kind {
            Kind::Recording => self.recordings += 1,
            Kind::File => self.files += 1,
            Kind::Report => self.reports += 1,
            Kind::Connections | Kind::Transcript => {}
        }
    }
}

/// Sends an archive. Each call fails once the receiver has gone.
#[derive(Debug)]
pub(super) struct Writer {
    output: mpsc::Sender<io::Result<Bytes>>,
    hasher: crc32fast::Hasher,
    written: u64,
    created_s: u64,
}

impl Writer {
    pub(super) async fn start(output: mpsc::Sender<io::Result<Bytes>>, summary: Summary) -> io::Result<Self> {
        let mut writer = Self {
            output,
            hasher: crc32fast::Hasher::new(),
            written: 0,
            created_s: summary.created_ms.unsigned_abs() / 1_000,
        };
        writer.file(FIRST_FILE, serde_json::to_vec(&Summary { format: FORMAT, ..summary })?).await?;
        Ok(writer)
    }

    pub(super) async fn file(&mut self, name: &str, content: Vec<u8>) -> io::Result<()> {
        self.begin(name, content.len() as u64).await?;
        self.write(content.into()).await
    }

    /// Begins a file, for which exactly this many bytes have to be written.
    pub(super) async fn begin(&mut self, name: &str, length: u64) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_path(name)?;
        header.set_size(length);
        header.set_mode(0o600);
        header.set_mtime(self.created_s);
        header.set_cksum();
        self.hasher.update(name.as_bytes());
        self.send([&vec![0; padding(self.written) as usize][..], header.as_bytes()].concat().into()).await
    }

    pub(super) async fn write(&mut self, bytes: Bytes) -> io::Result<()> {
        self.hasher.update(&bytes);
        self.send(bytes).await
    }

    pub(super) async fn finish(mut self, ending: Ending) -> io::Result<()> {
        self.file(LAST_FILE, serde_json::to_vec(&Ending { checksum: self.hasher.clone().finalize(), ..ending })?)
            .await?;
        self.send(vec![0; (padding(self.written) + 2 * BLOCK) as usize].into()).await
    }

    async fn send(&mut self, bytes: Bytes) -> io::Result<()> {
        self.written += bytes.len() as u64;
        self.output.send(Ok(bytes)).await.map_err(|_| ErrorKind::BrokenPipe.into())
    }
}

/// The next thing in an archive.
#[derive(Debug)]
pub enum Item {
    /// A file with this name.
    File(String),
    /// The end of an undamaged archive.
    End(Ending),
}

/// Reads an archive. Each call fails if the archive is cut or damaged, or cannot be read.
#[expect(missing_debug_implementations, reason = "a stream has none")]
pub struct Reader<'a> {
    input: BoxStream<'a, io::Result<Bytes>>,
    buffered: Bytes,
    hasher: crc32fast::Hasher,
    position: u64,
    /// Unread bytes of the present file.
    left: u64,
}

impl<'a> Reader<'a> {
    /// Reads the first file.
    pub async fn open(input: BoxStream<'a, io::Result<Bytes>>) -> io::Result<(Self, Summary)> {
        let mut reader = Self { input, buffered: Bytes::new(), hasher: crc32fast::Hasher::new(), position: 0, left: 0 };
        match reader.advance().await {
            Ok(Item::File(name)) if name == FIRST_FILE => {}
            Err(error) if error.kind() != ErrorKind::InvalidData => return Err(error),
            _ => {
                return Err(invalid(
                    "this is not a backup of Starling; a compressed one has to be unpacked to a .tar file first",
                ));
            }
        }

        let summary: Summary = reader.json().await?;
        if summary.format != FORMAT {
            return Err(invalid(&format!(
                "the backup has format {}, but this version reads only {FORMAT}",
                summary.format
            )));
        }

        Ok((reader, summary))
    }

    /// Skips the rest of the present file.
    pub async fn advance(&mut self) -> io::Result<Item> {
        while self.part().await?.is_some() {}
        let mut block = BytesMut::new();
        let skipped = padding(self.position);
        while (block.len() as u64) < skipped + BLOCK {
            block.extend_from_slice(&self.take(skipped + BLOCK - block.len() as u64).await?);
        }

        let header = Header::from_byte_slice(&block[skipped as usize..]);
        let name = String::from_utf8_lossy(&header.path_bytes()).into_owned();
        self.left = header.size().map_err(|_| damaged())?;

        if name != LAST_FILE {
            self.hasher.update(name.as_bytes());
            return Ok(Item::File(name));
        }

        let checksum = self.hasher.clone().finalize();
        let ending = self.json::<Ending>().await?;
        while self.input.next().await.transpose()?.is_some() {}
        if ending.checksum == checksum { Ok(Item::End(ending)) } else { Err(damaged()) }
    }

    pub(super) async fn json<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        serde_json::from_slice(&self.whole().await?).map_err(|_| damaged())
    }

    pub(super) async fn whole(&mut self) -> io::Result<Vec<u8>> {
        if self.left > JSON_BYTES_MAX {
            return Err(damaged());
        }

        let mut whole = Vec::with_capacity(self.left as usize);
        while let Some(part) = self.part().await? {
            whole.extend_from_slice(&part);
        }

        check_json_within(&whole, JSON_COMPLEXITY_MAX)
            .map_err(|error| invalid(&format!("a file of the backup has {error}")))?;
        Ok(whole)
    }

    pub(super) fn content(&mut self) -> BoxStream<'_, io::Result<Bytes>> {
        stream::try_unfold(self, |reader| async { Ok(reader.part().await?.map(|part| (part, reader))) }).boxed()
    }

    async fn part(&mut self) -> io::Result<Option<Bytes>> {
        if self.left == 0 {
            return Ok(None);
        }
        let part = self.take(self.left).await?;
        self.left -= part.len() as u64;
        self.hasher.update(&part);
        Ok(Some(part))
    }

    async fn take(&mut self, bytes_max: u64) -> io::Result<Bytes> {
        while self.buffered.is_empty() {
            self.buffered = self.input.next().await.ok_or_else(|| invalid("the backup is incomplete"))??;
        }
        let part = self.buffered.split_to(bytes_max.min(self.buffered.len() as u64) as usize);
        self.position += part.len() as u64;
        Ok(part)
    }
}

fn padding(position: u64) -> u64 {
    position.next_multiple_of(BLOCK) - position
}

pub(super) fn damaged() -> io::Error {
    invalid("the backup is damaged")
}

pub(super) fn invalid(text: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, text)
}
