// Saves the notes, whiteboard or chat of a former breakout room. Loaded when the user saves one.
import * as Y from 'yjs';
import { saveBlob, saveText } from '../shared/save-file';
import type { StoredMessage } from './chat-channel';
import type { GroupWork, WorkPart } from './core/breakouts';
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
  const read = <T>(): Promise<T> => context.session.shared.request<T>('breakouts/work', { id, part });
  const fileName = context.fileName(`${name} ${t(part)}`, part === 'whiteboard' ? 'png' : 'txt');
  if (part === 'chat') {
    const { messages } = await read<{ messages: StoredMessage[] }>();
    return saveText(fileName, chatText({ ...initialChat, messages: messages.map(messageOf) }, name));
  }
  const doc = new Y.Doc();
  Y.applyUpdate(doc, fromBase64((await read<{ update: string }>()).update));
  if (part === 'notes') saveText(fileName, notesOf(doc));
  else saveBlob(fileName, await documents.picture(doc));
}
