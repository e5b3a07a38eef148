//! `starling backup` and `starling restore`.

use crate::commands::admin_client::{AdminClient, AdminError};
use crate::commands::answer::Answer;
use crate::commands::operate::{print_answer, run};
use crate::commands::operator_cli::ApiFlags;
use crate::commands::output::report;
use crate::commands::table::listed;
use bytes::{Bytes, BytesMut};
use clap::Args;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use serde::Serialize;
use serde_json::{Value, json};
use starling::backup::archive::{Counts, Ending, Item, Reader};
use starling::http::admin_api::Restored;
use starling_runtime::clock;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::io::AsyncReadExt;
use tokio::time::timeout;

/// Time without a byte after which the node counts as lost.
const SILENCE_MAX: Duration = Duration::from_secs(300);

type AnyError = Box<dyn std::error::Error + Send + Sync>;

#[derive(Args)]
pub(crate) struct BackupFile {
    /// The tar archive.
    file: PathBuf,
    #[command(flatten)]
    flags: ApiFlags,
}

/// The file gets its name only once it is whole, so that a failure never replaces an earlier backup.
pub(crate) fn backup(BackupFile { file, flags }: &BackupFile, now_s: fn() -> i64) -> Result<(), AnyError> {
    if file == Path::new("-") || file.exists() && !file.is_file() {
        return Err(format!("{} is not the name of an ordinary file", file.display()).into());
    }

    let partial = file.with_added_extension("partial");
    let output =
        File::options().write(true).create(true).truncate(false).mode(0o600).open(&partial).map_err(at(&partial))?;
    output.try_lock().map_err(|_| format!("another backup is writing {}", partial.display()))?;

    let result = run(flags, now_s, async |client| download(&client, &output, file).await);
    let ending = result.inspect_err(|_| drop(std::fs::remove_file(&partial)))?;
    let file = if ending.missing.is_empty() { file.clone() } else { file.with_added_extension("incomplete") };
    std::fs::rename(&partial, &file).map_err(at(&file))?;
    File::open(std::path::absolute(&file)?.with_file_name("."))?.sync_all()?;

    let answer = json!({ "file": file.to_string_lossy(), "counts": ending.counts, "missing": ending.missing, "unfinished": ending.unfinished });
    let unfinished = note("Recordings that have no file yet are left out", &ending.unfinished);
    print_answer(flags, &answer, &format!("{} has {}.{unfinished}", file.display(), contents(ending.counts)));
    refuse_missing(&ending.missing)
}

/// The whole file is verified first, so that a damaged one changes nothing.
pub(crate) fn restore(BackupFile { file, flags }: &BackupFile, now_s: fn() -> i64) -> Result<(), AnyError> {
    let answer: Answer<Restored> = run(flags, now_s, async |client| {
        client.get::<Value>("/admin/api/v1/storage").await?;
        verify(read(file, "verified")?, |_| ()).await.map_err(at(file))?;
        let archive = reqwest::Body::wrap_stream(read(file, "restored")?);
        let answer = client.open("/admin/api/v1/restore", Some(("application/x-tar", archive))).await;
        client.read_json(answer.inspect_err(|_| report("the restore may be partial, and can be repeated"))?).await
    })?;

    let skipped =
        [(answer.deleted, "they were deleted since"), (answer.expired, "this cluster's retention has passed")];
    let skipped =
        skipped.iter().filter(|(count, _)| *count > 0).map(|(count, why)| format!("\nLeft out because {why}: {count}"));
    let notes = skipped.collect::<String>()
        + &note("Links work again once the nodes have these API keys", &answer.missing_keys);
    print_answer(flags, &answer, &format!("Restored {}.{notes}", contents(answer.counts)));

    refuse_missing(&answer.missing)
}

