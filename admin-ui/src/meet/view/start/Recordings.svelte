<!-- The recordings of the user's meetings. -->
<script lang="ts">
  import { basePath } from '../../../shared/base-path';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { duration } from '../../core/format';
  import { listRecordings, type StoredRecording } from '../../my-meetings';
  import { progressText } from '../../recording-progress';
  import { requestProblem } from '../../request-problem';
  import { currentLocale, t } from '../../text';

  /** Interval of the requests while a recording is not ready, or after a failure, milliseconds. */
  const REFRESH_MS = 5000;

  let recordings = $state.raw<readonly StoredRecording[]>();
  let problem = $state('');
  const dates = $derived(new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'medium', timeStyle: 'short' }));
  const isSettled = $derived(!problem && recordings?.every(({ status }) => status === 'ready' || status === 'failed'));

  async function load(): Promise<void> {
    try {
      recordings = await listRecordings();
      problem = '';
    } catch (error) {
      problem = requestProblem(error);
    }
  }

  void load();
  $effect(() => {
    const timer = isSettled ? undefined : setInterval(load, REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<section>
  <h1>{t('myRecordings')}</h1>
  {#if problem}
    <p class="start-empty" role="alert">{problem}</p>
  {:else if recordings?.length === 0}
    <p class="start-empty">{t('noRecordings')}</p>
  {:else if recordings}
    <ul class="start-list">
      {#each recordings as { id, room, title, started_at, duration_s, status, path } (id)}
        <li data-recording={status}>
          <div class="start-facts">
            <h2><bdi>{title || room}</bdi></h2>
            <p>{dates.format(started_at * 1000)}{duration_s ? ` · ${duration(duration_s * 1000)}` : ''}</p>
            {#if status !== 'ready'}
              <p>{progressText({ state: status, done: undefined })}</p>
            {/if}
          </div>
          {#if path && status === 'ready'}
            <a class="secondary slim" href={basePath + path}><Icon name="resume" />{t('watchRecording')}</a>
          {/if}
        </li>
      {/each}
    </ul>
  {/if}
</section>
