<!-- One message of the chat. -->
<script lang="ts">
  import type { SentFile } from '../../../api/routes';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { type ChatMessage, linkify } from '../../core/chat';
  import { quotation } from '../../core/chat-export';
  import { clock, hue, size } from '../../core/format';
  import { authorOf, type Chat, replyingTo } from '../../state/chat.svelte';
  import { currentLocale, t } from '../../text';
  import HostMark from '../common/HostMark.svelte';

  interface Props {
    chat: Chat;
    message: ChatMessage;
    /** Whether the message above has the same author, so that this one needs no name. */
    isGrouped: boolean;
    /** The user has jumped to this message. */
    isFound: boolean;
    /** The message replied to; `undefined` if it is no longer there. */
    quoted: ChatMessage | undefined;
    address: (file: SentFile) => string;
    reply: (message: ChatMessage) => void;
    jumpTo: (message: ChatMessage) => void;
    /** For hosts. */
    remove: ((message: ChatMessage) => void) | undefined;
  }

  let { chat, message, isGrouped, isFound, quoted, address, reply, jumpTo, remove }: Props = $props();
  const { text, file, own, to, state: delivery } = $derived(message);
  const privacy = $derived(to && (!own && to.length === 1 ? t('privateToYou') : t('privateTo', { names: to.map(({ name }) => name).join(', ') })));

  function reveal(row: HTMLElement): void {
    if (!isFound) return;
    row.scrollIntoView({ block: 'center' });
    row.focus({ preventScroll: true });
  }

  function save(event: Event, saved: SentFile): void {
    event.preventDefault();
    chat.saveFile(saved);
  }
</script>

{#snippet facts(shown: SentFile)}
  <Icon name="file" /><span class="chat-file-name" dir="auto">{shown.name}</span><small>{size(shown.bytes, currentLocale())}</small>
{/snippet}

<div class={['chat-row', { own, found: isFound }]} data-private={to && 'true'} data-state={delivery} tabindex="-1" {@attach reveal}>
  {#if !isGrouped}
    <div class="chat-head">
      <b style:--hue={hue(message.identity)} dir="auto">{authorOf(message)}</b>
      {#if message.isHost}
        <HostMark />
      {/if}
      <time>{clock(message.at, currentLocale())}</time>
      {#if privacy}
        <span class="chat-private">{privacy}</span>
      {/if}
    </div>
  {/if}
  {#if quoted}
    <button type="button" class="chat-quote" title={t('showMessage')} dir="auto" onclick={() => jumpTo(quoted)}>
      <b>{authorOf(quoted)}</b> {quotation(quoted.text)}
    </button>
  {:else if message.replyTo}
    <p class="chat-quote">{t('earlierMessage')}</p>
  {/if}
  <div class="chat-line">
    {#if file?.id}
      <a class="chat-text chat-file" href={address(file)} download={file.name} title={t('saveFile')} onclick={event => save(event, file)}
        >{@render facts(file)}</a
      >
    {:else if file}
      <div class="chat-text chat-file">
        {@render facts(file)}<progress max="1" value={message.done ?? 0} aria-label={t('sendingFile', { file: file.name })}></progress>
      </div>
    {:else}
      <!-- biome-ignore format: white space in this paragraph would be shown. -->
      <p class="chat-text" dir="auto">{#each linkify(text) as part}{#if part.href}<a href={part.href} target="_blank" rel="noopener noreferrer">{part.text}</a>{:else}{part.text}{/if}{/each}</p>
    {/if}
    {#if message.identity}
      <IconButton class="round chat-action chat-reply" icon="reply" label={replyingTo(message)} onclick={() => reply(message)} />
    {/if}
    {#if remove && delivery === 'sent' && message.identity}
      <IconButton class="round chat-action chat-delete" icon="trash" label={t('deleteMessage')} onclick={() => remove(message)} />
    {/if}
  </div>
  {#if message.edited}
    <small class="chat-edited">{t('edited')}</small>
  {/if}
  {#if delivery === 'failed'}
    <div class="chat-failed">{t('notSent')} <button type="button" onclick={() => chat.deliver(message)}>{t('sendAgain')}</button></div>
  {/if}
</div>
