// Encoders that behave like OBS: over WHIP with its library libdatachannel, and over RTMP. ffmpeg makes their sound and pictures.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import dgram from 'node:dgram';
import { once } from 'node:events';
import { Audio, PeerConnection, Video } from 'node-datachannel';
import { needProgram } from './needs.mjs';

const SOURCE = '-v error -re -f lavfi -i testsrc2=s=320x180:r=15 -f lavfi -i sine=f=440:r=48000,volume=4';
const H264 = '-c:v libx264 -preset ultrafast -tune zerolatency -pix_fmt yuv420p';
const RETRY_MS = 1_000;

function ffmpeg(outputs) {
  needProgram('ffmpeg');
  return spawn('ffmpeg', `${SOURCE} ${outputs}`.split(' '), { stdio: 'ignore' });
}

/** Sends to the address that `url()` returns, and connects again whenever the connection ends. */
export function sendRtmp(url, options = '-g 15') {
  let child;
  let timer;
  const connect = () => {
    child = ffmpeg(`${H264} ${options} -c:a aac -f flv ${url()}`).on('exit', () => {
      timer = setTimeout(connect, RETRY_MS);
    });
  };
  connect();
  return {
    /** Stands for the timeout of a TCP connection to a machine without power. */
    timeOut: () => child.kill('SIGKILL'),
    close() {
      clearTimeout(timer);
      child.removeAllListeners('exit').kill('SIGKILL');
    },
  };
}

/** Sends without audio levels, and connects again whenever the connection ends. After the state `failed`, OBS needs a click for that. */
export async function sendWhip(url, token, options = '-g 15') {
  const sockets = [0, 1].map(() => dgram.createSocket('udp4').bind(0, '127.0.0.1'));
  await Promise.all(sockets.map(socket => once(socket, 'listening')));
  const states = [];
  let [peer, tracks, timer] = [undefined, [], undefined];
  const connect = async () => {
    const own = new PeerConnection('whip', { iceServers: [], bindAddress: '127.0.0.1' });
    const media = [new Audio('0', 'SendOnly'), new Video('1', 'SendOnly')];
    media[0].addOpusCodec(111);
    media[1].addH264Codec(96);
    for (const [index, each] of media.entries()) each.addSSRC(index + 7, 'obs', 'obs', `obs-${index}`);
    [peer, tracks] = [own, media.map(each => own.addTrack(each))];
    own.onStateChange(state => {
      if (peer !== own || !['disconnected', 'failed'].includes(state)) return;
      states.push(state);
      peer = undefined;
      own.close();
      timer = setTimeout(() => connect().catch(error => states.push(error.message)), RETRY_MS);
    });
    own.setLocalDescription();
    const headers = { 'content-type': 'application/sdp', authorization: `Bearer ${token}` };
    const response = await fetch(url(), { method: 'POST', headers, body: own.localDescription().sdp });
    const answer = await response.text();
    assert.equal(response.status, 201, answer);
    own.setRemoteDescription(answer, 'answer');
  };
  await connect();
  const [sound, picture] = sockets.map((socket, index) => {
    const { port } = socket.address();
    socket.on('message', packet => {
      try {
        tracks[index].sendMessageBinary(packet);
      } catch {
        // The track is not open.
      }
    });
    return `-ssrc ${index + 7} -f rtp rtp://127.0.0.1:${port}?rtcpport=${port}&pkt_size=1200`;
  });
  const child = ffmpeg(`-map 1 -c:a libopus -payload_type 111 ${sound} -map 0 ${H264} ${options} -payload_type 96 ${picture}`);
  return {
    /** How earlier connections have ended. */
    states,
    close() {
      const last = peer;
      peer = undefined;
      clearTimeout(timer);
      child.kill('SIGKILL');
      for (const each of [...sockets, last]) each?.close();
    },
  };
}
