<!-- The public chat beside a recording: it follows the video, and a click on a message seeks. -->
<script lang="ts">
  import type { RecordedChat } from '../api/routes';
  import { duration } from '../meet/core/format';
  import { t } from '../meet/text';
  import { showCurrentRow } from './current-row';

  interface Props {
    file: string;
    /** Position of the video, seconds. */
    time: number;
    jump: (at: number) => void;
  }

  let { file, time, jump }: Props = $props();
  let messages = $state.raw<RecordedChat['messages']>([]);
  let isUnreachable = $state(false);
  let list = $state<HTMLElement>();
  const current = $derived(messages.findLast(({ at_ms }) => at_ms <= time * 1000 + 100));

  async function load(): Promise<void> {
    const response = await fetch(file.replace(/\?|$/, '/chat$&')).catch(() => undefined);
    const chat = response?.ok ? ((await response.json().catch(() => undefined)) as RecordedChat | undefined) : undefined;
    isUnreachable = !chat;
    messages = chat?.messages ?? [];
  }

  $effect(() => {
    void load();
  });

  $effect(() => {
    if (current) showCurrentRow(list);
  });
</script>

{#if isUnreachable || messages.length > 0}
  <section class="transcript" aria-label={t('chat')}>
    <header><h2>{t('chat')}</h2></header>
    {#if isUnreachable}
      <div class="transcript-state">
        <p role="status">{t('chatUnreachable')}</p>
        <button type="button" class="secondary" onclick={load}>{t('tryAgain')}</button>
      </div>
    {/if}
    <ol bind:this={list}>
      {#each messages as message (message)}
        <li>
          <button type="button" aria-current={message === current || undefined} onclick={() => jump(message.at_ms / 1000)}>
            <time>{duration(message.at_ms)}</time>
            <b dir="auto">{message.name}</b>
            <span dir="auto">{message.text}</span>
          </button>
        </li>
      {/each}
    </ol>
  </section>
{/if}
