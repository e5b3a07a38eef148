// The addresses and keys with which OBS streams into the room, through LiveKit's ingress API.
import { readToken } from './core/token';
import { apiBase } from './recording';
import { ApiError, post } from './twirp';

/** Name of the page's ingresses, and of their participant. */
const NAME = 'OBS';
const IDENTITY = 'obs';
/** Twirp's `failed_precondition`: the node has no RTMP port. */
const NO_RTMP_PORT = 412;

export type InputType = 'RTMP_INPUT' | 'WHIP_INPUT';

/** The fields of LiveKit's `IngressInfo` that the page reads. */
export interface Ingress {
  readonly ingress_id: string;
  readonly name: string;
  readonly url: string;
  readonly stream_key: string;
  readonly input_type: InputType;
  readonly state?: { readonly status?: string; readonly error?: string } | null;
}

export interface Ingresses {
  isAllowed(): boolean;
  /** The room's ingresses for OBS. */
  list(): Promise<Ingress[]>;
  /** `undefined` for RTMP if the node has no port for it. */
  create(type: InputType): Promise<Ingress | undefined>;
  delete(id: string): Promise<void>;
}

export function ingressesOf(room: () => string, access: () => { url: string; token: string }): Ingresses {
  const call = <T>(method: string, request: object): Promise<T> => post<T>(`${apiBase(access().url)}/twirp/livekit.Ingress/${method}`, access().token, request);
  return {
    isAllowed: () => readToken(access().token)?.mayStreamIn ?? false,
    list: async () => ((await call<{ items?: Ingress[] }>('ListIngress', { room_name: room() })).items ?? []).filter(({ name }) => name === NAME),
    async create(type) {
      try {
        return await call<Ingress>('CreateIngress', { input_type: type, name: NAME, room_name: room(), participant_identity: IDENTITY, participant_name: NAME });
      } catch (error) {
        if (type === 'RTMP_INPUT' && error instanceof ApiError && error.status === NO_RTMP_PORT) return undefined;
        throw error;
      }
    },
    delete: async (id) => void (await call('DeleteIngress', { ingress_id: id })),
  };
}
