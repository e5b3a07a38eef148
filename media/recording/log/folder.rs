//! Segment files: writes a log into a folder, and lists the segments of a folder.

use super::{Epoch, LogWriter, SegmentName, Step};
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Suffix of a segment's file name until the segment is complete.
const PART: &str = ".part";

/// Writes one epoch of a log into a folder.
#[derive(Debug)]
pub struct LogFolder {
    path: PathBuf,
    writer: LogWriter,
    segment: Option<OpenSegment>,
}

#[derive(Debug)]
struct OpenSegment {
    name: SegmentName,
    file: File,
    /// File size after the last successful write.
    length: u64,
}

impl LogFolder {
    /// Starts an epoch, and creates the folder if necessary.
    ///
    /// # Errors
    /// When the folder cannot be created.
    pub fn create(path: &Path, epoch: Epoch) -> io::Result<Self> {
        std::fs::create_dir_all(path)?;
        Ok(Self { path: path.to_owned(), writer: LogWriter::new(epoch), segment: None })
    }

    /// The writer that accepts records. Call [`LogFolder::write`] after adding some.
    pub const fn writer(&mut self) -> &mut LogWriter {
        &mut self.writer
    }

    /// Writes the records that are due. Call this method also at [`LogWriter::deadline`].
    ///
    /// # Errors
    /// When a file operation fails. The segment then ends with its last complete record, the buffered records are lost, and
    /// the next segment starts after a second and begins with [`super::Event::RecordsLost`]. The caller can continue as before.
    pub fn write(&mut self, now: Duration) -> io::Result<()> {
        while let Some(step) = self.writer.next_step(now) {
            if let Err(error) = carry_out(&step, &self.path, &mut self.segment) {
                self.writer.failed(now);
                // If truncating or renaming fails too, readers skip the incomplete record at the end.
                let _ = self.segment.take().map_or(Ok(()), |segment| segment.close(&self.path));
                return Err(error);
            }
        }
        Ok(())
    }

    /// Writes all buffered records and closes the epoch.
    ///
    /// # Errors
    /// When the buffered records cannot be written.
    pub fn finish(mut self, now: Duration) -> io::Result<()> {
        self.writer.finish();
        self.write(now)
    }
}

impl OpenSegment {
    fn create(name: SegmentName, folder: &Path) -> io::Result<Self> {
        Ok(Self { name, file: File::create(folder.join(format!("{name}{PART}")))?, length: 0 })
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all(bytes)?;
        self.length += bytes.len() as u64;
        Ok(())
    }

    /// Truncates the remains of a failed write, and gives the file its final name.
    fn close(self, folder: &Path) -> io::Result<()> {
        if self.file.metadata()?.len() != self.length {
            self.file.set_len(self.length)?;
        }
        std::fs::rename(folder.join(format!("{}{PART}", self.name)), folder.join(self.name.to_string()))
    }
}

fn carry_out(step: &Step<'_>, folder: &Path, segment: &mut Option<OpenSegment>) -> io::Result<()> {
    match (step, segment.as_mut()) {
        (Step::Open(name), _) => *segment = Some(OpenSegment::create(*name, folder)?),
        (Step::Write(bytes), Some(open)) => open.append(bytes)?,
        (Step::Sync, Some(open)) => open.file.sync_data()?,
        (Step::Close(_), Some(_)) => segment.take().map_or(Ok(()), |open| open.close(folder))?,
        (Step::Write(_) | Step::Sync | Step::Close(_), None) => {}
    }
    Ok(())
}

/// A segment file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentFile {
    /// Epoch and number.
    pub name: SegmentName,
    /// Path of the file. The last segment of a killed recorder still ends with `.part`.
    pub path: PathBuf,
}

/// The segments in a folder, in the order in which they were written.
///
/// # Errors
/// When the folder cannot be read.
pub fn segment_files(folder: &Path) -> io::Result<Vec<SegmentFile>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if let Ok(name) = name.strip_suffix(PART).unwrap_or(&name).parse() {
            files.push(SegmentFile { name, path });
        }
    }

    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::{Content, Event, Item, SegmentReader};
    use crate::testing::TemporaryFolder;

    #[test]
    fn full_disk_loses_one_segment_and_the_next_reports_it() {
        let folder = TemporaryFolder::new();
        // Writes to /dev/full fail as on a full disk.
        std::os::unix::fs::symlink("/dev/full", folder.path().join("seg-1-0.rlog.part")).unwrap();
        let mut log = LogFolder::create(folder.path(), Epoch { number: 1, started_unix_us: 0, salt: 9 }).unwrap();
        log.writer().rtp(3, b"lost", Duration::ZERO).unwrap();

        let error = log.write(Duration::from_secs(1)).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
        log.writer().rtp(3, b"kept", Duration::from_secs(3)).unwrap();
        log.finish(Duration::from_secs(3)).unwrap();

        let files = segment_files(folder.path()).unwrap();
        let last = files.last().unwrap();
        assert_eq!(last.path, folder.path().join("seg-1-1.rlog"));

        let bytes = std::fs::read(&last.path).unwrap();
        let contents: Vec<_> = SegmentReader::new(&bytes)
            .unwrap()
            .map(|item| match item {
                Item::Record(record) => record.content,
                Item::Damaged(range) => panic!("{range:?}"),
            })
            .collect();
        assert_eq!(contents, [Content::Event(Event::RecordsLost { records: 1 }), Content::Rtp(b"kept")]);
    }

    #[test]
    fn part_file_of_a_killed_recorder_is_listed() {
        let folder = TemporaryFolder::new();
        let mut log = LogFolder::create(folder.path(), Epoch { number: 1, started_unix_us: 0, salt: 9 }).unwrap();
        log.writer().rtp(3, b"packet", Duration::ZERO).unwrap();
        log.write(Duration::from_millis(250)).unwrap();
        drop(log);
        let files = segment_files(folder.path()).unwrap();
        assert_eq!(files[0].path, folder.path().join("seg-1-0.rlog.part"));
        assert_eq!(SegmentReader::new(&std::fs::read(&files[0].path).unwrap()).unwrap().count(), 1);
    }
}
