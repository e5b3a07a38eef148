<!-- The card over the stage while breakout rooms are open: the user's room, the time left, and the host's message. -->
<script lang="ts">
  import { duration } from '../../core/format';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting }: { meeting: Meeting } = $props();
  const { plan, endsAt, announcement } = $derived(meeting.breakouts);
</script>

{#if plan.open || meeting.isInBreakout}
  <div class="stage-card" data-card="breakouts">
    <b dir="auto">{meeting.isInBreakout ? (plan.rooms[(plan.room ?? 0) - 1] ?? t('breakoutRooms')) : t('roomsAreOpen')}</b>
    {#if endsAt !== undefined}
      <span class="breakout-clock" role="timer" aria-label={t('timeLeft')}>{duration(endsAt - meeting.now)}</span>
    {/if}
    <p class="breakout-message" role="status">{announcement}</p>
    {#if meeting.isInBreakout}
      <button type="button" class="secondary slim" data-control="breakout-back" onclick={() => meeting.breakouts.ask('choose', { room: 0 })}>
        {t('backToMainRoom')}
      </button>
    {/if}
  </div>
{/if}
