<!-- The questions of a webinar, and the field for a new one. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { inOrder, QUESTION_MAX } from '../../core/questions';
  import type { Meeting } from '../../state/meeting.svelte';
  import { Task } from '../../state/task.svelte';
  import type { Webinar } from '../../state/webinar.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';
  import QuestionCard from './QuestionCard.svelte';

  let { meeting, webinar }: { meeting: Meeting; webinar: Webinar } = $props();
  const task = new Task();
  let draft = $state('');
  /** The order while the pointer is over the list, so that the votes of others move no button away. */
  let held = $state.raw<readonly string[]>([]);

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    const text = draft;
    if (!text.trim()) return;
    void task.run(async () => {
      await webinar.ask(text);
      if (draft === text) draft = '';
    });
  }

  $effect(() => untrack(() => webinar.watch()));
</script>

<Panel {meeting} name="questions" label={t('questions')}>
  <div class="panel-body">
    <ul class="polls questions" onpointerenter={() => (held = webinar.questions.map(({ id }) => id))} onpointerleave={() => (held = [])}>
      {#each inOrder(webinar.questions, held) as question (question.id)}
        <QuestionCard {meeting} {webinar} {question} />
      {:else}
        <li class="empty">{t('noQuestions')}</li>
      {/each}
    </ul>
  </div>
  {#if webinar.isOn && meeting.may.sendData}
    <form class="panel-foot" {onsubmit}>
      {#if task.problem}
        <p class="error" role="alert">{task.problem}</p>
      {/if}
      <div class="field question-field">
        <input
          type="text"
          dir="auto"
          maxlength={QUESTION_MAX}
          aria-label={t('askQuestion')}
          placeholder={t('askQuestion')}
          data-focus
          bind:value={draft}
        >
        <IconButton type="submit" icon="send" label={t('sendQuestion')} aria-busy={task.busy} />
      </div>
    </form>
  {/if}
</Panel>
