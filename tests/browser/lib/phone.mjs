// A client that sends the messages of LiveKit's SDK for Swift, Android or Flutter, in their order. Its two peer connections run in Chromium,
// which has the same WebRTC library. With STARLING_E2E_URL, the story `phones` checks the profiles against another server.
import { once } from 'node:events';
import { DataPacket, LeaveRequest_Action, SignalRequest, SignalResponse, SignalTarget, TrackSource, TrackType } from '@livekit/protocol';
import WebSocket from 'ws';
import { sleep, until } from './check.mjs';

export const PROFILES = {
  // Room+Engine.swift: SyncState follows once the subscriber is connected.
  Swift: { sdk: 'swift', os: 'iOS', protocol: 16, syncsWhenConnected: true },
  // RTCEngine.kt: the resume begins when the WebSocket has ended, not with `Leave`.
  Android: { sdk: 'android', os: 'android', protocol: 13, waitsForClose: true },
  // engine.dart, up to 2.12: any `Leave` ends the session.
  Flutter: { sdk: 'flutter', os: 'android', protocol: 16, endsWithLeave: true },
};

/** Runs in the page. Returns the ids of the microphone and the camera. */
async function openConnections(me) {
  me.peers = [new RTCPeerConnection(), new RTCPeerConnection()];
  const [publisher, subscriber] = me.peers;
  me.channels = [publisher.createDataChannel('_reliable'), publisher.createDataChannel('_lossy', { ordered: false, maxRetransmits: 0 })];
  subscriber.ondatachannel = ({ channel }) => channel.addEventListener('message', ({ data }) => window.deliver([...new Uint8Array(data)]));
  subscriber.ontrack = ({ track }) =>
    document.body.append(Object.assign(document.createElement(track.kind), { srcObject: new MediaStream([track]), autoplay: true }));
  const camera = await navigator.mediaDevices.getUserMedia({ video: { width: 160, height: 120, frameRate: 10 } });
  return [me.tone(), ...camera.getTracks()].map(track => publisher.addTransceiver(track, { direction: 'sendonly' }).sender.track.id);
}

export class Phone {
  #profile;
  #url;
  #socket;
  #joined;
  #pinging;
  #published = [];
  #sequence = 0;
  #lastReceived = new Map();
  #handling = Promise.resolve();
  #isClosed = false;
  page;
  texts = [];
  resumes = 0;
  /** Errors, and ends of the session, after which the SDK would join again. */
  failures = [];

