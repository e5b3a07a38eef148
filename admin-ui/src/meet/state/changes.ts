// Toasts and sounds for what has changed between two lists of participants.
import { raisedHands } from '../core/hands';
import { LOCK_TEXTS } from '../core/locks';
import type { Person } from '../core/model';
import { playSound } from '../sounds.svelte';
import { t } from '../text';

export function announceChanges(before: readonly Person[], after: readonly Person[], inform: (text: string) => void): void {
  const [was, me] = [before.find(({ isLocal }) => isLocal), after.find(({ isLocal }) => isLocal)];
  const hasNewRole = me !== undefined && Boolean(me.isViewer) !== Boolean(was?.isViewer);
  if (hasNewRole) inform(t(me.isViewer ? 'youAreViewer' : 'devicesAllowed'));
  else if (me && me.mayUnmute !== (was?.mayUnmute ?? true)) inform(t(me.mayUnmute ? 'mayUnmuteAgain' : 'keptMuted'));
  // Locks and hands from before the user joined are no news.
  if (!me || !was) return;
  for (const lock of me.locks) if (!hasNewRole && !was.locks.includes(lock)) inform(t(LOCK_TEXTS[lock].notice));
  const raised = new Set(raisedHands(before).map(({ identity }) => identity));
  for (const { identity, name, isLocal } of raisedHands(after)) {
    if (isLocal || raised.has(identity) || me.locks.includes('people')) continue;
    inform(t('raisedHand', { name }));
    playSound('hand');
  }
}
