<!-- The notes, whiteboard, polls, questions and public chat of one room. -->
<script lang="ts">
  import type { RoomContent, SentFile } from '../api/routes';
  import { size } from '../meet/core/format';
  import { Task } from '../meet/state/task.svelte';
  import { currentLocale, t } from '../meet/text';
  import { basePath } from '../shared/base-path';
  import { saveBlob, saveText } from '../shared/save-file';
  import { separatorOf, spreadsheet } from '../shared/spreadsheet';
  import Card from './Card.svelte';
  import { filePath, readFile } from './past-meeting';
  import Whiteboard from './Whiteboard.svelte';

  let { content, title }: { content: RoomContent; title: string } = $props();
  const download = new Task();
  const times = new Intl.DateTimeFormat(currentLocale(), { timeStyle: 'short' });
  const card = $derived({ breakout: content.breakout, expiresAt: content.expires_at });

  const saveNotes = (): void => saveText(`${title} ${t('notes')}.txt`, content.notes);

  function savePosts(part: 'chat' | 'questions'): void {
    const lines = content[part].flatMap(({ at, name, text }) => [
      `${times.format(at * 1000)}  ${name || t('server')}`,
      ...text.split(/\r?\n/).map(line => `    ${line}`),
      '',
    ]);
    saveText(`${title} ${t(part)}.txt`, lines.join('\r\n'));
  }

  /** The browser's own download would lack the demo's login, and would hide a failure. */
  function saveFile(event: MouseEvent, file: SentFile): void {
    event.preventDefault();
    void download.run(async () => saveBlob(file.name, await readFile(file)));
  }

  function savePolls(): void {
    const rows = content.polls.flatMap(({ question, options }) => options.map(option => [question, ...option]));
    const table = spreadsheet([[t('question'), t('option'), t('votes')], ...rows], separatorOf(navigator.language));
    saveText(`${title} ${t('polls')}.csv`, table, 'text/csv');
  }
</script>

{#if content.notes}
  <Card part="notes" {...card} action={{ icon: 'save', label: t('saveNotes'), onclick: saveNotes }}>
    <div class="past-text">{content.notes}</div>
  </Card>
{/if}
{#if content.whiteboard}
  <Whiteboard {content} {title} />
{/if}
{#if content.polls.length > 0}
  <Card part="polls" {...card} action={{ icon: 'save', label: t('saveResults'), onclick: savePolls }}>
    {#each content.polls as { question, options, voters }}
      <h3 dir="auto">{question}</h3>
      <ul>
        {#each options as [text, votes]}
          <li class="past-row past-option" style:--share="{(100 * votes) / Math.max(voters, 1)}%">
            <bdi>{text}</bdi> <span>{t('votesNumber', { count: votes })}</span>
          </li>
        {/each}
      </ul>
    {/each}
  </Card>
{/if}
{#each ['questions', 'chat'] as const as part (part)}
  {#if content[part].length > 0}
    <Card {part} {...card} action={{ icon: 'save', label: t(part === 'chat' ? 'saveChat' : 'save'), onclick: () => savePosts(part) }}>
      <ul>
        {#each content[part] as { at, name, text, file }}
          <li>
            <b><bdi>{name || t('server')}</bdi></b> <small>{times.format(at * 1000)}</small>
            {#if file}
              {const label = $derived(`${file.name} (${size(file.bytes, currentLocale())})`)}
              <a class="past-text" href={basePath + filePath(file)} download={file.name} onclick={event => saveFile(event, file)}>{label}</a>
            {:else}
              <div class="past-text">{text}</div>
            {/if}
          </li>
        {/each}
      </ul>
      {#if part === 'chat' && download.problem}
        <p role="alert">{download.problem}</p>
      {/if}
      {#if part === 'chat' && content.omitted_messages > 0}
        <p>{t('omittedMessages', { number: content.omitted_messages })}</p>
      {/if}
    </Card>
  {/if}
{/each}