async fn download(client: &AdminClient, mut output: &File, name: &Path) -> Result<Ending, AdminError> {
    output.set_len(0)?;
    let body = timeout(SILENCE_MAX, client.open("/admin/api/v1/backup", None)).await.map_err(io::Error::from)??;
    let parts = stream::try_unfold(body.into_data_stream(), |mut body| async {
        let broken = || io::Error::other("the node has broken off the backup; its log may have the cause");
        let part = timeout(SILENCE_MAX, body.next()).await.map_err(|_| broken())?.transpose().map_err(|_| broken())?;
        Ok::<_, io::Error>(part.map(|part| (part, body)))
    });

    let total = AtomicU64::new(0);
    let mut progress = Progress::new("written");
    let saved = parts.map(|part| {
        let part = part?;
        output.write_all(&part).map_err(at(name))?;
        progress.add(part.len(), total.load(Ordering::Relaxed));
        Ok(part)
    });

    let ending = verify(saved.boxed(), |bytes| total.store(bytes, Ordering::Relaxed)).await?;
    output.sync_all().map_err(at(name))?;
    Ok(ending)
}

async fn verify(archive: BoxStream<'_, io::Result<Bytes>>, set_total: impl Fn(u64)) -> io::Result<Ending> {
    let (mut reader, summary) = Reader::open(archive).await?;
    set_total(summary.bytes);
    loop {
        if let Item::End(ending) = reader.advance().await? {
            return Ok(ending);
        }
    }
}

fn read(path: &Path, verb: &'static str) -> io::Result<BoxStream<'static, io::Result<Bytes>>> {
    let file = File::open(path).map_err(at(path))?;
    let total = Some(file.metadata()?)
        .filter(|it| it.is_file())
        .ok_or_else(|| at(path)(io::Error::other("not an ordinary file")))?
        .len();

    let parts = stream::try_unfold(
        (tokio::fs::File::from_std(file), Progress::new(verb)),
        move |(mut file, mut progress)| async move {
            let mut part = BytesMut::with_capacity(1 << 20);
            progress.add(file.read_buf(&mut part).await?, total);
            Ok((!part.is_empty()).then(|| (part.freeze(), (file, progress))))
        },
    );
    Ok(parts.boxed())
}

fn contents(counts: Counts) -> String {
    let counted = [(counts.recordings, "recording"), (counts.files, "chat file"), (counts.reports, "report")]
        .map(|(count, noun)| format!("{count} {noun}{}", if count == 1 { "" } else { "s" }));
    let tables = "all stored meetings, withdrawn links, ingresses, SIP trunks and rules, and the audit trail";
    format!("{}, and {tables}", counted.join(", "))
}

fn note(head: &str, items: impl IntoIterator<Item = impl Serialize>) -> String {
    let items = listed(items);
    if items.is_empty() { String::new() } else { format!("\n{head}: {items}") }
}

fn refuse_missing(missing: &[String]) -> Result<(), AnyError> {
    let missing = note("the backup lacks objects of which no good copy was found", missing);
    if missing.is_empty() { Ok(()) } else { Err(missing.trim().into()) }
}

fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::other(format!("{}: {error}", path.display()))
}

/// A line on standard error, which a terminal overwrites.
struct Progress {
    verb: &'static str,
    bytes: u64,
    next: Instant,
    was_shown: bool,
}

impl Progress {
    fn new(verb: &'static str) -> Self {
        Self { verb, bytes: 0, was_shown: false, next: clock::now() + Duration::from_millis(500) }
    }

    fn add(&mut self, bytes: usize, total: u64) {
        self.bytes += bytes as u64;
        if clock::now() >= self.next || self.was_shown && self.bytes >= total {
            self.was_shown = self.bytes < total;
            let (end, pause_ms) = if io::stderr().is_terminal() { ('\r', 200) } else { ('\n', 10_000) };
            let total = total.max(self.bytes).max(1);
            let line = format!(
                "{} of {} MB {} ({} %)",
                self.bytes / 1_000_000,
                total / 1_000_000,
                self.verb,
                self.bytes * 100 / total
            );

            // The backup does not depend on its progress being read.
            let _ = write!(io::stderr(), "{line:40}{end}");
            self.next = clock::now() + Duration::from_millis(pause_ms);
        }
    }
}
