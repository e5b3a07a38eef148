<!-- The card over the stage while breakout rooms are open: the user's room, the time left, the host's message, and the call for help. -->
<script lang="ts">
  import { duration } from '../../core/format';
  import { mainRoomSigns } from '../../core/signs';
  import { watchSigns } from '../../signs-preview';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting }: { meeting: Meeting } = $props();
  const { plan, endsAt, announcement, help, mainRoom } = $derived(meeting.breakouts);
  const hasAsked = $derived(help.includes(plan.room ?? 0));

  $effect(() => {
    if (!meeting.isInBreakout) return undefined;
    return watchSigns(
      () => meeting.session.shared.request('live/preview', {}),
      signs => signs && (meeting.breakouts.mainRoom = signs),
    );
  });
</script>

{#if plan.open || meeting.isInBreakout}
  <div class="stage-card" data-card="breakouts">
    <b dir="auto">{meeting.isInBreakout ? (plan.rooms[(plan.room ?? 0) - 1] ?? t('breakoutRooms')) : t('roomsAreOpen')}</b>
    {#if endsAt !== undefined}
      <span class="breakout-clock" role="timer" aria-label={t('timeLeft')}>{duration(endsAt - meeting.now)}</span>
    {/if}
    <p class="breakout-message" role="status">{announcement}</p>
    {#if meeting.isInBreakout}
      <p class="breakout-signs" role="status">{mainRoomSigns(mainRoom)}</p>
      {#if !meeting.host && plan.open && plan.help && plan.room}
        <button
          type="button"
          class={['slim', hasAsked ? 'primary' : 'secondary']}
          data-control="ask-for-help"
          onclick={() => meeting.breakouts.ask('breakouts/help', { room: plan.room ?? 0, wanted: !hasAsked })}
        >
          {t(hasAsked ? 'cancelHelp' : 'askForHelp')}
        </button>
      {/if}
      <button
        type="button"
        class="secondary slim"
        data-control="breakout-back"
        onclick={() => meeting.breakouts.ask('breakouts/choose', { room: 0 })}
      >
        {t('backToMainRoom')}
      </button>
    {/if}
  </div>
{/if}
