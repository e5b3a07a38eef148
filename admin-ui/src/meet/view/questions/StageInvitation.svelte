<!-- The invitation on a webinar's stage. It stays until the user turns on a device, declines or dismisses it. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { isPublishing } from '../../core/people';
  import type { Person } from '../../core/model';
  import { playSound } from '../../sounds.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting, me }: { meeting: Meeting; me: Person } = $props();
  let isAnswered = $state(false);

  $effect(() => untrack(() => playSound('knock')));
  $effect(() => {
    if (!isAnswered && isPublishing(me)) {
      isAnswered = true;
      lowerHand();
    }
  });

  function lowerHand(): void {
    if (me.handAt) void meeting.notices.run(meeting.session.raiseHand(false));
  }

  function decline(): void {
    lowerHand();
    void meeting.room.webinar.setOnStage(me.identity, false);
  }
</script>

{#if !isAnswered}
  <div class="stage-card" data-card="stage">
    <p>{t('youAreInvited')}</p>
    <span class="card-buttons">
      <button type="button" class="primary slim" onclick={() => meeting.session.setMic(true)}>{t('unmute')}</button>
      <button type="button" class="secondary slim" onclick={decline}>{t('stayInAudience')}</button>
      <IconButton icon="close" label={t('dismiss')} onclick={() => (isAnswered = true)} />
    </span>
  </div>
{/if}
