// Proxies between Chromium and the node, to cut connections, change ports or limit the bandwidth. They do not parse
// the traffic.
import dgram from 'node:dgram';
import net from 'node:net';
import { seededRandom } from './random.mjs';

/** TCP proxy for the node's HTTP and WebSocket port. */
export class TcpProxy {
  #server;
  #pairs = new Set();
  #refusing = false;
  #upstreamPort;

  static async open(port, host = '127.0.0.1') {
    const proxy = new TcpProxy();
    proxy.redirect(port);
    proxy.#server = net.createServer(client => {
      if (proxy.#refusing) return client.resetAndDestroy();
      const upstream = net.connect(proxy.#upstreamPort, host);
      const pair = [client, upstream];
      proxy.#pairs.add(pair);
      const end = () => {
        proxy.#pairs.delete(pair);
        client.destroy();
        upstream.destroy();
      };
      for (const socket of pair) socket.on('error', end).on('close', end);
      client.pipe(upstream).pipe(client);
    });
    await new Promise(resolve => proxy.#server.listen(0, '127.0.0.1', resolve));
    return proxy;
  }

  get port() {
    return this.#server.address().port;
  }

  /** Open connections. */
  get connections() {
    return this.#pairs.size;
  }

  /** Resets every connection; new ones are accepted unless `refuse` is set. */
  cut({ refuse = false } = {}) {
    this.#refusing = refuse;
    for (const [client, upstream] of [...this.#pairs]) {
      client.resetAndDestroy();
      upstream.destroy();
    }
  }

  /** Sends new connections to another port, like a load balancer. */
  redirect(port) {
    this.#upstreamPort = port;
  }

  /** Accepts connections again. */
  restore() {
    this.#refusing = false;
  }

  close() {
    this.cut({ refuse: true });
    this.#server.close();
  }
}

const QUEUE_MS = 300; // buffer of the limited link, as in a home router

/** NAT for UDP media: each client port has an upstream socket of its own, which can be replaced. */
export class UdpProxy {
  #front;
  #target;
  #clients = new Map();
  #downBps = Infinity;
  #latencyMs = 0;
  #busyUntil = 0;
  #loss = 0;
  #random = seededRandom(1);
  rebinds = 0;
  dropped = 0;

  /** `target` is the node's media address, `address:port`. */
  static async open(target) {
    const proxy = new UdpProxy();
    const { hostname, port } = new URL(`udp://${target}`);
    proxy.#target = { address: hostname === '0.0.0.0' ? '127.0.0.1' : hostname, port: Number(port) };
    proxy.#front = dgram.createSocket('udp4');
    proxy.#front.on('message', (message, from) => {
      if (proxy.#random() < proxy.#loss) return;
      const key = `${from.address}:${from.port}`;
      if (!proxy.#clients.has(key)) proxy.#clients.set(key, { from, upstream: proxy.#upstream(from) });
      proxy.#clients.get(key).upstream.send(message, proxy.#target.port, proxy.#target.address);
    });
    await new Promise(resolve => proxy.#front.bind(0, '127.0.0.1', resolve));
    return proxy;
  }

  get port() {
    return this.#front.address().port;
  }

  #upstream(client) {
    const socket = dgram.createSocket('udp4');
    socket.on('message', message => this.#deliver(message, client));
    return socket;
  }

  #deliver(message, client) {
    if (this.#random() < this.#loss) return;
    const now = performance.now();
    const start = Math.max(now, this.#busyUntil);
    if (start - now > QUEUE_MS) {
      this.dropped += 1;
      return;
    }
    this.#busyUntil = start + ((message.length + 28) * 8000) / this.#downBps; // 28: IPv4 and UDP headers
    const wait = this.#busyUntil - now + this.#latencyMs;
    const send = () => this.#front?.send(message, client.port, client.address);
    if (wait < 1) send();
    else setTimeout(send, wait);
  }

  /** Limits the bandwidth towards the clients, bits per second. */
  squeeze(bps) {
    this.#downBps = bps;
  }

  /** Drops a share of the datagrams in both directions, 0 to 1. */
  lose(share) {
    this.#loss = share;
  }

  /** Delays datagrams to the clients. */
  delay(ms) {
    this.#latencyMs = ms;
  }

  /** Gives every client a new upstream port, like a NAT that has lost its table. */
  rebind() {
    for (const client of this.#clients.values()) {
      const old = client.upstream;
      client.upstream = this.#upstream(client.from);
      old.close();
      this.rebinds += 1;
    }
  }

  close() {
    const front = this.#front;
    this.#front = null;
    front.close();
    for (const { upstream } of this.#clients.values()) upstream.close();
  }
}
