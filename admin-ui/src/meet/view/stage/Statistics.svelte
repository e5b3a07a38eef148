<!-- Statistics of all audio and video, measured once a second. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { bitRate, percent } from '../../core/format';
  import { rates, type TrackRates, type TrackSample } from '../../core/statistics';
  import { t } from '../../text';

  const INTERVAL_MS = 1000;
  const COLUMNS = ['track', 'bitRate', 'resolution', 'codec', 'loss', 'delay'] as const;

  let { measure, close }: { measure: () => Promise<TrackSample[]>; close: () => void } = $props();
  let tracks = $state.raw<readonly TrackRates[]>([]);

  async function refresh(): Promise<void> {
    const samples = await measure();
    tracks = rates(tracks, samples);
  }

  onMount(() => {
    void refresh();
    const timer = setInterval(refresh, INTERVAL_MS);
    return () => clearInterval(timer);
  });
</script>

<section class="statistics" aria-label={t('statistics')}>
  <header class="panel-head">
    <h2>{t('statistics')}</h2>
    <IconButton icon="close" label={t('close')} onclick={close} {@attach button => button.focus()} />
  </header>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
  <!-- biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users scroll the table. -->
  <div class="statistics-body" tabindex="0">
    {#if tracks.length === 0}
      <p class="empty">{t('statisticsEmpty')}</p>
    {:else}
      <table>
        <thead>
          <tr>
            {#each COLUMNS as column (column)}
              <th scope="col">{t(column)}</th>
            {/each}
          </tr>
        </thead>
        <tbody>
          {#each tracks as track}
            <tr>
              <th scope="row"><bdi>{track.name}</bdi> <small>{t(track.kind)}{track.sent ? `, ${t('sent')}` : ''}</small></th>
              <td>{bitRate(track.kbps)}</td>
              <td>{track.width > 0 ? `${track.width} × ${track.height}, ${track.fps}/s` : '–'}</td>
              <td>{track.codec || '–'}</td>
              <td>{track.loss === undefined ? '–' : percent(track.loss)}</td>
              <td>{track.delayMs === undefined ? '–' : `${track.delayMs} ms`}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    {/if}
  </div>
</section>
