<!-- The cards for a group that asks for help, and for the work of groups whose rooms have closed. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting }: { meeting: Meeting } = $props();
  const { breakouts } = $derived(meeting);
  const room = $derived(meeting.host && breakouts.help[0]);
</script>

{#if room}
  <div class="stage-card" data-card="help">
    <Icon name="hand" />
    <p>{t('roomNeedsHelp', { room: breakouts.plan.rooms[room - 1] ?? '' })}</p>
    <button type="button" class="primary slim" data-control="give-help" onclick={() => breakouts.ask('breakouts/choose', { room })}>
      {t('join')}
    </button>
    <IconButton icon="close" label={t('dismiss')} onclick={() => breakouts.ask('breakouts/help', { room, wanted: false })} />
  </div>
{/if}
{#if breakouts.hasNewWork}
  <div class="stage-card" data-card="group-work">
    <Icon name="notes" />
    <p>{t('groupWork')}</p>
    <button type="button" class="primary slim" data-control="save-group-work" onclick={() => (meeting.dialog = 'group-work')}>{t('save')}</button>
    <IconButton icon="close" label={t('dismiss')} onclick={() => breakouts.markWorkSeen()} />
  </div>
{/if}
