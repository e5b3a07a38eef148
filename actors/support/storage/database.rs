//! The node's embedded database: tables of small rows in one file. A write returns once it is synced.

use crate::directory::Directory;
use crate::failures::failure;
use parking_lot::Mutex;
use redb::backends::InMemoryBackend;
use redb::{Builder, Error, ReadableDatabase, ReadableTable, StorageBackend, TableDefinition, TableError, TableHandle};
use starling_runtime::calls::Unavailable;
use starling_runtime::simulation::blocking;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

const FILE: &str = "tables.redb";
/// The file until it is a valid database.
const NEW_FILE: &str = "tables.redb.new";
/// The copy of the rows during a rewrite.
const REWRITTEN_FILE: &str = "tables.redb.rewritten";
/// An empty file by which a missing database differs from one that was never written.
const MARKER_FILE: &str = "tables.created";
/// A file that has failed its check. While it exists, tables are incomplete until they are restored.
const DAMAGED_FILE: &str = "tables.redb.damaged";
/// Names of the tables that have been restored since the damage.
const RESTORED: &str = "restored";
/// The owners of the tables keep them in memory, so the cache serves only writes.
const CACHE_BYTES: usize = 4 << 20;
/// Size of the rows that a rewrite copies at a time. Writes wait only for one such step.
const COPIED_BYTES_MAX: usize = 1 << 20;

/// A key, and its new value or `None` to delete it.
pub type RowChange = (String, Option<Vec<u8>>);

/// The database in a data directory. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Database {
    file: Arc<Mutex<DatabaseFile>>,
    /// Whether this process has found an entry of any table anywhere. A source without any cannot replace a lost file.
    pub has_entries: Arc<AtomicBool>,
}

#[derive(Debug)]
struct DatabaseFile {
    folder: Box<dyn Directory>,
    /// Closed after each failure, because redb then refuses all further use.
    open: Option<redb::Database>,
    /// The file of a running rewrite, which gets every write too. Dropped when it may have missed one.
    rewritten: Option<redb::Database>,
}

impl Database {
    /// The first write creates the file.
    #[must_use]
    pub fn new(folder: &Path) -> Self {
        Self::in_directory(folder.to_owned())
    }

    /// Whether a row was ever written in this directory.
    #[must_use]
    pub fn was_written(folder: &Path) -> bool {
        [FILE, MARKER_FILE, DAMAGED_FILE].iter().any(|name| folder.join(name).exists())
    }

    /// Like [`Self::new`], on any disk.
    pub fn in_directory(folder: impl Directory + 'static) -> Self {
        let file = Arc::new(Mutex::new(DatabaseFile { folder: Box::new(folder), open: None, rewritten: None }));
        Self { file, has_entries: Arc::default() }
    }

    /// The values of a table, in the order of their keys.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn read(&self, table: &'static str) -> Result<Vec<Vec<u8>>, Unavailable> {
        self.run("read", move |file| file.read(table)).await
    }

    /// Applies all changes or none. Dropping the future does not cancel the write, so each table needs a single writer.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn write(&self, table: &'static str, rows: Vec<RowChange>) -> Result<(), Unavailable> {
        if rows.is_empty() { Ok(()) } else { self.run("write", move |file| file.write(table, &rows)).await }
    }

    /// Whether a table has lost its rows with a damaged or missing file.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn has_lost(&self, table: &'static str) -> Result<bool, Unavailable> {
        self.run("read", move |file| {
            let is_restored = file.read(RESTORED)?.iter().any(|name| name == table.as_bytes());
            Ok(!is_restored && file.folder.has(DAMAGED_FILE)?)
        })
        .await
    }

    /// Records that a table has its rows again.
    ///
    /// # Errors
    /// When the disk fails.
    pub async fn set_restored(&self, table: &str) -> Result<(), Unavailable> {
        self.write(RESTORED, vec![(table.into(), Some(table.into()))]).await
    }

    /// Replaces the file by one that has only the present rows, because redb leaves earlier values in its free pages. A crash
    /// leaves either file whole. Only one rewrite may run at a time.
    ///
    /// # Errors
    /// When the disk fails, or has no space for the copy.
    pub async fn rewrite(&self) -> Result<(), Unavailable> {
        let result = self.copy_and_replace().await;
        if result.is_err() {
            // A further failure is logged, and the next rewrite replaces the copy.
            let _ = self.run("write", DatabaseFile::abandon_rewrite).await;
        }
        result
    }

    async fn copy_and_replace(&self) -> Result<(), Unavailable> {
        let Some(tables) = self.run("write", DatabaseFile::begin_rewrite).await? else { return Ok(()) };

        for table in tables {
            let mut next = Some(String::new());
            while let Some(from) = next {
                let table = table.clone();
                next = self.run("write", move |file| file.copy_rows(&table, &from)).await?;
            }
        }

        self.run("write", DatabaseFile::finish_rewrite).await
    }

    async fn run<T: Send + 'static>(
        &self,
        operation: &'static str,
        work: impl FnOnce(&mut DatabaseFile) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Unavailable> {
        let file = Arc::clone(&self.file);
        let done = blocking(move || work(&mut file.lock())).await;
        done.unwrap_or_else(|error| Err(io::Error::other(error).into()))
            .map_err(|error| failure(operation, FILE, &error))
    }
}

