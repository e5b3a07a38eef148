//! Version 2 of the link protocol: each envelope follows its length, four bytes big-endian. An idle connection has no
//! timer and no traffic but TCP's keepalive probes.

use crate::limits::{FRAME_BYTES_MAX, PART_BYTES, TCP_IDLE_AFTER};
use bytes::{Buf as _, Bytes, BytesMut};
use std::convert::Infallible;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::mpsc::UnboundedReceiver;

const LENGTH_BYTES: usize = 4;
/// Smallest free space in the buffer for a read, bytes.
const READ_BYTES: usize = 2_048;

/// The connection of a link.
pub(crate) trait LinkStream: AsyncRead + AsyncWrite + Unpin + Send {
    /// Sets the timeouts for a connection without traffic, or for one with traffic.
    fn set_idle(&self, is_idle: bool) -> io::Result<()>;
}

/// Sends the queued envelopes and delivers the received ones, until the queue is closed or the connection ends.
pub(super) async fn exchange(
    mut stream: impl LinkStream,
    mut queue: UnboundedReceiver<Bytes>,
    deliver: impl Fn(Vec<u8>),
) -> io::Result<()> {
    let mut received = BytesMut::new();
    loop {
        stream.set_idle(true)?;
        let first = tokio::select! {
            biased;
            first = queue.recv() => first,
            Err(error) = read(&mut stream, &mut received, &deliver) => return Err(error),
        };
        let Some(first) = first else { return Ok(()) };

        stream.set_idle(false)?;
        let (mut reader, mut writer) = tokio::io::split(&mut stream);

        // Not biased, so that a flood in one direction cannot use up the task's budget and starve the other.
        tokio::select! {
            written = write_until_idle(&mut writer, first, &mut queue) => written?,
            Err(error) = read(&mut reader, &mut received, &deliver) => return Err(error),
        }
    }
}

/// Delivers envelopes until the connection ends. Cancel safe.
async fn read(
    stream: &mut (impl AsyncRead + Unpin),
    received: &mut BytesMut,
    deliver: &impl Fn(Vec<u8>),
) -> io::Result<Infallible> {
    loop {
        while let Some(prefix) = received.first_chunk::<LENGTH_BYTES>() {
            let length = u32::from_be_bytes(*prefix) as usize;
            if length > FRAME_BYTES_MAX {
                let why = format!("frame of {length} bytes exceeds the limit of {FRAME_BYTES_MAX}");
                return Err(io::Error::new(io::ErrorKind::InvalidData, why));
            }
            let Some(envelope) = received.get(LENGTH_BYTES..LENGTH_BYTES + length) else { break };

            deliver(envelope.to_vec());
            received.advance(LENGTH_BYTES + length);
            if length > READ_BYTES && received.is_empty() {
                // Otherwise each of hundreds of links would keep the memory of its largest frame.
                *received = BytesMut::new();
            }
        }

        received.reserve(READ_BYTES);
        if stream.read_buf(received).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}

/// Sends envelopes, those that wait together in one write, until none was queued for [`TCP_IDLE_AFTER`].
async fn write_until_idle(
    stream: &mut (impl AsyncWrite + Unpin),
    first: Bytes,
    queue: &mut UnboundedReceiver<Bytes>,
) -> io::Result<()> {
    let mut next = Some(first);
    while next.is_some() {
        let mut frames = Vec::new();
        while let Some(envelope) = next {
            frames.extend(u32::try_from(envelope.len()).unwrap_or(u32::MAX).to_be_bytes());
            frames.extend_from_slice(&envelope);
            next = if frames.len() < PART_BYTES { queue.try_recv().ok() } else { None };
        }

        stream.write_all(&frames).await?;
        stream.flush().await?;
        drop(frames);
        next = tokio::time::timeout(TCP_IDLE_AFTER, queue.recv()).await.ok().flatten();
    }

    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::DuplexStream;
    use tokio::sync::mpsc::unbounded_channel;

    impl LinkStream for DuplexStream {
        fn set_idle(&self, _: bool) -> io::Result<()> {
            Ok(())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn envelopes_arrive_whole_and_in_order_over_idle_times() {
        let (near, far) = tokio::io::duplex(7);
        let (send, queue) = unbounded_channel();
        let (_open, far_queue) = unbounded_channel();
        let (deliver, mut arrived) = unbounded_channel();
        tokio::spawn(exchange(near, queue, drop));

        let far = tokio::spawn(exchange(far, far_queue, move |envelope| deliver.send(envelope).unwrap()));
        for _ in 0..2 {
            let envelopes = [vec![1; 3], Vec::new(), vec![2; 3 * READ_BYTES], vec![3]];
            envelopes.iter().for_each(|envelope| send.send(Bytes::from(envelope.clone())).unwrap());
            for envelope in envelopes {
                assert_eq!(arrived.recv().await, Some(envelope));
            }
            tokio::time::sleep(2 * TCP_IDLE_AFTER).await;
        }

        drop(send);
        assert_eq!(far.await.unwrap().unwrap_err().kind(), io::ErrorKind::UnexpectedEof);
    }

    #[tokio::test]
    async fn a_frame_above_the_limit_ends_the_link() {
        let (near, mut far) = tokio::io::duplex(64);
        let (_open, queue) = unbounded_channel();
        far.write_u32(FRAME_BYTES_MAX as u32 + 1).await.unwrap();
        assert_eq!(exchange(near, queue, drop).await.unwrap_err().kind(), io::ErrorKind::InvalidData);
    }
}
