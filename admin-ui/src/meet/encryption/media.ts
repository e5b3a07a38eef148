// The encryption of sound and video, which the LiveKit client does in a worker. Only encrypted meetings load this file.
import { type E2EEOptions, ExternalE2EEKeyProvider } from 'livekit-client';
import EncryptionWorker from 'livekit-client/e2ee-worker?worker';
import type { MeetingKey } from './meeting-key';

export interface Encryption {
  readonly key: MeetingKey;
  readonly media: E2EEOptions & { readonly worker: Worker };
}

export async function prepareEncryption(key: MeetingKey): Promise<Encryption> {
  const keyProvider = new ExternalE2EEKeyProvider();
  await keyProvider.setKey(key.text);
  return { key, media: { keyProvider, worker: new EncryptionWorker() } };
}
