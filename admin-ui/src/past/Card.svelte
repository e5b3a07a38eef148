<!-- One part of a past meeting, with its action and the date of its deletion. -->
<script lang="ts">
  import type { ComponentProps, Snippet } from 'svelte';
  import { currentLocale, t } from '../meet/text';
  import IconButton from '../shared/controls/IconButton.svelte';

  interface Props {
    part: 'recording' | 'notes' | 'whiteboard' | 'chat' | 'polls' | 'questions' | 'attendance';
    breakout?: number;
    expiresAt: number | null;
    action?: ComponentProps<typeof IconButton> | undefined;
    children: Snippet;
  }

  let { part, breakout = 0, expiresAt, action, children }: Props = $props();
  const dates = new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'medium' });
</script>

<section class="past-card" data-part={part}>
  <div class="past-row">
    <h2>{t(part)}{breakout > 0 ? ` · ${t('roomNumber', { number: breakout })}` : ''}</h2>
    {#if action}
      <IconButton {...action} />
    {/if}
  </div>
  {@render children()}
  {#if expiresAt}
    <small>{t('keptUntil', { date: dates.format(expiresAt * 1000) })}</small>
  {/if}
</section>
