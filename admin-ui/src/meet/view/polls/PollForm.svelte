<!-- The form for a new poll. It stays open with its texts if the server refuses the poll. -->
<script lang="ts">
  import { tick } from 'svelte';
  import Checkbox from '../../../shared/controls/Checkbox.svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import { type NewPoll, OPTION_MAX, OPTIONS_MAX, QUESTION_MAX } from '../../core/polls';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { create, close }: { create: (poll: NewPoll) => Promise<void>; close: () => void } = $props();
  const task = new Task();
  const poll = $state({ question: '', options: ['', ''], multiple: false, anonymous: false, secret: false });
  let options: HTMLElement;

  async function addOption(): Promise<void> {
    poll.options.push('');
    await tick();
    options.querySelector<HTMLElement>('input:last-of-type')?.focus();
  }

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    void task.run(() =>
      create({ ...poll, question: poll.question.trim(), options: poll.options.map(option => option.trim()).filter(Boolean) }).then(close),
    );
  }
</script>

<Dialog title={t('newPoll')} {close}>
  <form {onsubmit}>
    <Field label={t('question')}
      ><textarea rows="2" maxlength={QUESTION_MAX} required dir="auto" data-focus bind:value={poll.question}></textarea></Field
    >
    <div class="field" bind:this={options}>
      {#each poll.options.keys() as index (index)}
        {const label = $derived(t('optionNumber', { number: index + 1 }))}
        <input
          type="text"
          maxlength={OPTION_MAX}
          required={index < 2}
          dir="auto"
          aria-label={label}
          placeholder={label}
          bind:value={poll.options[index]}
        >
      {/each}
    </div>
    {#if poll.options.length < OPTIONS_MAX}
      <button type="button" class="secondary" onclick={addOption}>{t('addOption')}</button>
    {/if}
    <div>
      <Checkbox label={t('severalAnswers')} bind:checked={poll.multiple} />
      <Checkbox label={t('anonymousVotes')} bind:checked={poll.anonymous} />
      <Checkbox label={t('resultsAtEnd')} bind:checked={poll.secret} />
    </div>
    <p class="note error" role="alert">{task.problem}</p>
    <footer><button type="submit" class="primary" aria-busy={task.busy}>{t('startPoll')}</button></footer>
  </form>
</Dialog>
