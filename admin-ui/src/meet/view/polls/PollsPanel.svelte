<!-- The polls of the room. New ones are added at the end, where they move no poll that the user is answering. -->
<script lang="ts">
  import { tick, untrack } from 'svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import type { Polls } from '../../state/polls.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';
  import PollCard from './PollCard.svelte';
  import PollForm from './PollForm.svelte';

  let { meeting, polls }: { meeting: Meeting; polls: Polls } = $props();
  let list: HTMLElement;
  let isCreating = $state(false);

  async function showLatest(): Promise<void> {
    await tick();
    list?.lastElementChild?.scrollIntoView({ block: 'nearest' });
  }

  $effect(() => void untrack(showLatest));
  $effect(() => polls.markSeen());
</script>

<Panel {meeting} name="polls" label={t('polls')}>
  <div class="panel-body">
    <div class="polls" aria-live="polite" aria-relevant="additions" bind:this={list}>
      {#each polls.all as poll (poll.id)}
        <PollCard {poll} {polls} notices={meeting.notices} />
      {:else}
        <p class="empty">{t('noPolls')}</p>
      {/each}
    </div>
  </div>
  <footer class="panel-foot host-bar">
    <button type="button" class="secondary" disabled={polls.all.length === 0} onclick={() => polls.save()}>{t('saveResults')}</button>
    {#if !meeting.me?.isViewer && !meeting.isLocked('polls')}
      <button type="button" class="primary" disabled={!meeting.may.sendData || meeting.isLocked('chat')} onclick={() => (isCreating = true)}>
        {t('newPoll')}
      </button>
    {/if}
  </footer>
</Panel>
{#if isCreating}
  <PollForm create={poll => polls.create(poll).then(showLatest)} close={() => (isCreating = false)} />
{/if}
