// The transport between Jitsi's scripts and their frame: JSON texts in the form of the library postis.

export interface Message {
  readonly type: 'event' | 'request' | 'response';
  readonly id?: unknown;
  readonly data?: { readonly name?: unknown; readonly data?: unknown };
  readonly result?: unknown;
  readonly error?: string;
}

const HELLO_MS = 100;
const WAITING_MAX = 1000;

export class Channel {
  private readonly hello = String(Math.random());
  private readonly timer: ReturnType<typeof setInterval>;
  private readonly waiting: Message[] = [];
  /** The application's origin, known once it has answered. */
  private origin: string | undefined;

  /** The frame begins a handshake of its own, because the application begins none after a reload of the frame. */
  constructor(
    private readonly scope: string,
    mayControl: (origin: string) => boolean,
    receive: (message: Message) => void,
  ) {
    this.timer = setInterval(() => this.post('__ready__', this.hello, '*'), HELLO_MS);
    addEventListener('message', ({ source, origin, data }) => {
      const packet = source === parent ? parse(data) : undefined;
      if (packet?.scope !== scope) return;
      if (packet.method === '__ready__' && packet.params !== this.hello) this.post('__ready__', packet.params, '*');
      else if (!mayControl(origin)) this.refuse(origin);
      else if (packet.method === '__ready__') this.connect(origin);
      else if (packet.method === 'message' && packet.params) receive(packet.params as Message);
    });
  }

  send(message: Message): void {
    if (this.origin) this.post('message', message, this.origin);
    else if (this.waiting.length < WAITING_MAX) this.waiting.push(message);
  }

  private connect(origin: string): void {
    clearInterval(this.timer);
    // A page from a file, or in a sandbox, has no origin that a message could name.
    this.origin = origin === 'null' ? '*' : origin;
    for (const message of this.waiting.splice(0)) this.send(message);
  }

  private refuse(origin: string): void {
    clearInterval(this.timer);
    const message = `without a jwt, meetings.embed_origins of the node has to contain ${origin}`;
    console.error(message);
    this.post('message', { type: 'event', data: { name: 'error-occurred', error: { name: 'origin', message, isFatal: false } } }, '*');
  }

  private post(method: string, params: unknown, origin: string): void {
    parent.postMessage(JSON.stringify({ postis: true, scope: this.scope, method, params }), origin);
  }
}

function parse(data: unknown): { scope?: unknown; method?: unknown; params?: unknown } | undefined {
  try {
    return JSON.parse(String(data)) ?? undefined;
  } catch {
    return undefined;
  }
}
