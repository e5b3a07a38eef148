<!-- The question before the user leaves, with what goes on or is lost without them. The only host can hand over. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import { successors } from '../../core/people';
  import { isHidden } from '../../hidden-parts';
  import { keepsContent } from '../../retention.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  const task = new Task();
  const { host, people, breakouts } = $derived(meeting);
  const isLast = $derived(people.length === 1 && !breakouts.plan.open);
  const candidates = $derived(host && !isHidden('cohost') ? successors(people) : []);
  /** The list selects its first entry. If that person leaves, no other one takes the place unnoticed. */
  let chosen = $state<string>();

  function handOver(event: SubmitEvent): void {
    event.preventDefault();
    void task.run(async () => {
      await host?.makeHost(chosen ?? '');
      await meeting.session.leave();
    });
  }
</script>

<Dialog title={t('leaveQuestion')} {close}>
  {#if candidates.length > 0}
    <p>{t('lastHost')}</p>
    <form class="hand-over" onsubmit={handOver}>
      <Field label={t('newHost')}>
        <select name="successor" required bind:value={chosen}>
          {#each candidates as { identity, name } (identity)}
            <option value={identity}>{name}</option>
          {/each}
        </select>
      </Field>
      <button type="submit" class="secondary" data-control="hand-over" aria-busy={task.busy}>{t('handOverAndLeave')}</button>
    </form>
    <p class="note error" role="alert">{task.problem}</p>
  {/if}
  {#if host}
    <p>{t(isLast ? (keepsContent() ? 'contentStays' : 'leaveLast') : 'leaveOthers')}</p>
  {/if}
  {#if host && !isLast && (meeting.isLive || meeting.recording !== 'off')}
    <p><b>{t('leaveRecorded')}</b></p>
  {/if}
  <footer>
    {#if host?.mayEnd}
      <button type="button" class="secondary danger" onclick={() => (meeting.dialog = 'end')}>{t('endForAll')}</button>
    {:else}
      <button type="button" class="secondary" onclick={close}>{t('cancel')}</button>
    {/if}
    <button type="button" class="primary" data-control="leave-now" data-focus onclick={() => meeting.session.leave()}>{t('leave')}</button>
  </footer>
</Dialog>
