// The keyboard shortcuts as they are written on the user's system.
import { keysOf } from '../../core/shortcuts';

export const IS_APPLE = /Mac|iPhone|iPad/.test(navigator.userAgent);

/** The value of `aria-keyshortcuts`. */
export const ariaKeys = (action: string): string | undefined => keysOf(action, IS_APPLE);

export const shownKeys = (action: string): string | undefined => ariaKeys(action)?.replace('Control', 'Ctrl').replace('Meta', '⌘');
