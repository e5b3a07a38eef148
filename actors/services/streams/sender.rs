//! Sends a stream to one destination, by an ffmpeg that only copies.

use crate::attempts::Attempts;
use crate::relay::Relay;
use crate::stream::Tags;
use crate::wire::OutputStatus;
use starling_live::flv::{FlvWriter, Tag};
use starling_recording::ffmpeg;
use starling_runtime::address::{AddressRefused, AllowedAddresses};
use starling_runtime::clock;
use starling_runtime::stream_url::{StreamUrl, Target};
use std::net::SocketAddr;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{ChildStdin, Command};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;
use tokio::time::timeout;

/// Longest time for a name, a connection, or a part of the stream.
const TIMEOUT: Duration = Duration::from_secs(10);
const COPY: &str = "-v error -nostats -progress pipe:1 -stats_period 0.2 -analyzeduration 100000 -fpsprobesize 0 \
                    -f flv -i pipe:0 -c copy -flush_packets 1";

/// The allowed addresses of a destination; none if its name is not known.
///
/// # Errors
/// [`AddressRefused`] if it has only others.
pub async fn resolve(url: &StreamUrl, allowed: &AllowedAddresses) -> Result<Vec<SocketAddr>, AddressRefused> {
    let found = timeout(TIMEOUT, tokio::net::lookup_host((url.host.as_str(), url.port))).await;
    let mut found: Vec<SocketAddr> = found.ok().and_then(Result::ok).into_iter().flatten().collect();
    let refused = found.iter().find_map(|address| allowed.check(address.ip()).err());
    found.retain(|address| allowed.check(address.ip()).is_ok());

    // SRT tries only the first, and every machine has IPv4.
    found.sort_by_key(SocketAddr::is_ipv6);
    match refused {
        Some(refused) if found.is_empty() => Err(refused),
        _ => Ok(found),
    }
}

pub(crate) struct Sender {
    /// Id of the egress.
    pub(crate) id: String,
    pub(crate) url: StreamUrl,
    pub(crate) allowed: AllowedAddresses,
    pub(crate) tags: Tags,
    pub(crate) attempts: Attempts,
    /// The destination is removed by dropping the receiver.
    pub(crate) status: watch::Sender<OutputStatus>,
}

impl Sender {
    /// Sends until the stream ends, or the destination is removed or given up.
    pub(crate) async fn run(mut self) {
        while let Some(tags) = self.tags.subscribe()
            && !self.status.is_closed()
        {
            let Err(error) = self.connect_and_send(tags).await else { return };
            tracing::warn!(egress = self.id, url = ?self.url, %error, "stream not delivered");
            metrics::counter!("starling_stream_output_failures_total").increment(1);
            let pause = self.attempts.failed(error, clock::now());
            self.status.send_replace(self.attempts.status.clone());
            let Some(pause) = pause else { return };
            tokio::time::sleep(pause).await;
        }
    }

    async fn connect_and_send(&mut self, tags: (FlvWriter, Receiver<Tag>)) -> Result<(), String> {
        let addresses = resolve(&self.url, &self.allowed).await.map_err(|error| error.to_string())?;
        let first = addresses.first().ok_or_else(|| format!("the name {} is not known", self.url.host))?;
        let command = ffmpeg::command_with_secrets(&secret_options(&self.url.target));
        let mut command = Command::from(command.map_err(|error| ffmpeg::start_error(&error))?);
        command.args(COPY.split_whitespace()).args(ffmpeg::SECRET_OPTIONS);

        match &self.url.target {
            Target::Srt(_) => {
                command.args(["-pkt_size", "1316", "-f", "mpegts", &format!("srt://{first}")]);
                self.send(command, tags).await
            }
            Target::Rtmp { has_tls, .. } => {
                let relay = timeout(TIMEOUT, Relay::connect(&addresses, has_tls.then_some(&self.url.host))).await;
                let relay = relay.map_err(|_| "the server does not answer")?.map_err(|error| error.to_string())?;
                let local = relay.address().map_err(|error| error.to_string())?;
                command.args(["-flvflags", "no_duration_filesize", "-f", "flv", &format!("rtmp://{local}")]);

                let relay = tokio::spawn(relay.run());
                let result = self.send(command, tags).await;
                if result.is_ok() {
                    // The relay may still have the end of the stream.
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }

                relay.abort();
                result
            }
        }
    }

