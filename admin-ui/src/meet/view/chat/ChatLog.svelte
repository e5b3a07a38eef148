<!-- The messages. The list follows new ones only while the user is at its end and is not selecting text. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { type ChatMessage, continuesGroup, counterparts, keyOf, repliedTo } from '../../core/chat';
  import type { Chat } from '../../state/chat.svelte';
  import { gradual } from '../../state/gradual.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import ChatRow from './ChatRow.svelte';

  /** The user counts as at the end of the list within this distance, CSS pixels. */
  const NEAR_END = 60;
  /** Duration for which a message is marked after a jump to it, milliseconds. */
  const FOUND_MS = 1500;
  const ROWS_AT_ONCE = 25;

  let { meeting, chat, replied }: { meeting: Meeting; chat: Chat; replied: () => void } = $props();
  const newestFirst = gradual(() => chat.messages.toReversed(), keyOf, ROWS_AT_ONCE);
  const messages = $derived(newestFirst.items.toReversed());
  let log: HTMLElement;
  let height = $state(0);
  let found = $state<string>();
  let isAtEnd = $state(true);
  let visibilityState = $state(document.visibilityState);
  /** Position of the last scroll by this component, whose event can arrive after further messages. */
  let followedTo = -1;
  let lastOwn: string | undefined;

  function onscroll(): void {
    if (log.scrollTop !== followedTo) isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < NEAR_END;
  }

  function scrollToEnd(): void {
    log.scrollTop = log.scrollHeight;
    followedTo = log.scrollTop;
    isAtEnd = true;
  }

  function isSelecting(): boolean {
    const selection = getSelection();
    return selection !== null && !selection.isCollapsed && log.contains(selection.anchorNode);
  }

  /** The reply goes to the people who have the message. */
  function reply(message: ChatMessage): void {
    chat.recipient = message.to && counterparts(message, meeting.me?.identity ?? '')[0];
    chat.replied = message;
    replied();
  }

  function jumpTo(message: ChatMessage): void {
    found = keyOf(message);
    setTimeout(() => (found = undefined), FOUND_MS);
  }

  function askToDelete(message: ChatMessage): void {
    meeting.notices.question = { title: t('deleteMessageQuestion'), verb: t('delete'), act: () => chat.delete(message) };
  }

  $effect(() => {
    const own = messages.findLast(message => message.own)?.id;
    const hasWritten = own !== lastOwn && messages.at(-1)?.own;
    lastOwn = own;
    if (height === 0 || !(hasWritten || (untrack(() => isAtEnd) && !isSelecting()))) return;
    scrollToEnd();
  });
  $effect(() => {
    const open = isAtEnd && visibilityState === 'visible';
    untrack(() => chat.apply({ type: 'open', open }));
  });
</script>

<svelte:document bind:visibilityState />

<!-- svelte-ignore a11y_no_noninteractive_tabindex -->
<!-- biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users scroll the list. -->
<div class="chat-log" role="log" aria-label={t('messages')} tabindex="0" {onscroll} bind:this={log} bind:clientHeight={height}>
  {#each messages as message, index (keyOf(message))}
    <ChatRow
      {chat}
      {message}
      isGrouped={continuesGroup(messages[index - 1], message)}
      isFound={found === keyOf(message)}
      quoted={repliedTo({ ...chat.state, messages: chat.messages }, message)}
      address={file => meeting.session.fileAddress(file)}
      {reply}
      {jumpTo}
      remove={meeting.host && askToDelete}
    />
  {/each}
</div>
{#if !isAtEnd && chat.state.unread > 0}
  <button type="button" class="primary slim chat-news" onclick={scrollToEnd}>{t('newMessages', { count: chat.state.unread })}</button>
{/if}
