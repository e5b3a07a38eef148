// The viewer of `make quality`: an unmodified livekit-client that subscribes to everything and shows each video in a
// tile of the size that applications use. Counters grow from the join on; tests/quality/figures.py calculates differences.
(() => {
  const L = window.LivekitClient;
  L.setLogLevel('warn');
  const GAPS = 30; // frames whose average gap defines a freeze, and the tolerance in milliseconds: W3C's definition of `freezeCount`
  const FREEZE_MS = 150;
  const TIMER_MS = 50; // a late timer shows that the browser gets too little CPU time

  const tiles = new Map(); // by id of the received media track
  let late = [];
  let room;

  /** Counts the presented frames of a video element, and the freezes between them. */
  function watch(tile) {
    const gaps = [];
    window.client.onEachFrame(tile.element, now => {
      if (tile.last) {
        const gap = now - tile.last;
        const usual = gaps.reduce((sum, each) => sum + each, 0) / Math.max(1, gaps.length);
        if (gaps.length === GAPS && gap > Math.max(3 * usual, usual + FREEZE_MS)) {
          tile.freezes += 1;
          tile.longest = Math.max(tile.longest ?? 0, gap);
          tile.frozen += gap - usual;
        }
        gaps.push(gap);
        gaps.splice(0, gaps.length - GAPS);
      }
      tile.last = now;
      tile.presented += 1;
    });
  }

  function show(track, publication, participant, [width, height]) {
    const element = track.attach();
    element.muted = track.kind === 'video';
    const tile = { identity: participant.identity, source: publication.source, element, publication, presented: 0, freezes: 0, frozen: 0, last: 0 };
    if (track.kind === 'video') {
      // A shared screen has the size of four cameras.
      const scale = publication.source === L.Track.Source.ScreenShare ? 2 : 1;
      element.style.cssText = `float:left;width:${width * scale}px;height:${height * scale}px`;
      watch(tile);
    }
    document.body.append(element);
    tiles.set(track.mediaStreamTrack.id, tile);
  }

  function observe(room, size) {
    room.on(L.RoomEvent.TrackSubscribed, (track, publication, participant) => show(track, publication, participant, size));
    room.on(L.RoomEvent.TrackUnsubscribed, track => {
      for (const element of track.detach()) element.remove();
      tiles.delete(track.mediaStreamTrack.id);
    });
    let due = performance.now() + TIMER_MS;
    setInterval(() => {
      const now = performance.now();
      late.push(Math.max(0, now - due));
      due = now + TIMER_MS;
    }, TIMER_MS);
  }

  async function join(url, token, size) {
    const connect = { peerConnectionTimeout: 30_000, websocketTimeout: 20_000 };
    room = await window.client.join({ url, token, options: { adaptiveStream: true }, connect }, joining => observe(joining, size));
  }

  /** Counters of all tracks, and what the last second was like. */
  async function sample() {
    const streams = [];
    for (const connection of window.peerConnections) {
      if (connection.connectionState === 'closed') continue;
      for (const stat of (await connection.getStats()).values()) {
        const tile = stat.type === 'inbound-rtp' && tiles.get(stat.trackIdentifier);
        if (!tile) continue;
        const { element, publication, last, ...counted } = tile;
        tile.longest = 0; // longest freeze between two samples, milliseconds
        streams.push({
          ...counted,
          kind: stat.kind,
          still: last ? performance.now() - last : null, // milliseconds since the last frame
          paused: publication.track?.streamState === L.Track.StreamState.Paused,
          width: element.videoWidth,
          height: element.videoHeight,
          bytes: stat.bytesReceived + (stat.headerBytesReceived ?? 0),
          packets: stat.packetsReceived,
          lost: stat.packetsLost,
          decoded: stat.framesDecoded,
          dropped: stat.framesDropped,
          keyFrames: stat.keyFramesDecoded,
          nacks: stat.nackCount,
          plis: stat.pliCount,
          samples: stat.totalSamplesReceived,
          concealed: (stat.concealedSamples ?? 0) - (stat.silentConcealedSamples ?? 0),
          jitterBuffer: stat.jitterBufferDelay,
          emitted: stat.jitterBufferEmittedCount,
        });
      }
    }
    const result = { at: Date.now(), state: room.state, late: Math.round(late.sort((a, b) => a - b)[Math.floor(late.length * 0.95)] ?? 0), streams };
    late = [];
    return result;
  }

  window.viewer = { join, sample };
})();
