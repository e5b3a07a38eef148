// Copies an invite link.
import { t } from './text';

/** Pages without HTTPS have no clipboard, and show the link instead. */
export async function copyInvite(link: string, inform: (text: string) => void): Promise<void> {
  try {
    await navigator.clipboard.writeText(link);
    inform(t('inviteCopied'));
  } catch {
    prompt(t('copyInvite'), link);
  }
}
