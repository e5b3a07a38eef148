// Environment of one story: a room and a node, and the participants and proxies that are closed at its end.
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { Participant } from './browser.mjs';
import { TcpProxy, UdpProxy } from './proxy.mjs';
import { SdkProgram } from './sdk_program.mjs';
import { accessToken } from './token.mjs';

export class Stage {
  #browser;
  #output;
  #participants = [];
  #others = [];
  #contexts = [];
  node;
  mode;
  room;

  constructor({ browser, node, mode, room, output }) {
    this.#browser = browser;
    this.#output = output;
    this.node = node;
    this.mode = mode;
    this.room = room;
  }

  /** True if the clients use a single peer connection. */
  get single() {
    return this.mode !== 'v0';
  }

  token(identity, { video, claims, name, room = this.room } = {}) {
    return accessToken({ room, identity, name, video, claims });
  }

  /** Opens a page without joining. */
  async participant(identity, { policy, viewport, browser = this.#browser } = {}) {
    const participant = await Participant.open(browser, identity, { policy, viewport });
    this.#participants.push(participant);
    return participant;
  }

  /** Opens a page and joins the story's room; `options` are those of livekit-client's `Room`. */
  async join(identity, { url = this.node.ws, token, options = {}, policy, viewport, browser, ...grants } = {}) {
    const participant = await this.participant(identity, { policy, viewport, browser });
    participant.me = await participant.join(url, token ?? this.token(identity, grants), this.options(options));
    return participant;
  }

  options(options = {}) {
    return { singlePeerConnection: this.single, ...options };
  }

  /** Starts a participant of the SDK `python` or `go`; `options` are further ones of its command `join`. */
  async sdk(sdk, identity, { url = this.node.ws, options, ...grants } = {}) {
    const participant = new SdkProgram(sdk);
    this.#others.push(participant);
    await participant.do('join', { url, token: this.token(identity, grants), single: this.single, ...options });
    return participant;
  }

  python(identity, options) {
    return this.sdk('python', identity, options);
  }

  /** A participant of the Go SDK that publishes silence and listens. */
  async go(identity, { url, relay } = {}) {
    const participant = await this.sdk('go', identity, { url, options: { relay, listens: true } });
    await participant.do('publish');
    return participant;
  }

  /** Starts a proxy for the node's HTTP port. */
  async tcpProxy() {
    const proxy = await TcpProxy.open(Number(this.node.http().split(':').at(-1)));
    this.#others.push(proxy);
    return proxy;
  }

  /** Starts a NAT for the node's media port; returns it with the candidate policy that leads participants through it. */
  async udpProxy() {
    const proxy = await UdpProxy.open(this.node.udp());
    this.#others.push(proxy);
    return { proxy, policy: { only: 'udp4', udpPort: proxy.port } };
  }

  /** Opens a page of the node, such as the meeting page. */
  async visit(pathAndQuery, options) {
    const visit = await this.#browser.page(`${this.node.url}${pathAndQuery}`, options);
    this.#contexts.push(visit);
    return visit.page;
  }

  /** Opens any page; returns it with its context and the lines of its console. */
  async open(url, options) {
    const visit = await this.#browser.page(url, options);
    this.#contexts.push(visit);
    return visit;
  }

  /** Path of a file in the story's output folder. */
  outputPath(name) {
    mkdirSync(this.#output, { recursive: true });
    return path.join(this.#output, name);
  }

  async screenshot(page, name) {
    await page.screenshot({ path: this.outputPath(`${name}.png`) });
  }

  /** The consoles of all pages, and the output of all programs. */
  report() {
    const participants = this.#participants.map(participant => `--- console of ${participant.label}\n${participant.console}`);
    const visits = this.#contexts.map(visit => `--- console of ${visit.page.url()}\n${visit.lines.join('\n')}`);
    const others = this.#others.filter(other => other.log).map(other => `--- ${other.constructor.name}\n${other.log}`);
    return [...participants, ...visits, ...others].join('\n\n');
  }

  async close() {
    await Promise.allSettled(this.#participants.map(participant => participant.close()));
    await Promise.allSettled(this.#contexts.map(({ context }) => context.close()));
    await Promise.allSettled(this.#others.map(other => other.close()));
  }
}
