// The title of the tab, which shows a user in another tab that something waits.
import { t } from '../text';

export interface News {
  readonly unread: number;
  /** Guests whom the user can admit. */
  readonly waiting: number;
  /** Guests who wait while the meeting has no host. */
  readonly stranded: number;
  readonly isAskedToUnmute: boolean;
  /** Raised hands, breakout rooms that ask for help, and new polls. */
  readonly requests: number;
}

export function meetingTitle(title: string, { unread, waiting, stranded, isAskedToUnmute, requests }: News): string {
  const count = unread + requests;
  const guests = waiting + stranded;
  const parts = [isAskedToUnmute && t('hostAsksToUnmute'), guests > 0 && t('peopleWait', { count: guests }), title];
  return (count > 0 ? `(${count}) ` : '') + parts.filter(Boolean).join(' · ');
}
