// Saves the notes, whiteboard or chat of a former breakout room. Loaded when the user saves one.
import * as Y from 'yjs';
import type { GroupWork, StoredMessage, WorkPart } from '../api/room';
import { saveBlob, saveText } from '../shared/save-file';
import { type ChatMessage, initialChat } from './core/chat';
import { notesOf } from './document-versions';
import { fromBase64 } from './shared-document';
import { chatText } from './state/chat.svelte';
import type { Room } from './state/room.svelte';
import { t } from './text';

function messageOf({ id, identity, name, is_host: isHost = false, text, at, reply_to: replyTo }: StoredMessage): ChatMessage {
  return { id, identity, name: name || identity || t('server'), isHost, text, at, own: false, state: 'sent', ...(replyTo ? { replyTo } : {}) };
}

export async function saveWork({ context, documents }: Room, { id, name }: GroupWork, part: WorkPart): Promise<void> {
  const content = await context.session.shared.request('breakouts/work', { id, part });
  const fileName = context.fileName(`${name} ${t(part)}`, part === 'whiteboard' ? 'png' : 'txt');
  if ('messages' in content) {
    return saveText(fileName, chatText({ ...initialChat, messages: content.messages.map(messageOf) }, name));
  }
  const doc = new Y.Doc();
  Y.applyUpdate(doc, fromBase64(content.update));
  if (part === 'notes') saveText(fileName, notesOf(doc));
  else saveBlob(fileName, await documents.picture(doc));
}
