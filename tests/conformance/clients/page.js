// Participant of livekit-client, which passes its events and its view of the room to `window.emit`.
(() => {
  const { Participant, Track, TrackPublication } = window.LivekitClient;
  const EVENTS = `participantConnected participantActive participantDisconnected localTrackPublished localTrackUnpublished localTrackSubscribed
    trackPublished trackUnpublished trackSubscribed trackUnsubscribed trackSubscriptionFailed trackMuted trackUnmuted roomMetadataChanged
    participantMetadataChanged participantNameChanged participantAttributesChanged participantPermissionsChanged dataReceived disconnected
    signalReconnecting reconnecting reconnected moved trackSubscriptionPermissionChanged recordingStatusChanged`.split(/\s+/);
  const VIEW_MS = 100;
  let room;
  let me;
  const microphone = () => me.getTrackPublication(Track.Source.Microphone);

  function describe(value) {
    if (value instanceof Participant) return value.identity;
    if (value instanceof TrackPublication) return value.trackSid;
    if (value instanceof Track) return value.sid;
    return value instanceof Uint8Array ? new TextDecoder().decode(value) : JSON.parse(JSON.stringify(value ?? null));
  }

  function view() {
    if (room.state === 'disconnected') return {};
    const track = each => ({ sid: each.trackSid, name: each.trackName, muted: each.isMuted, source: each.source, subscribed: each.isSubscribed });
    const of = who => {
      const { sid, identity, name, metadata, attributes, kind, permissions } = who;
      return [sid, { sid, identity, name, metadata, attributes, kind, permissions, tracks: who.getTrackPublications().map(track) }];
    };
    const everybody = Object.fromEntries([me, ...room.remoteParticipants.values()].map(of));
    return { room: { name: room.name, metadata: room.metadata, recording: room.isRecording }, ...everybody };
  }

  window.participant = {
    async join({ url, token }) {
      room = await window.client.join({ url, token }, joining => {
        for (const event of EVENTS) joining.on(event, (...values) => window.emit({ event, values: values.map(describe) }));
        joining.registerRpcMethod('shout', async call => call.payload.toUpperCase());
      });
      me = room.localParticipant;
      let printed;
      setInterval(() => {
        const current = JSON.stringify(view());
        if (current !== printed) window.emit({ view: JSON.parse(current) });
        printed = current;
      }, VIEW_MS);
    },
    async publish() {
      // setMicrophoneEnabled announces a muted placeholder first, whose unmuting races with the negotiation.
      const [track] = await me.createTracks({ audio: true });
      await me.publishTrack(track, { name: `${me.identity}/microphone` });
    },
    async unpublish() {
      await me.unpublishTrack(microphone().track);
    },
    async mute({ muted = true }) {
      await (muted ? microphone().mute() : microphone().unmute());
    },
    update: ({ metadata }) => me.setMetadata(metadata),
    send: ({ text }) => me.publishData(new TextEncoder().encode(text), { reliable: true, topic: 'chat' }),
    resume: () => room.simulateScenario('signal-reconnect'),
    leave: () => room.disconnect(),
  };
})();
