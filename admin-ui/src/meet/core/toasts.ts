// Short messages about joins, leaves and errors; a burst of joins is one message.
import { t } from '../text';

export type ToastKind = 'join' | 'leave' | 'chat' | 'info' | 'error';

export interface Toast {
  readonly id: number;
  readonly kind: ToastKind;
  /** Names for join and leave, otherwise one sentence. */
  readonly parts: readonly string[];
  readonly at: number;
}

/** Toasts on screen at once: more of them hide the meeting. */
export const TOASTS_MAX = 3;
/** Time on screen, milliseconds; errors take longer to read. */
export const TOAST_LIFE = 4000;
export const ERROR_LIFE = 8000;
/** Joins closer together than this share one toast, milliseconds. */
export const MERGE_WINDOW = 2000;

export function addToast(toasts: readonly Toast[], kind: ToastKind, part: string, now: number): Toast[] {
  const last = toasts.at(-1);
  const id = (last?.id ?? 0) + 1;
  // The LiveKit client reports some errors twice.
  if (kind === 'error' && toasts.some((t) => t.parts[0] === part)) {
    return toasts.map((t) => (t.parts[0] === part ? { ...t, kind, at: now } : t));
  }
  if (last && (kind === 'join' || kind === 'leave') && last.kind === kind && now - last.at < MERGE_WINDOW) {
    return [...toasts.slice(0, -1), { ...last, parts: [...last.parts, part], at: now }];
  }
  return [...toasts, { id, kind, parts: [part], at: now }].slice(-TOASTS_MAX);
}

export function expireToasts(toasts: readonly Toast[], now: number): readonly Toast[] {
  const alive = toasts.filter((t) => now - t.at < (t.kind === 'error' ? ERROR_LIFE : TOAST_LIFE));
  return alive.length === toasts.length ? toasts : alive;
}

export function toastText(toast: Toast): string {
  const [first = '', second = ''] = toast.parts;
  if (toast.kind !== 'join' && toast.kind !== 'leave') return first;
  const [one, two, many] = toast.kind === 'join' ? (['joined', 'joinedTwo', 'joinedMany'] as const) : (['left', 'leftTwo', 'leftMany'] as const);
  if (toast.parts.length === 1) return t(one, { name: first });
  if (toast.parts.length === 2) return t(two, { first, second });
  return t(many, { name: first, count: toast.parts.length - 1 });
}
