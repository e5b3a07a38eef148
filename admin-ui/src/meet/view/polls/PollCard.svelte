<!-- One poll, with the user's selection and the results. -->
<script lang="ts">
  import type { Poll } from '../../../api/room';
  import { share } from '../../core/polls';
  import type { Notices } from '../../state/notices.svelte';
  import type { Polls } from '../../state/polls.svelte';
  import { Task } from '../../state/task.svelte';
  import { digits, t } from '../../text';

  let { poll, polls, notices }: { poll: Poll; polls: Polls; notices: Notices } = $props();
  const task = new Task();
  const selection = $derived(poll.closed ? (poll.choices ?? []) : polls.selection(poll));
  const isSent = $derived(poll.choices !== null && selection.toSorted().join() === poll.choices.toSorted().join());
  const rules = $derived(
    [poll.closed && t('pollClosed'), poll.anonymous && t('pollAnonymous'), poll.secret && !poll.closed && t('pollSecret')].filter(Boolean),
  );

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    if (!isSent) void task.run(() => notices.run(polls.vote(poll)));
  }

  function askToDelete(): void {
    const [all, deleted] = [polls, poll];
    notices.question = { title: t('deletePollQuestion'), verb: t('delete'), act: () => all.delete(deleted) };
  }
</script>

<form class="poll" data-poll={poll.id} {onsubmit}>
  <fieldset>
    <legend dir="auto">{poll.question}</legend>
    {#each poll.options as option, index (index)}
      {const result = $derived(poll.results?.[index])}
      {const names = $derived(result?.names.join(', '))}
      <label class="poll-option" title={names || undefined} style:--share={share(poll, index)}>
        <input
          type={poll.multiple ? 'checkbox' : 'radio'}
          name="poll-{poll.id}"
          checked={selection.includes(index)}
          disabled={poll.closed}
          onchange={event => polls.select(poll, index, event.currentTarget.checked)}
        >
        <span class="poll-text" dir="auto">{option}</span>
        {#if result}
          <span class="poll-votes" role="img" aria-label={t('votesNumber', { count: result.votes })}>{digits(result.votes)}</span>
          <!-- Also without names: the first vote of somebody else would move the options. -->
          {#if !poll.anonymous}
            <span class="poll-names" dir="auto" aria-live="off">{names}</span>
          {/if}
        {/if}
      </label>
    {/each}
  </fieldset>
  <p class="poll-rules"><bdi>{poll.author}</bdi>{rules.map(rule => ` · ${rule}`).join('')}</p>
  <p class="poll-rules" aria-live="off">{t('votersNumber', { count: poll.voters })}</p>
  <div class="poll-buttons">
    {#if !poll.closed}
      <button type="submit" class={isSent ? 'secondary' : 'primary'} disabled={selection.length === 0} aria-disabled={isSent} aria-busy={task.busy}>
        {t(poll.choices === null ? 'vote' : isSent ? 'voted' : 'changeVote')}
      </button>
    {/if}
    {#if poll.manages}
      {#if !poll.closed}
        <button type="button" class="secondary" onclick={() => notices.run(polls.close(poll))}>{t('closePoll')}</button>
      {/if}
      <button type="button" class="secondary" onclick={askToDelete}>{t('delete')}</button>
    {/if}
  </div>
</form>
