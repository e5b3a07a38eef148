<!-- The times that the user's meetings took place. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import type { PastList } from '../../../api/routes';
  import { basePath } from '../../../shared/base-path';
  import { listPast } from '../../my-meetings';
  import { Task } from '../../state/task.svelte';
  import { currentLocale, t } from '../../text';

  /** A meeting that the user has just left appears once its room has closed. Milliseconds. */
  const REFRESH_MS = 10_000;

  const task = new Task();
  let pages = $state.raw<readonly PastList[]>([]);
  const past = $derived(pages.flatMap(page => page.past));
  const next = $derived(pages.at(-1)?.next);
  const dates = $derived(new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'medium', timeStyle: 'short' }));

  const load = (earlier: readonly PastList[]): Promise<void> =>
    task.run(async () => {
      pages = [...earlier, await listPast(earlier.at(-1)?.next)];
    });

  onMount(() => {
    void load([]);
    const timer = setInterval(() => pages.length < 2 && !document.hidden && load([]), REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<section>
  <h1>{t('pastMeetings')}</h1>
  {#if past.length > 0}
    <ul class="start-list">
      {#each past as { id, title, started_at, participants, recordings, shared, path } (id)}
        {const facts = $derived([participants && t('people', { count: participants }), recordings > 0 && t('recording'), shared && t('isShared')])}
        <li data-past={id}>
          <div class="start-facts" id="past-{id}">
            <h2><bdi>{title}</bdi></h2>
            <p>{[dates.format(started_at * 1000), ...facts].filter(Boolean).join(' · ')}</p>
          </div>
          <a class="secondary slim" href={basePath + path} aria-describedby="past-{id}">{t('openPast')}</a>
        </li>
      {/each}
      {#if next}
        <li><button type="button" class="secondary slim" aria-busy={task.busy} onclick={() => load(pages)}>{t('more')}</button></li>
      {/if}
    </ul>
  {:else if pages.length > 0 && !task.problem}
    <p class="start-empty">{t('noPastMeetings')}</p>
  {/if}
  {#if task.problem}
    <p class="start-empty" role="alert">{task.problem}</p>
  {/if}
</section>
