// One measured client in a browser: an unmodified livekit-client room that publishes, chats with numbered messages and
// records events. RTP times come from the packet capture; the page only reports which streams belong to which client,
// and when media were played.
(() => {
  const L = window.LivekitClient;
  const { tone } = window.participant;
  const CHAT_MS = 200;
  const FRAME_MS = 66;
  const POLL_MS = 20;
  const POLLS_PER_PICTURE = 10; // each poll is a call to another thread, and video frames report their times by themselves
  const BLIND_MS = 40;
  const HEARD_MS = 80;
  const PACKET_MS = 20;
  const SWITCH_MS = 150;
  const now = () => performance.timeOrigin + performance.now();

  // State of each receiver. `played` has the times at which received packets were played, as far as polls noticed
  // them. After a late poll, a stream with packets on both sides of the pause counts as played throughout.
  const streams = new Map();
  const past = [];
  let polled = now();
  let longestBlind = 0;
  let polls = 0;

  function pollPlayed() {
    const at = now();
    const late = at - polled > BLIND_MS ? at - polled : 0;
    longestBlind = Math.max(longestBlind, late);
    polls += 1;
    for (const [receiver, stream] of streams) {
      if (stream.kind === 'video' && polls % POLLS_PER_PICTURE) continue;
      const last = receiver.getSynchronizationSources().reduce((latest, source) => Math.max(latest, source.timestamp), 0);
      if (last <= stream.last) continue;
      const wasHeard = polled - stream.last < HEARD_MS;
      if (late && wasHeard) for (let time = stream.last + PACKET_MS; time < last; time += PACKET_MS) stream.played.push(time);
      stream.played.push(last);
      stream.last = last;
    }
    polled = at;
  }
  setInterval(pollPlayed, POLL_MS);

  const identityOf = args => args.find(each => each instanceof L.Participant)?.identity ?? null;
  const kinds = { microphone: 'audio', camera: 'video' };
  const sids = who => Object.fromEntries([...who.trackPublications.values()].map(each => [kinds[each.source] ?? each.source, each.trackSid]));
  const decoded = {};

  /** Times at which audio of each sender was played. */
  const playedSince = since => {
    const result = {};
    for (const { kind, identity, played } of [...past, ...streams.values()])
      if (kind === 'audio') (result[identity] ??= []).push(...rounded(played, since));
    return result;
  };
  const rounded = (list, since) => list.filter(at => at >= since).map(at => Math.round(at * 10) / 10);

  /** Runs in a worker: a black box that moves over a changing grey. */
  function film() {
    onmessage = ({ data: { pictures, width, height, every, grain } }) => {
      const writer = pictures.getWriter();
      const picture = new Uint8Array((width * height * 3) / 2).fill(128);
      let taken = 0;
      setInterval(() => {
        taken += 1;
        picture.fill(64 + (taken % 128), 0, width * height);
        for (let at = taken % 3; grain && at < width * height; at += 3) picture[at] += Math.random() * grain;
        const left = (taken * 7) % (width - 40);
        for (let row = height / 3; row < (height * 2) / 3; row += 1)
          picture.fill(16, Math.floor(row) * width + left, Math.floor(row) * width + left + 40);
        const frame = new VideoFrame(picture, { format: 'I420', codedWidth: width, codedHeight: height, timestamp: performance.now() * 1000 });
        writer.write(frame).catch(() => close());
      }, every);
    };
  }

  const participant = {
    room: null,
    events: [],
    sent: [],
    received: [],
    ssrcs: new Set(),
    cameras: new Set(),
    heard: {},
    seen: {},

    async join({ url, token, single }) {
      await window.client.join({ url, token, options: { singlePeerConnection: single } }, participant.observe);
    },

    observe(room) {
      participant.room = room;
      for (const name of Object.values(L.RoomEvent)) {
        if (name === L.RoomEvent.DataReceived || name === L.RoomEvent.ActiveSpeakersChanged || name === L.RoomEvent.ConnectionQualityChanged)
          continue;
        room.on(name, (...args) =>
          participant.events.push({ name: name.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`), at: now(), who: identityOf(args) }),
        );
      }
      room.on(L.RoomEvent.Reconnected, () => participant.noteSsrcs());
      room.on(L.RoomEvent.TrackSubscribed, (track, _publication, who) => participant.watch(track, who.identity));
      room.on(L.RoomEvent.TrackUnsubscribed, track => track.detach().forEach(element => element.remove()));
      room.on(L.RoomEvent.DataReceived, (payload, from, _kind, topic) => {
        if (topic !== 'chat') return;
        const [sender, number] = new TextDecoder().decode(payload).split(' ');
        participant.received.push({ from: sender, n: Number(number), at: now(), known: from?.identity === sender });
      });
    },

    watch(track, identity) {
      const kind = track.kind;
      const before = streams.get(track.receiver); // a reused transceiver
      if (before) past.push(before);
      streams.set(track.receiver, { identity, kind, played: [], last: before?.last ?? 0 });
      const element = track.attach();
      element.muted = kind === 'video';
      if (kind !== 'video') return;
      const list = (decoded[identity] ??= []);
      window.client.onEachFrame(element, () => list.push(now()));
    },

    async publish({ video, layers, lively }) {
      // Without a sound card, Firefox runs no AudioContext.
      const sound = L.getBrowser().name === 'Firefox' ? await L.createLocalAudioTrack({ echoCancellation: false, noiseSuppression: false }) : tone();
      await participant.room.localParticipant.publishTrack(sound, { source: L.Track.Source.Microphone, dtx: false });
      if (video) {
        await participant.room.localParticipant.publishTrack(participant.picture(layers || lively ? 2 : 1, lively), {
          source: L.Track.Source.Camera,
          backupCodec: false,
          simulcast: layers,
          videoEncoding: lively ? { maxBitrate: 1_500_000, maxFramerate: 30 } : undefined,
        });
      }
    },

    /** Requests another simulcast layer of every camera, again and again. */
    switchLayers({ on }) {
      clearInterval(participant.switching);
      if (!on) return;
      let high = false;
      participant.switching = setInterval(() => {
        high = !high;
        const cameras = [...participant.room.remoteParticipants.values()].map(each => each.getTrackPublication(L.Track.Source.Camera));
        for (const camera of cameras) camera?.setVideoQuality(high ? L.VideoQuality.HIGH : L.VideoQuality.LOW);
      }, SWITCH_MS);
    },

    /**
     * A camera with a rate that does not depend on the page. A full reconnect reopens Chromium's fake device, which
     * then often delivers no frames. Simulcast has two layers from `scale` 2 on.
     */
    picture(scale, lively) {
      const camera = new MediaStreamTrackGenerator({ kind: 'video' });
      const worker = new Worker(URL.createObjectURL(new Blob([`(${film})()`])));
      const [every, grain] = lively ? [FRAME_MS / 2, 40] : [FRAME_MS, 0];
      worker.postMessage({ pictures: camera.writable, width: 320 * scale, height: 180 * scale, every, grain }, [camera.writable]);
      return camera;
    },

    /** Records all SSRCs, which change with a full reconnect; returns the number of lost audio packets of each sender. */
    async noteSsrcs() {
      const lost = {};
      for (const [receiver, { kind, identity }] of streams) {
        for (const stat of (await receiver.getStats()).values()) {
          if (stat.type !== 'inbound-rtp') continue;
          if (kind === 'video') {
            (participant.seen[identity] ??= new Set()).add(stat.ssrc);
            continue;
          }
          (participant.heard[identity] ??= new Set()).add(stat.ssrc);
          lost[identity] = (lost[identity] ?? 0) + stat.packetsLost;
        }
      }
      for (const connection of window.peerConnections) {
        if (connection.connectionState === 'closed') continue;
        for (const stat of (await connection.getStats()).values())
          if (stat.type === 'outbound-rtp') participant[stat.kind === 'audio' ? 'ssrcs' : 'cameras'].add(stat.ssrc);
      }
      return lost;
    },

    /** Sums over everything received until now: lost packets, concealed audio, frozen video. */
    async harm() {
      const found = { lost: 0, concealed_ms: 0, freezes: 0 };
      for (const receiver of streams.keys()) {
        for (const stat of (await receiver.getStats()).values()) {
          if (stat.type !== 'inbound-rtp') continue;
          found.lost += stat.packetsLost ?? 0;
          found.concealed_ms += ((stat.concealedSamples ?? 0) - (stat.silentConcealedSamples ?? 0)) / 48;
          found.freezes += stat.freezeCount ?? 0;
        }
      }
      return found;
    },

    async ids() {
      const { room } = participant;
      const lost = await participant.noteSsrcs();
      const [heard, seen] = [participant.heard, participant.seen].map(from =>
        Object.fromEntries(Object.entries(from).map(([who, ssrcs]) => [who, [...ssrcs]])),
      );
      const others = Object.fromEntries([...room.remoteParticipants.values()].map(each => [each.identity, { sid: each.sid, tracks: sids(each) }]));
      return {
        lost,
        heard,
        seen,
        cameras: [...participant.cameras],
        harm: await participant.harm(),
        room: await room.getSid(),
        self: room.localParticipant.sid,
        own: sids(room.localParticipant),
        others,
        ssrcs: [...participant.ssrcs],
      };
    },

    async status() {
      // Called often, so without the long lists.
      const last = { audio: {}, video: {} };
      for (const { kind, identity, played } of [...past, ...streams.values()])
        last[kind][identity] = Math.max(last[kind][identity] ?? 0, played.at(-1) ?? 0);
      const connected = participant.room.state === L.ConnectionState.Connected;
      return {
        connected,
        others: [...participant.room.remoteParticipants.keys()],
        ...last,
        received: participant.received.length,
        sent: participant.sent.length,
      };
    },

    chat({ on }) {
      clearInterval(participant.timer);
      if (!on) return;
      participant.timer = setInterval(() => {
        const message = { n: participant.sent.length, at: now(), done: null, error: null };
        participant.sent.push(message);
        participant.room.localParticipant
          .publishData(new TextEncoder().encode(`${participant.room.localParticipant.identity} ${message.n}`), { reliable: true, topic: 'chat' })
          .then(
            () => {
              message.done = now();
            },
            error => {
              message.error = `${error.name}: ${error.message}`.slice(0, 200);
            },
          );
      }, CHAT_MS);
    },

    /** Records since a time; `chat` adds all chat messages. */
    async journal({ since, chat }) {
      const frames = Object.fromEntries(Object.entries(decoded).map(([who, list]) => [who, rounded(list, since)]));
      return {
        events: participant.events.filter(each => each.at >= since),
        played: playedSince(since),
        decoded: frames,
        sent: chat ? participant.sent : [],
        received: chat ? participant.received : [],
        blind: longestBlind,
      };
    },
  };
  window.participant = participant;
})();
