//! The file operations of the database, which a simulation replaces.

use redb::backends::FileBackend;
use redb::{Builder, Database, Error};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

/// The directory of a database. Each operation fails when the disk does.
pub trait Directory: std::fmt::Debug + Send {
    /// Whether a file exists.
    fn has(&self, name: &str) -> io::Result<bool>;
    /// The content of a file.
    fn read(&self, name: &str) -> io::Result<Vec<u8>>;
    /// Creates an empty file, in place of any file with this name.
    fn touch(&self, name: &str) -> io::Result<()>;
    /// Renames a file, and syncs the directory.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;
    /// Deletes a file.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Opens a file as a database.
    fn open(&self, name: &str, builder: &Builder) -> Result<Database, Error>;
    /// Creates an empty database, in place of any file with this name.
    fn create(&self, name: &str, builder: &Builder) -> Result<Database, Error>;
}

impl Directory for PathBuf {
    fn has(&self, name: &str) -> io::Result<bool> {
        self.join(name).try_exists()
    }

    fn read(&self, name: &str) -> io::Result<Vec<u8>> {
        fs::read(self.join(name))
    }

    fn touch(&self, name: &str) -> io::Result<()> {
        File::create(self.join(name)).map(drop)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.join(from), self.join(to))?;
        File::open(self)?.sync_all()
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_file(self.join(name))
    }

    fn open(&self, name: &str, builder: &Builder) -> Result<Database, Error> {
        Ok(builder.open(self.join(name))?)
    }

    fn create(&self, name: &str, builder: &Builder) -> Result<Database, Error> {
        // Rows have secrets, such as stream keys.
        let file =
            File::options().read(true).write(true).create(true).truncate(true).mode(0o600).open(self.join(name))?;
        Ok(builder.create_with_backend(FileBackend::new(file))?)
    }
}
