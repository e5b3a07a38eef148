<!-- The form below the messages: recipient, message replied to, text and files. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { CHAT_TEXT_MAX } from '../../core/chat';
  import { quotation } from '../../core/chat-export';
  import { chatLock, LOCK_TEXTS } from '../../core/locks';
  import { byName } from '../../core/order';
  import { type Chat, replyingTo } from '../../state/chat.svelte';
  import { gradual } from '../../state/gradual.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import { chooseFiles } from '../common/choose-files';

  /** Largest height of the text field, CSS pixels. */
  const HEIGHT_MAX = 120;
  const OPTIONS_AT_ONCE = 100;

  let { meeting, chat }: { meeting: Meeting; chat: Chat } = $props();
  let field: HTMLTextAreaElement;
  let text = $state('');
  const recipient = $derived(chat.recipient);
  const present = $derived(recipient && meeting.people.find(({ identity }) => identity === recipient.identity));
  const reachable = $derived(
    meeting.panel === 'chat' ? meeting.people.filter(p => !p.isLocal && (p.isHost || !meeting.isLocked('private_chat'))) : [],
  );
  const others = gradual(
    () => reachable.toSorted(byName),
    ({ identity }) => identity,
    OPTIONS_AT_ONCE,
  );
  /** The selected recipient stays selected, so that a private message never goes to everyone instead. */
  const choices = $derived(
    !recipient || others.items.some(({ identity }) => identity === recipient.identity) ? others.items : [...others.items, recipient],
  );
  /** Why the user cannot send the message. The field stays, with its text. */
  const obstacle = $derived.by(() => {
    if (!meeting.may.sendData) return t('cannotChat');
    if (recipient && !present && !meeting.isLocked('chat')) return t('recipientLeft', { name: recipient.name });
    const lock = chatLock(meeting.me?.locks ?? [], present);
    return lock && t(LOCK_TEXTS[lock].notice);
  });
  const takesFiles = $derived(chat.limits.bytes_max > 0);
  const label = $derived(recipient ? t('privateMessageTo', { name: (present ?? recipient).name }) : t('messageToEveryone'));

  export const focus = (): void => field.focus();

  export function sendFiles(files: Iterable<File>): void {
    if (obstacle || meeting.isLocked('files')) meeting.notices.problem(obstacle ?? t('filesLocked'));
    else for (const file of files) chat.sendFile(file);
  }

  function choose(identity: string): void {
    const chosen = choices.find(choice => choice.identity === identity);
    // Other recipients do not have the private message.
    if (chat.replied?.to) chat.replied = undefined;
    chat.recipient = chosen && { identity, name: chosen.name };
  }

  function send(event: Event): void {
    event.preventDefault();
    if (obstacle || !text.trim()) return;
    chat.send(text.trim());
    text = '';
    field.focus();
  }

  function onpaste(event: ClipboardEvent): void {
    if (!takesFiles || !event.clipboardData?.files.length) return;
    event.preventDefault();
    sendFiles(event.clipboardData.files);
  }

  function cancelReply(): void {
    chat.replied = undefined;
    field.focus();
  }

  // Where only private messages are allowed, an empty form opens on a host.
  $effect(() => {
    if (meeting.panel !== 'chat') return;
    untrack(() => {
      const host = meeting.isLocked('public_chat') && !recipient && !text ? reachable.find(({ isHost }) => isHost) : undefined;
      if (host) chat.recipient = { identity: host.identity, name: host.name };
    });
  });
  $effect(() => {
    field.style.height = 'auto';
    if (text) field.style.height = `${Math.min(HEIGHT_MAX, field.scrollHeight)}px`;
  });
</script>

<form class="chat-form" data-private={recipient !== undefined} onsubmit={send}>
  {#if choices.length > 0}
    <label class="chat-to">
      {t('chatTo')}
      <select data-control="chat-to" bind:value={() => recipient?.identity ?? '', choose}>
        <option value="">{t('everyone')}</option>
        {#each choices as choice (choice.identity)}
          <option value={choice.identity}>{'isHost' in choice && choice.isHost ? `${t('host')}: ${choice.name}` : choice.name}</option>
        {/each}
      </select>
    </label>
  {/if}
  <p class="chat-left" role="status">{obstacle}</p>
  {#if chat.replied}
    <div class="chat-replying">
      <p><b>{replyingTo(chat.replied)}</b> <bdi>{quotation(chat.replied.text)}</bdi></p>
      <IconButton icon="close" label={t('cancelReply')} onclick={cancelReply} />
    </div>
  {/if}
  {#if takesFiles && !meeting.isLocked('files')}
    <IconButton
      icon="attach"
      label={t('sendFiles')}
      disabled={obstacle !== undefined}
      onclick={() => chooseFiles({ multiple: true }, file => sendFiles([file]))}
    />
  {/if}
  <textarea
    rows="1"
    maxlength={CHAT_TEXT_MAX}
    enterkeyhint="send"
    dir="auto"
    data-focus
    aria-label={label}
    placeholder={recipient ? label : t('writeMessage')}
    onkeydown={event => event.key === 'Enter' && !event.shiftKey && !event.isComposing && send(event)}
    {onpaste}
    bind:value={text}
    bind:this={field}
  ></textarea>
  <IconButton type="submit" class="send" icon="send" label={t('sendMessage')} disabled={obstacle !== undefined} />
</form>
