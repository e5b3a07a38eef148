//! Makes the backup of a running cluster.

use super::archive::{Ending, Summary, Writer};
use bytes::Bytes;
use futures_util::Stream;
use starling_node::{Rooms, Unavailable};
use starling_objects::{Entry, Kind};
use starling_protocol::livekit::{EgressInfo, EgressStatus};
use starling_runtime::clock;
use starling_tables::ExportedTable;
use std::io;
use std::time::Duration;
use tokio::sync::mpsc;

/// Attempts to read a part of an object that is half written, a second apart. Its node may be restarting.
const ATTEMPTS_MAX: usize = 30;

/// The archive, which ends with an error if an object fails halfway.
pub(crate) async fn export(
    rooms: Rooms,
    tables: &[&dyn ExportedTable],
    keys: Vec<String>,
) -> Result<impl Stream<Item = io::Result<Bytes>> + use<>, Unavailable> {
    rooms.objects().imported().await?;
    let mut pages = Vec::new();
    for table in tables {
        let numbered = table.export().await?.into_iter().enumerate();
        pages.extend(numbered.map(|(number, page)| (format!("tables/{}/{number}.json", table.name()), page)));
    }

    let running = rooms.egress().archive_all().await?;
    let mut objects = rooms.objects().select(|it| Some((it.id.clone(), it.bytes()))).await;
    // A restore skips an old chat file unless it already has the kept chat that refers to it.
    objects.sort_by_key(|(id, _)| Kind::of(id) == Some(Kind::File));
    let summary = Summary {
        created_ms: clock::calendar().unix_ms,
        bytes: objects.iter().map(|it| it.1).sum(),
        keys,
        ..Summary::default()
    };

    let (output, mut archive) = mpsc::channel(4);
    tokio::spawn(async move {
        let written = async {
            let mut writer = Writer::start(output.clone(), summary).await?;
            for (name, page) in pages {
                writer.file(&name, page).await?;
            }

            let unfinished =
                running.into_iter().filter(|it| !it.file_results.is_empty()).map(|it| it.egress_id).collect();
            let mut ending = Ending { unfinished, ..Ending::default() };
            for (id, _) in objects {
                add_object(&mut writer, &rooms, &id, &mut ending).await?;
            }

            writer.finish(ending).await
        };

        if let Err(error) = written.await {
            tracing::warn!(%error, "backup not completed");
            let _ = output.send(Err(error)).await;
        }
    });

    Ok(futures_util::stream::poll_fn(move |context| archive.poll_recv(context)))
}

async fn add_object(writer: &mut Writer, rooms: &Rooms, id: &str, ending: &mut Ending) -> io::Result<()> {
    let objects = rooms.objects();
    let Some(entry) = objects.entry(id) else { return Ok(()) };
    let found = match objects.export(entry).await {
        Ok((entry, None)) if entry.bytes() > 0 => read(rooms, &entry, 0).await.map(|first| (entry, first)),
        other => other.ok().map(|(entry, whole)| (entry, whole.unwrap_or_default())),
    };
    let Some((entry, mut part)) = found else {
        ending.missing.extend((!objects.catalog().is_deleted(id)).then(|| id.to_owned()));
        return Ok(());
    };

    let lacks_file = |info: EgressInfo| info.status() == EgressStatus::EgressFailed && !info.file_results.is_empty();
    ending
        .unfinished
        .extend((entry.content.is_none() && entry.egress().is_some_and(lacks_file)).then(|| id.to_owned()));
    writer.file(&format!("entries/{id}.json"), serde_json::to_vec(&entry.clone().without_copies())?).await?;
    writer.begin(&format!("objects/{id}"), entry.bytes()).await?;

    let mut hasher = crc32fast::Hasher::new();
    let mut written = 0;
    loop {
        hasher.update(&part);
        written += part.len() as u64;
        writer.write(part).await?;
        if written >= entry.bytes() {
            break;
        }
        part = read_patiently(rooms, &entry, written).await?;
    }

    // The archive stays usable: a restore skips an object that does not match its checksum.
    let is_good = entry.content.and_then(|it| it.checksum).is_none_or(|wanted| wanted == hasher.finalize());
    if !is_good {
        ending.missing.push(entry.id);
    } else if !entry.is_deleted() {
        ending.counts.add(entry.kind());
    }

    Ok(())
}

async fn read_patiently(rooms: &Rooms, entry: &Entry, from: u64) -> io::Result<Bytes> {
    for _ in 0..ATTEMPTS_MAX {
        if let Some(part) = read(rooms, entry, from).await {
            return Ok(part);
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    Err(io::Error::other(format!("{} can no longer be read", entry.id)))
}

async fn read(rooms: &Rooms, entry: &Entry, from: u64) -> Option<Bytes> {
    let part = rooms.objects().read(entry, from).await.ok();
    part.filter(|part| part.length == entry.bytes() && !part.bytes.is_empty()).map(|part| part.bytes)
}
