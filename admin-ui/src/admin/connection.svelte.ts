// Connection to the cluster: a live stream and requests. They use the node that served the page or, if it fails,
// another one, where a ticket from the stream authenticates the page.
import { fillPath, PREFIX, type GetResponse, type ListName, type ListPage, type Path, type PostBody, type PostResponse, type Values } from './api/requests';
import type { Identity, LiveMessage, Login } from './api/types';
import { protectDots } from './core/route';
import { occurrences } from './core/occurrences';
import { originsToTry } from './core/origins';
import { recordLoad, type History } from './core/history';
import { titlesOf } from './core/titles';
import { basePath } from '../shared/base-path';
import { EMPTY_CLUSTER, apply, type Cluster } from './core/cluster';

/** Time without a message after which the stream counts as dead, milliseconds; nodes send one every second. */
const SILENCE_MS = 2500;
/** Timeout for opening a stream, milliseconds. */
const OPEN_MS = 1500;
/** URL of the node, or the load balancer, that served the page. */
const OWN = location.origin + basePath;
/** Delay after all nodes were tried, milliseconds. */
const PAUSE_MS = 500;

export class HttpError extends Error {
  constructor(
    readonly status: number,
    text: string,
  ) {
    super(text);
  }
}

export class Connection {
  cluster = $state.raw<Cluster>(EMPTY_CLUSTER);
  /** Most changes leave this list as it is, so it is not folded again. */
  private reported = $derived(this.cluster.events);
  /** The cluster's events, each only once. */
  events = $derived(occurrences(this.reported));
  private rooms = $derived(this.cluster.rooms);
  titles = $derived(titlesOf(this.rooms));
  identity = $state.raw<Identity | undefined>();
  phase = $state<'starting' | 'login' | 'connecting' | 'live' | 'reconnecting'>('starting');
  /** URL of the node that is used. */
  origin = $state(OWN);
  /** Reason why the last logout failed. */
  logoutProblem = $state('');
  history: History = new Map();
  /** Times from a message to the rendered page, milliseconds; a browser story measures them. */
  updates: number[] = [];

  private ticket = '';
  private socket: WebSocket | undefined;
  private timeout: ReturnType<typeof setTimeout> | undefined;
  private attempts = 0;

  constructor() {
    setInterval(() => this.phase === 'live' && recordLoad(this.history, this.cluster, Math.floor(Date.now() / 1000)), 1000);
  }

  /** False for monitors, who get only load and health. */
  get seesContent(): boolean {
    return this.identity?.role !== 'monitor';
  }

  /** Requests the user's identity, and opens the stream. */
  async start(): Promise<void> {
    try {
      this.identity = await this.get('/session', {});
      this.open();
    } catch (error) {
      this.phase = error instanceof HttpError && error.status === 401 ? 'login' : 'reconnecting';
      if (this.phase === 'reconnecting') setTimeout(() => void this.start(), 2 * PAUSE_MS);
    }
  }

  async logIn(login: Login): Promise<void> {
    this.identity = await this.post('/session', {}, login);
    this.logoutProblem = '';
    this.open();
  }

  async logOut(): Promise<void> {
    try {
      await this.request('DELETE', '/session');
      this.showLogin();
    } catch (error) {
      this.showLogin(`The logout may be incomplete: ${error instanceof Error ? error.message : String(error)}`);
    }
  }

  /** Forgets the last user's data, because the next one may have a lower role. */
  private showLogin(problem = ''): void {
    this.identity = undefined;
    this.ticket = '';
    this.origin = OWN;
    this.cluster = EMPTY_CLUSTER;
    this.logoutProblem = problem;
    this.phase = 'login';
    if (this.socket) this.socket.onmessage = null;
    this.socket?.close();
  }

  get<P extends Path<'get'>>(path: P, values: Values<'get', P>): Promise<GetResponse<P>> {
    return this.request('GET', fillPath(path, values));
  }

  getPage<Name extends ListName>(name: Name, query: string): Promise<ListPage<Name>> {
    return this.request('GET', `/${name}?${query}`);
  }