    async fn send(&mut self, mut command: Command, tags: (FlvWriter, Receiver<Tag>)) -> Result<(), String> {
        command.stderr(Stdio::piped()).kill_on_drop(true);
        let mut child = command.spawn().map_err(|error| ffmpeg::start_error(&error))?;
        let (Some(pipe), Some(progress), Some(log)) = (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err("ffmpeg has no pipes".to_owned());
        };

        let mut progress = BufReader::new(progress).lines();
        let mut log = BufReader::new(log).lines();
        let status = self.status.clone();

        let mut writing = std::pin::pin!(write_tags(pipe, tags, &status));
        let mut first_message = None;
        let mut is_written = false;
        loop {
            tokio::select! {
                result = &mut writing, if !is_written => match result? {
                    Written::Whole => return timeout(TIMEOUT, child.wait()).await.map(drop).or(Ok(())),
                    Written::UntilExit => is_written = true,
                },
                Ok(Some(line)) = progress.next_line() => if line == "progress=continue" {
                    self.attempts.connected(clock::now());
                    status.send_replace(self.attempts.status.clone());
                },
                line = log.next_line() => match line {
                    Ok(Some(line)) => _ = first_message.get_or_insert(line),
                    _ => return Err(explain(&first_message.unwrap_or_default(), &self.url.target)),
                },
            }
        }
    }
}

/// The options of ffmpeg that hold a part of the URL. Any of them may be a credential.
fn secret_options(target: &Target) -> Vec<(&str, &str)> {
    match target {
        Target::Srt(options) => options.iter().map(|(name, value)| (name.trim_start_matches('-'), &**value)).collect(),
        Target::Rtmp { server_url, application, key, .. } => {
            vec![("rtmp_tcurl", server_url), ("rtmp_app", application), ("rtmp_playpath", key)]
        }
    }
}

enum Written {
    /// The stream has ended, or the destination was removed.
    Whole,
    UntilExit,
}

async fn write_tags(
    mut pipe: ChildStdin,
    (mut writer, mut tags): (FlvWriter, Receiver<Tag>),
    status: &watch::Sender<OutputStatus>,
) -> Result<Written, String> {
    while !status.is_closed() {
        let bytes = match tags.recv().await {
            Ok(tag) => writer.write(&tag),
            Err(RecvError::Closed) => break,
            Err(RecvError::Lagged(_)) => return Err("the server is too slow for the stream".to_owned()),
        };
        let written = timeout(TIMEOUT, pipe.write_all(&bytes)).await;
        if written.map_err(|_| "the server has taken nothing for 10 s")?.is_err() {
            return Ok(Written::UntilExit);
        }
    }

    Ok(Written::Whole)
}

/// The cause in ffmpeg's first message. Only a server's own words are passed on, without the key.
fn explain(message: &str, target: &Target) -> String {
    match (target, message.split_once("Server error: ")) {
        (Target::Rtmp { key, .. }, Some((_, words))) => {
            let parts = key.split(['?', '&', '=']).filter(|part| part.len() > 3);
            let words = parts.fold(words.replace(key, "{...}"), |words, part| words.replace(part, "{...}"));
            format!("the server refuses the stream: {}", words.chars().take(200).collect::<String>())
        }
        (Target::Rtmp { .. }, None) => "the server has closed the connection; check the URL and the key".to_owned(),
        _ if message.contains("not found") || message.contains("Unrecognized") => "this ffmpeg has no SRT".to_owned(),
        _ => "the server does not answer, or refuses the stream id or the passphrase".to_owned(),
    }
}