impl DatabaseFile {
    fn read(&mut self, table: &str) -> Result<Vec<Vec<u8>>, Error> {
        match self.take() {
            Ok(None) => Ok(Vec::new()),
            Ok(Some(database)) => values(&database, table).inspect(|_| self.open = Some(database)),
            // Opening writes to the file, which a full or read-only disk refuses.
            Err(Error::Io(_)) => values(&copy_in_memory(&self.folder.read(FILE)?)?, table),
            Err(error) => Err(error),
        }
    }

    fn write(&mut self, table: &str, rows: &[RowChange]) -> Result<(), Error> {
        let database = self.take()?.map_or_else(|| self.create(), Ok)?;
        let rewritten = self.rewritten.take();
        commit(&database, table, rows)?;
        self.open = Some(database);
        self.rewritten = rewritten.filter(|rewritten| commit(rewritten, table, rows).is_ok());
        Ok(())
    }

    /// Returns the names of the tables; `None` without a file.
    fn begin_rewrite(&mut self) -> Result<Option<Vec<String>>, Error> {
        self.abandon_rewrite()?;
        let Some(database) = self.take()? else { return Ok(None) };
        let tables = database.begin_read()?.list_tables()?.map(|table| table.name().to_owned()).collect();
        self.open = Some(database);
        self.rewritten = Some(self.folder.create(REWRITTEN_FILE, &builder())?);
        Ok(Some(tables))
    }

    /// Copies some rows from a key on. Returns the key of the next row, if there is one.
    fn copy_rows(&self, table: &str, from: &str) -> Result<Option<String>, Error> {
        let (database, rewritten) = self.open.as_ref().zip(self.rewritten.as_ref()).ok_or_else(interrupted)?;
        let source = database.begin_read()?.open_table(definition(table))?;
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut next = None;
        for row in source.range(from..)? {
            let (key, value) = row?;
            if bytes >= COPIED_BYTES_MAX {
                next = Some(key.value().to_owned());
                break;
            }
            bytes += key.value().len() + value.value().len();
            rows.push((key.value().to_owned(), Some(value.value().to_vec())));
        }

        commit(rewritten, table, &rows)?;
        Ok(next)
    }

    fn finish_rewrite(&mut self) -> Result<(), Error> {
        let rewritten = self.rewritten.take().ok_or_else(interrupted)?;
        // After a failure, the name may belong to either file.
        self.open.take().ok_or_else(interrupted)?;
        self.folder.rename(REWRITTEN_FILE, FILE)?;
        self.open = Some(rewritten);

        // Only the existence of this file matters to the node.
        if self.folder.has(DAMAGED_FILE)? {
            self.folder.touch(DAMAGED_FILE)?;
        }
        Ok(())
    }

    fn abandon_rewrite(&mut self) -> Result<(), Error> {
        self.rewritten = None;
        if self.folder.has(REWRITTEN_FILE)? {
            self.folder.remove(REWRITTEN_FILE)?;
        }
        Ok(())
    }

