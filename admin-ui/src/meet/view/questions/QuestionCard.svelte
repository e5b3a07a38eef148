<!-- One question, with its votes and the controls of a host. -->
<script lang="ts">
  import type { Question } from '../../../api/room';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { isPublishing } from '../../core/people';
  import type { Meeting } from '../../state/meeting.svelte';
  import type { Webinar } from '../../state/webinar.svelte';
  import { digits, t } from '../../text';
  import { inviteOnStage } from '../people/person-actions';
  import StageMark from '../people/StageMark.svelte';

  let { meeting, webinar, question }: { meeting: Meeting; webinar: Webinar; question: Question } = $props();
  const { notices } = $derived(meeting);
  const person = $derived(meeting.people.find(({ identity }) => identity === question.identity));
  /** A member of the audience is not in the list, and is a viewer. */
  const isByViewer = $derived(person?.isViewer ?? true);

  function askToDelete(): void {
    const [all, deleted] = [webinar, question];
    notices.question = { title: t('deleteQuestionQuestion'), verb: t('delete'), act: () => all.delete(deleted) };
  }
</script>

<li class={['poll question', { answered: question.answered }]}>
  <p class="poll-text" dir="auto">{question.text}</p>
  <p class="poll-rules"><bdi>{question.author}</bdi>{question.answered ? ` · ${t('answered')}` : ''}</p>
  <div class="poll-buttons">
    <button
      type="button"
      class={question.voted ? 'primary' : 'secondary'}
      aria-label="{t('upvote')}, {t('votesNumber', { count: question.votes })}"
      aria-pressed={question.voted}
      disabled={question.answered}
      onclick={() => notices.run(webinar.toggleVote(question))}
    >
      <Icon name="like" />{digits(question.votes)}
    </button>
    {#if meeting.host}
      {const { identity, author: name } = $derived(question)}
      <button type="button" class="secondary" onclick={() => notices.run(webinar.toggleAnswered(question))}>
        {t(question.answered ? 'reopenQuestion' : 'markAnswered')}
      </button>
      <button type="button" class="secondary" onclick={askToDelete}>{t('delete')}</button>
      {#if identity && webinar.stage.has(identity)}
        <StageMark isPublishing={person !== undefined && isPublishing(person)} />
      {:else if identity && isByViewer && webinar.isOn && !question.answered}
        <button type="button" class="secondary" onclick={() => inviteOnStage(meeting, { identity, name })}>{t('inviteOnStage')}</button>
      {/if}
    {/if}
  </div>
</li>
