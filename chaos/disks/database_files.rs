//! The simulated disk as the directory and the files of a database.

use crate::disk::{Bug, Disk, File, PAGE};
use redb::{BackendError, Builder, Database, Error, StorageBackend};
use starling_storage::Directory;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

#[derive(Debug)]
struct OpenFile {
    disk: Disk,
    index: usize,
}

impl Disk {
    fn file(&self, name: &str) -> io::Result<OpenFile> {
        Ok(OpenFile { disk: self.clone(), index: *self.state().names.get(name).ok_or(ErrorKind::NotFound)? })
    }
}

impl Directory for Disk {
    fn has(&self, name: &str) -> io::Result<bool> {
        Ok(self.file(name).is_ok())
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        let file = self.file(name)?;
        let mut bytes = vec![0; file.len().map_err(io::Error::other)? as usize];
        file.read(0, &mut bytes).map_err(io::Error::other)?;
        Ok(bytes)
    }

    fn touch(&self, name: &str) -> io::Result<()> {
        let state = &mut *self.for_write(false)?;
        state.names.insert(name.into(), state.files.len());
        state.files.push(File::default());
        Ok(())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let names = &mut self.for_write(false)?.names;
        names.remove(from).map(|index| names.extend([(to.into(), index)])).ok_or_else(|| ErrorKind::NotFound.into())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.for_write(false)?.names.remove(name);
        Ok(())
    }

    fn open(&self, name: &str, builder: &Builder) -> Result<Database, Error> {
        Ok(builder.create_with_backend(self.file(name)?)?)
    }

    fn create(&self, name: &str, builder: &Builder) -> Result<Database, Error> {
        self.touch(name)?;
        self.open(name, builder)
    }
}

impl StorageBackend for OpenFile {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.disk.state().files[self.index].written.length)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let file = &self.disk.state().files[self.index].written;
        if offset + out.len() as u64 > file.length {
            return Err(BackendError::Io(ErrorKind::UnexpectedEof.into()));
        }
        for (number, in_page, in_bytes) in pieces(offset, out.len()) {
            out[in_bytes].copy_from_slice(&file.pages.get(&number).map_or(&[0; PAGE], |page| page)[in_page]);
        }
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let file = &mut self.disk.for_write(false).map_err(BackendError::Io)?.files[self.index].written;
        file.length = length;
        file.pages.split_off(&(length as usize).div_ceil(PAGE));
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut state = self.disk.for_write(false).map_err(BackendError::Io)?;
        if state.bug != Some(Bug::NoSync) {
            state.files[self.index].synced = state.files[self.index].written.clone();
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let file = &mut self.disk.for_write(true).map_err(BackendError::Io)?.files[self.index].written;
        for (number, in_page, in_bytes) in pieces(offset, data.len()) {
            Arc::make_mut(file.pages.entry(number).or_insert_with(|| Arc::new([0; PAGE])))[in_page]
                .copy_from_slice(&data[in_bytes]);
        }
        Ok(())
    }
}

/// The pages that some bytes of a file touch, each with the range in the page and in the bytes.
fn pieces(offset: u64, length: usize) -> impl Iterator<Item = (usize, Range<usize>, Range<usize>)> {
    let start = offset as usize;
    let end = offset as usize + length;
    (start / PAGE..end.div_ceil(PAGE)).map(move |number| {
        let from = start.max(number * PAGE);
        let to = end.min((number + 1) * PAGE);
        (number, from - number * PAGE..to - number * PAGE, from - start..to - start)
    })
}
