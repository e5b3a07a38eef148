// One participant in Chromium: an unmodified livekit-client room, its events, and the statistics of its media.
(() => {
  const L = window.LivekitClient;
  L.setLogLevel('warn');

  const nameOf = value => {
    if (value === null || typeof value !== 'object') return value;
    if (value instanceof L.Participant) return { identity: value.identity, sid: value.sid };
    if (value instanceof L.TrackPublication) return { sid: value.trackSid, source: value.source };
    if (value instanceof L.Track) return { sid: value.sid, kind: value.kind };
    if (Array.isArray(value)) return value.map(nameOf);
    if (value instanceof Uint8Array) return { bytes: value.byteLength };
    return JSON.parse(JSON.stringify(value, (_, inner) => (typeof inner === 'bigint' ? Number(inner) : inner)));
  };

  const participant = {
    L,
    room: null,
    /** Room events since the join: `{ name, at, args }`, with objects reduced to their names. */
    events: [],
    received: [],
    elements: new Map(),

    async join(url, token, { passphrase, ...options } = {}) {
      const keys = passphrase && new L.ExternalE2EEKeyProvider();
      if (keys) options.encryption = { keyProvider: keys, worker: new Worker('/e2ee.worker.js') };
      const connect = { peerConnectionTimeout: 15_000, websocketTimeout: 8_000, maxRetries: 0 };
      const { localParticipant } = await window.client.join({ url, token, options, connect }, async room => {
        if (keys) {
          await keys.setKey(passphrase);
          await room.setE2EEEnabled(true);
        }
        participant.observe(room);
      });
      return { identity: localParticipant.identity, sid: localParticipant.sid };
    },

    observe(room) {
      participant.room = room;
      participant.events = [];
      for (const name of Object.values(L.RoomEvent)) {
        room.on(name, (...args) => {
          let named = [];
          try {
            named = args.map(nameOf);
          } catch {
            /* an argument that cannot be serialized */
          }
          participant.events.push({ name, at: performance.now(), args: named });
        });
      }
      room.on(L.RoomEvent.TrackSubscribed, track => participant.show(track));
      room.on(L.RoomEvent.TrackUnsubscribed, track => track.detach().forEach(element => element.remove()));
      room.on(L.RoomEvent.DataReceived, (payload, from, kind, topic) => {
        participant.received.push({
          text: payload.length <= 256 ? new TextDecoder().decode(payload) : null,
          bytes: payload.length,
          sum: payload.reduce((sum, byte) => (sum * 31 + byte) >>> 0, 7),
          from: from?.identity,
          kind,
          topic,
        });
      });
    },

    /** Plays a remote track. Video gets an element of its own, whose size a story can change. */
    show(track) {
      const element = track.attach();
      element.style.cssText = 'width:160px;height:90px;display:inline-block';
      element.muted = track.kind === 'video';
      document.body.append(element);
      participant.elements.set(track.sid, element);
    },

    size(sid, width, height) {
      const element = participant.elements.get(sid);
      element.style.width = `${width}px`;
      element.style.height = `${height}px`;
    },

    count: (name, test = () => true) => participant.events.filter(event => event.name === name && test(...event.args)).length,

    /** A steady tone, louder than the beep of the fake microphone. */
    tone(frequency = 440, gain = 0.3) {
      const context = new AudioContext();
      const oscillator = new OscillatorNode(context, { frequency });
      const volume = new GainNode(context, { gain });
      const output = context.createMediaStreamDestination();
      oscillator.connect(volume).connect(output);
      oscillator.start();
      participant.volume = volume;
      return output.stream.getAudioTracks()[0];
    },

    async publishTone(frequency, gain, options = {}) {
      const publication = await participant.room.localParticipant.publishTrack(participant.tone(frequency, gain), {
        source: L.Track.Source.Microphone,
        ...options,
      });
      return publication.trackSid;
    },

    async publishCamera({ width = 640, height = 360, frameRate = 15, ...options } = {}) {
      const publication = await participant.room.localParticipant.setCameraEnabled(
        true,
        { resolution: { width, height, frameRate } },
        { backupCodec: false, ...options },
      );
      return publication.trackSid;
    },

    publications: identity => [
      ...((identity ? participant.room.remoteParticipants.get(identity) : participant.room?.localParticipant)?.trackPublications.values() ?? []),
    ],
    publication: (identity, source) => participant.publications(identity).find(each => each.source === source),

    /** Sender of the track that a receiver plays. */
    owner(trackId) {
      for (const remote of participant.room?.remoteParticipants.values() ?? []) {
        for (const publication of remote.trackPublications.values()) {
          if (publication.track?.mediaStreamTrack.id === trackId)
            return { identity: remote.identity, source: publication.source, sid: publication.trackSid };
        }
      }
      return {};
    },

    async stats() {
      const all = { inbound: [], outbound: [], paths: [] };
      for (const connection of window.peerConnections) {
        if (connection.connectionState === 'closed') continue;
        const report = await connection.getStats();
        for (const stat of report.values()) {
          const codec = report.get(stat.codecId);
          if (stat.type === 'inbound-rtp') all.inbound.push({ ...stat, ...participant.owner(stat.trackIdentifier), codec: codec?.mimeType });
          if (stat.type === 'outbound-rtp') {
            const source = participant
              .publications()
              .find(each => each.track?.mediaStreamTrack.id === report.get(stat.mediaSourceId)?.trackIdentifier)?.source;
            all.outbound.push({ ...stat, source, codec: codec?.mimeType, fmtp: codec?.sdpFmtpLine });
          }
          if (stat.type === 'transport' && stat.selectedCandidatePairId) {
            const pair = report.get(stat.selectedCandidatePairId);
            const local = report.get(pair?.localCandidateId);
            const remote = report.get(pair?.remoteCandidateId);
            all.paths.push({
              state: stat.dtlsState,
              ice: stat.iceState,
              srtp: stat.srtpCipher,
              protocol: remote?.protocol,
              address: remote?.address,
              port: remote?.port,
              local: local?.address,
              localType: local?.candidateType,
              ufrag: remote?.usernameFragment,
              changes: stat.selectedCandidatePairChanges,
            });
          }
        }
      }
      return all;
    },

    /** One line for each candidate pair, for error messages. */
    async pairs() {
      const lines = [];
      for (const connection of window.peerConnections) {
        const report = await connection.getStats();
        const selected = new Set([...report.values()].map(stat => stat.selectedCandidatePairId));
        for (const pair of report.values()) {
          if (pair.type !== 'candidate-pair') continue;
          const [local, remote] = [report.get(pair.localCandidateId), report.get(pair.remoteCandidateId)];
          const ends = `${local?.protocol} ${local?.address}:${local?.port} → ${remote?.candidateType} ${remote?.address}:${remote?.port} priority ${remote?.priority}`;
          lines.push(
            `${selected.has(pair.id) ? 'selected ' : ''}${pair.state} ${ends}, checks ${pair.requestsSent} answered ${pair.responsesReceived}, asked ${pair.requestsReceived}, sent ${pair.bytesSent} received ${pair.bytesReceived}`,
          );
        }
      }
      return lines;
    },

    /** The stream received from a participant's source, if any. */
    async inbound(identity, source) {
      const streams = (await participant.stats()).inbound.filter(each => each.identity === identity && each.source === source);
      return streams.sort((a, b) => (b.packetsReceived ?? 0) - (a.packetsReceived ?? 0))[0];
    },

    async outbound(source) {
      return (await participant.stats()).outbound.filter(each => each.source === source);
    },
  };

  window.participant = participant;
})();