    /// The open database; `None` without a file. A damaged file is set aside.
    fn take(&mut self) -> Result<Option<redb::Database>, Error> {
        if self.open.is_some() {
            return Ok(self.open.take());
        }

        self.rewritten = None;
        let folder = &*self.folder;
        if folder.has(FILE)? {
            match folder.open(FILE, &builder()) {
                Err(error) if is_damage(&error) => {
                    folder.rename(FILE, DAMAGED_FILE)?;
                    report_loss(folder, &error.to_string());
                }
                opened => return opened.map(Some),
            }
        }

        if folder.has(MARKER_FILE)? {
            if folder.has(DAMAGED_FILE)? {
                folder.remove(MARKER_FILE)?;
            } else {
                folder.rename(MARKER_FILE, DAMAGED_FILE)?;
                report_loss(folder, "its file is missing");
            }
        }

        Ok(None)
    }

    fn create(&self) -> Result<redb::Database, Error> {
        let database = self.folder.create(NEW_FILE, &builder())?;
        self.folder.rename(NEW_FILE, FILE)?;
        self.folder.touch(MARKER_FILE)?;
        Ok(database)
    }
}

fn interrupted() -> Error {
    io::Error::other("a failure of the disk has interrupted the rewrite").into()
}

fn report_loss(folder: &dyn Directory, error: &str) {
    metrics::counter!("starling_storage_failures_total", "operation" => "read").increment(1);
    tracing::error!(
        ?folder,
        file = DAMAGED_FILE,
        error,
        "the database is damaged. Other nodes or the bucket restore its tables. Without them, delete this file and \
         run `starling restore`"
    );
}

fn builder() -> Builder {
    let mut builder = Builder::new();
    builder.set_cache_size(CACHE_BYTES).set_check_integrity_on_open(true);
    builder
}

fn is_damage(error: &Error) -> bool {
    match error {
        Error::Io(error) => matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof),
        other => matches!(other, Error::Corrupted(_) | Error::UpgradeRequired(_)),
    }
}

fn copy_in_memory(bytes: &[u8]) -> Result<redb::Database, Error> {
    let memory = InMemoryBackend::new();
    if bytes.is_empty() {
        return Err(Error::Corrupted("the file is empty".into()));
    }
    memory.set_len(bytes.len() as u64).and_then(|()| memory.write(0, bytes)).map_err(io::Error::other)?;
    Ok(builder().create_with_backend(memory)?)
}

fn definition(table: &str) -> TableDefinition<'_, &'static str, &'static [u8]> {
    TableDefinition::new(table)
}

fn values(database: &redb::Database, table: &str) -> Result<Vec<Vec<u8>>, Error> {
    match database.begin_read()?.open_table(definition(table)) {
        Err(TableError::TableDoesNotExist(_)) => Ok(Vec::new()),
        opened => opened?.iter()?.map(|row| Ok(row?.1.value().to_vec())).collect(),
    }
}

