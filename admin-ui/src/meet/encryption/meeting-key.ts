// The key of an encrypted meeting, and the values that are derived from it with HKDF. None of them reveals the key or another value.

const KEY_BYTES = 32;
const CHECK_BYTES = 16;
const NONCE_BYTES = 12;
/** Groups of four digits in the security code. */
const CODE_GROUPS = 4;
/** Start of an encrypted text, with the version of its format. */
const SEALED = 'e2ee1:';

const utf8 = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);
const random = (length: number): Uint8Array<ArrayBuffer> => crypto.getRandomValues(new Uint8Array(length));
const hkdf = (purpose: string): HkdfParams => ({ name: 'HKDF', hash: 'SHA-256', salt: utf8('starling meeting'), info: utf8(purpose) });

function toBase64url(bytes: Iterable<number>): string {
  const binary = Array.from(bytes, byte => String.fromCharCode(byte)).join('');
  return btoa(binary).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
}

function fromBase64url(text: string): Uint8Array<ArrayBuffer> {
  const binary = atob(text.replaceAll('-', '+').replaceAll('_', '/'));
  return Uint8Array.from(binary, letter => letter.charCodeAt(0));
}

export class MeetingKey {
  private constructor(
    /** The key as it is in links. It is also the passphrase of the media. */
    readonly text: string,
    /** The value that nodes store, by which a page recognises a wrong key. */
    readonly check: string,
    /** The digits that people compare. */
    readonly code: string,
    private readonly textKey: CryptoKey,
  ) {}

  static create(): Promise<MeetingKey> {
    return MeetingKey.from(toBase64url(random(KEY_BYTES)));
  }

  static async from(text: string): Promise<MeetingKey> {
    const { subtle } = crypto;
    const material = await subtle.importKey('raw', utf8(text), 'HKDF', false, ['deriveBits', 'deriveKey']);
    const checkBytes = new Uint8Array(await subtle.deriveBits(hkdf('check'), material, 8 * CHECK_BYTES));
    const codeWords = new DataView(await subtle.deriveBits(hkdf('code'), material, 32 * CODE_GROUPS));
    const textKey = await subtle.deriveKey(hkdf('text'), material, { name: 'AES-GCM', length: 256 }, false, ['encrypt', 'decrypt']);

    const check = Array.from(checkBytes, byte => byte.toString(16).padStart(2, '0')).join('');
    const groups = Array.from({ length: CODE_GROUPS }, (_, at) => String(codeWords.getUint32(4 * at) % 10_000).padStart(4, '0'));
    return new MeetingKey(text, check, groups.join(' '), textKey);
  }

  /** Encrypts a text. It opens only with the same `context`, such as its author, so that a node cannot present it as another message. */
  async seal(text: string, context: readonly unknown[]): Promise<string> {
    const iv = random(NONCE_BYTES);
    const additionalData = utf8(JSON.stringify(context));
    const sealed = await crypto.subtle.encrypt({ name: 'AES-GCM', iv, additionalData }, this.textKey, utf8(text));
    return SEALED + toBase64url([...iv, ...new Uint8Array(sealed)]);
  }

  /** `undefined` for a text that was not sealed with this key and context. */
  async open(sealed: string, context: readonly unknown[]): Promise<string | undefined> {
    if (!sealed.startsWith(SEALED)) return undefined;
    try {
      const bytes = fromBase64url(sealed.slice(SEALED.length));
      const cipher = { name: 'AES-GCM', iv: bytes.subarray(0, NONCE_BYTES), additionalData: utf8(JSON.stringify(context)) };
      return new TextDecoder().decode(await crypto.subtle.decrypt(cipher, this.textKey, bytes.subarray(NONCE_BYTES)));
    } catch {
      return undefined;
    }
  }
}