  /** Joins and publishes; `page` is a participant that has not joined. */
  static async join(profile, page, url, token) {
    const phone = new Phone();
    const { sdk, os, protocol } = profile;
    [phone.#profile, phone.page] = [profile, page];
    phone.#url = `${url}/rtc?${new URLSearchParams({ sdk, os, protocol, version: '2.11.0', auto_subscribe: 1, access_token: token })}`;
    await page.page.exposeFunction('deliver', bytes => phone.#deliver(DataPacket.fromBinary(Uint8Array.from(bytes))));
    const [microphone, camera] = await page.do(openConnections);
    await phone.#connect('');
    await phone.#subscriberConnected();
    phone.#request('addTrack', { cid: microphone, type: TrackType.AUDIO, source: TrackSource.MICROPHONE });
    phone.#request('addTrack', { cid: camera, type: TrackType.VIDEO, source: TrackSource.CAMERA, width: 160, height: 120 });
    await until('both tracks are accepted', () => phone.#published.length === 2);
    await phone.#offer(false);
    return phone;
  }

  async #connect(query) {
    const socket = new WebSocket(this.#url + query, { handshakeTimeout: 5_000 });
    let heardAt = Date.now();
    this.#socket = socket.on('error', () => {});
    socket.on('message', bytes => {
      heardAt = Date.now();
      const { message } = SignalResponse.fromBinary(bytes);
      this.#handling = this.#handling.then(() => this.#handle(message, socket)).catch(error => this.failures.push(error.message));
    });
    await once(socket, 'message');
    socket.on('close', () => this.#resume().catch(error => this.failures.push(error.message)));
    this.#pinging = setInterval(() => {
      if (Date.now() - heardAt > 1_000 * this.#joined.pingTimeout) socket.terminate();
      else this.#request('pingReq', { timestamp: BigInt(Date.now()) });
    }, 1_000);
  }

  #request(name, value) {
    if (this.#socket.readyState === WebSocket.OPEN) this.#socket.send(new SignalRequest({ message: { case: name, value } }).toBinary());
  }

  async #handle({ case: name, value }, socket) {
    if (name === 'join') this.#joined = value;
    if (name === 'trackPublished') this.#published.push(value);
    if (name === 'answer') await this.page.do((me, sdp) => me.peers[0].setRemoteDescription({ type: 'answer', sdp }), value.sdp);
    if (name === 'trickle') {
      const add = (me, [target, candidate]) => me.peers[target].addIceCandidate(JSON.parse(candidate)).catch(() => {});
      await this.page.do(add, [value.target, value.candidateInit]);
    }
    if (name === 'offer') {
      const sdp = await this.page.do(async ({ peers: [, subscriber] }, sdp) => {
        await subscriber.setRemoteDescription({ type: 'offer', sdp });
        await subscriber.setLocalDescription();
        return subscriber.localDescription.sdp;
      }, value.sdp);
      this.#request('answer', { type: 'answer', sdp, id: value.id });
    }
    if (name === 'leave') {
      if (value.action !== LeaveRequest_Action.RESUME || this.#profile.endsWithLeave) throw new Error(`ended by ${value.toJsonString()}`);
      if (!this.#profile.waitsForClose) socket.terminate();
    }
  }

  async #offer(iceRestart) {
    const sdp = await this.page.do(async ({ peers: [publisher] }, iceRestart) => {
      await publisher.setLocalDescription(await publisher.createOffer({ iceRestart }));
      return publisher.localDescription.sdp;
    }, iceRestart);
    this.#request('offer', { type: 'offer', sdp });
  }

  #subscriberConnected() {
    return this.page.until('the subscriber is connected', me => me.peers[1].connectionState === 'connected');
  }

  async #resume() {
    clearInterval(this.#pinging);
    await sleep(100);
    const query = `&reconnect=1&sid=${this.#joined.participant.sid}`;
    await until('a WebSocket opens', () => this.#isClosed || this.failures.length || this.#connect(query).then(() => true));
    if (this.#isClosed || this.failures.length) return;
    if (this.#profile.syncsWhenConnected) await this.#subscriberConnected();
    const { channels, ...descriptions } = await this.page.do(({ peers: [, subscriber], channels }) => ({
      offer: subscriber.remoteDescription.toJSON(),
      answer: subscriber.localDescription.toJSON(),
      channels: channels.map(({ id, label }) => ({ id, label })),
    }));
    this.#request('syncState', {
      ...descriptions,
      subscription: { subscribe: false },
      publishTracks: this.#published,
      dataChannels: channels.map(channel => ({ ...channel, target: SignalTarget.PUBLISHER })),
      datachannelReceiveStates: [...this.#lastReceived].map(([publisherSid, lastSeq]) => ({ publisherSid, lastSeq })),
    });
    await this.#offer(true);
    this.resumes += 1;
  }

  #deliver({ participantSid, sequence, value }) {
    if (value.case !== 'user' || sequence <= this.#lastReceived.get(participantSid)) return;
    if (sequence) this.#lastReceived.set(participantSid, sequence);
    this.texts.push(Buffer.from(value.value.payload).toString());
  }

  async send(text) {
    const packet = new DataPacket({ sequence: ++this.#sequence, value: { case: 'user', value: { payload: Buffer.from(text) } } });
    await this.page.until('the reliable channel is open', me => me.channels[0].readyState === 'open');
    await this.page.do((me, bytes) => me.channels[0].send(Uint8Array.from(bytes)), [...packet.toBinary()]);
  }

  /** Breaks the WebSocket, as a change of the network does. */
  interrupt() {
    this.#socket.terminate();
  }

  close() {
    this.#isClosed = true;
    this.#request('leave', {});
    this.#socket.close();
  }
}