fn commit(database: &redb::Database, table: &str, rows: &[RowChange]) -> Result<(), Error> {
    let mut transaction = database.begin_write()?;
    // With one phase, damage to the last commit would pass for an unfinished one, and be rolled back without a word.
    transaction.set_two_phase_commit(true);
    let mut table = transaction.open_table(definition(table))?;
    for (key, value) in rows {
        match value {
            Some(value) => table.insert(key.as_str(), value.as_slice())?,
            None => table.remove(key.as_str())?,
        };
    }

    drop(table);
    Ok(transaction.commit()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[tokio::test]
    async fn a_rewrite_drops_deleted_bytes_and_keeps_writes_made_meanwhile() {
        let folder = std::env::temp_dir().join(format!("starling-rewrite-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let has_secret = || fs::read(folder.join(FILE)).unwrap().windows(6).any(|bytes| bytes == b"secret");
        let row = |key: u8, byte: u8| (key.to_string(), Some(vec![byte; COPIED_BYTES_MAX / 2]));
        let database = Database::new(&folder);
        database.write("rows", (0..5).map(|key| row(key, 1)).collect()).await.unwrap();
        database.write("names", vec![("a".into(), Some(b"secret".repeat(9_000)))]).await.unwrap();
        database.write("names", vec![("a".into(), None)]).await.unwrap();
        assert!(has_secret());

        // The copy that a crash has left.
        fs::write(folder.join(REWRITTEN_FILE), "secret").unwrap();

        let writes = async {
            for key in 0..5 {
                database.write("rows", vec![row(key, 2)]).await.unwrap();
            }
        };
        tokio::join!(database.rewrite(), writes).0.unwrap();

        database.write("rows", vec![row(5, 2)]).await.unwrap();
        drop(database);

        assert!(!has_secret() && !folder.join(REWRITTEN_FILE).exists());
        assert!(Database::new(&folder).read("rows").await.unwrap() == vec![vec![2; COPIED_BYTES_MAX / 2]; 6]);
        fs::remove_dir_all(folder).unwrap();
    }

    #[tokio::test]
    async fn a_crash_at_each_step_of_a_rewrite_keeps_all_rows() {
        let folder = std::env::temp_dir().join(format!("starling-rewrite-crash-{}", std::process::id()));
        let crashed = folder.join("crashed");
        fs::create_dir_all(&folder).unwrap();
        let rows = [1, 2, 3].map(|byte| vec![byte; COPIED_BYTES_MAX]);
        let database = Database::new(&folder);
        database.write("rows", rows.iter().map(|row| (row[0].to_string(), Some(row.clone()))).collect()).await.unwrap();

        // The files of an open database are those that a killed process leaves.
        let check_crash = async || {
            fs::create_dir(&crashed).unwrap();
            for name in [FILE, REWRITTEN_FILE].into_iter().filter(|name| folder.join(name).exists()) {
                fs::copy(folder.join(name), crashed.join(name)).unwrap();
            }
            let restarted = Database::new(&crashed);
            assert!(restarted.read("rows").await.unwrap() == rows);
            restarted.rewrite().await.unwrap();
            assert!(restarted.read("rows").await.unwrap() == rows && !crashed.join(REWRITTEN_FILE).exists());
            drop(restarted);
            fs::remove_dir_all(&crashed).unwrap();
        };

        database.file.lock().begin_rewrite().unwrap();
        let mut next = Some(String::new());
        while let Some(from) = next {
            check_crash().await;
            next = database.file.lock().copy_rows("rows", &from).unwrap();
        }
        check_crash().await;
        database.file.lock().finish_rewrite().unwrap();
        check_crash().await;
        fs::remove_dir_all(folder).unwrap();
    }

    #[tokio::test]
    async fn a_damaged_file_gives_all_rows_or_reports_their_loss() {
        let folder = std::env::temp_dir().join(format!("starling-database-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let database = Database::new(&folder);
        let rows = [1, 2, 3].map(|byte| vec![byte; 3_000]);
        for row in &rows {
            database.write("rows", vec![(row[0].to_string(), Some(row.clone()))]).await.unwrap();
        }

        // The file as a power loss leaves it.
        let whole = fs::read(folder.join(FILE)).unwrap();
        drop(database);
        let used = (0..whole.len()).step_by(4_096).filter(|page| whole[*page] != 0);
        let places = used.flat_map(|page| [page, page + 100]);
        let flipped = places.map(|at| [&whole[..at], &[!whole[at]], &whole[at + 1..]].concat());
        let cut = [0, 100, 4_096, whole.len() / 2, whole.len()].map(|length| whole[..length].to_vec());

        let mut losses = 0;
        for bytes in flipped.chain(cut) {
            let _ = fs::remove_file(folder.join(DAMAGED_FILE));
            fs::write(folder.join(FILE), &bytes).unwrap();
            let read = Database::new(&folder).read("rows").await.unwrap();
            let restarted = Database::new(&folder);
            assert_eq!(restarted.has_lost("rows").await.unwrap(), read != rows);
            assert!(read == rows || read.is_empty() && bytes != whole);
            losses += usize::from(read.is_empty());
            restarted.set_restored("rows").await.unwrap();
            assert!(!restarted.has_lost("rows").await.unwrap());
        }

        assert!(losses >= 6, "{losses}");
        fs::remove_dir_all(folder).unwrap();
    }
}