  post<P extends Path<'post'>>(path: P, values: Values<'post', P>, body: PostBody<P>): Promise<PostResponse<P>> {
    return this.request('POST', fillPath(path, values), JSON.stringify(body));
  }

  private async request<Body>(method: string, path: string, body?: string): Promise<Body> {
    const headers: Record<string, string> = body === undefined ? {} : { 'content-type': 'application/json' };
    const isOtherNode = this.origin !== OWN;
    if (isOtherNode) headers['authorization'] = `Bearer ${this.ticket}`;
    const response = await fetch(`${this.origin}${PREFIX}${protectDots(path)}`, {
      method,
      headers,
      cache: 'no-store',
      credentials: isOtherNode ? 'omit' : 'same-origin',
      ...(body === undefined ? {} : { body }),
    });
    const text = await response.text();
    if (!response.ok) throw new HttpError(response.status, text);
    return (text ? JSON.parse(text) : undefined) as Body;
  }

  private open(): void {
    if (this.phase !== 'reconnecting') this.phase = 'connecting';
    const address = new URL(`${this.origin.replace(/^http/, 'ws')}${PREFIX}/live`);
    if (this.cluster.feed) {
      address.searchParams.set('feed', this.cluster.feed);
      address.searchParams.set('sequence', String(this.cluster.sequence));
    }
    const isOtherNode = this.origin !== OWN;
    const socket = new WebSocket(address, ['starling.admin', ...(isOtherNode ? [`ticket.${this.ticket}`] : [])]);
    this.socket = socket;
    this.restartTimeout(OPEN_MS);
    socket.onmessage = (event: MessageEvent<string>) => this.receive(event.data);
    socket.onclose = () => this.reconnect(socket);
  }

  /** Restarts the timeout of the stream. */
  private restartTimeout(ms: number): void {
    clearTimeout(this.timeout);
    const socket = this.socket;
    this.timeout = setTimeout(() => socket && this.reconnect(socket), ms);
  }

  private receive(text: string): void {
    const startedAt = performance.now();
    this.restartTimeout(SILENCE_MS);
    const message = JSON.parse(text) as LiveMessage;
    if (message.type === 'ticket') this.ticket = message.ticket;
    else if (message.type === 'snapshot' || message.type === 'change') {
      this.cluster = apply(this.cluster, message);
      this.attempts = 0;
      this.phase = 'live';
      requestAnimationFrame(() => setTimeout(() => this.updates.push(performance.now() - startedAt)));
    } else if (this.phase !== 'live' && this.cluster.feed) this.phase = 'live';
  }

  private reconnect(socket: WebSocket): void {
    if (socket !== this.socket) return;
    this.socket = undefined;
    clearTimeout(this.timeout);
    socket.onclose = null;
    socket.close();
    if (this.phase === 'login') return;
    this.phase = 'reconnecting';
    const origins = originsToTry(OWN, this.cluster);
    const isNewRound = this.attempts > 0 && this.attempts % origins.length === 0;
    this.origin = origins[this.attempts % origins.length] ?? OWN;
    this.attempts += 1;
    const open = async (): Promise<void> => {
      // The browser reports a refused handshake like a dead node.
      if (this.origin === OWN && (await this.isLoggedOut())) this.showLogin(this.logoutProblem);
      else if (this.phase !== 'login') this.open();
    };
    if (isNewRound) setTimeout(() => void open(), PAUSE_MS);
    else void open();
  }

  /** Also adopts a changed role, because of which nodes close the stream. */
  private async isLoggedOut(): Promise<boolean> {
    try {
      const response = await fetch(`${OWN}${PREFIX}/session`, { signal: AbortSignal.timeout(OPEN_MS) });
      const identity = response.ok ? ((await response.json()) as Identity) : undefined;
      if (identity && this.identity && identity.role !== this.identity.role) {
        this.identity = identity;
        this.cluster = EMPTY_CLUSTER;
      }
      return response.status === 401;
    } catch {
      return false;
    }
  }
}

export const connection = new Connection();
