<!-- The dialog in which the user changes their own name. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import { remember } from '../../../shared/store';
  import type { Meeting } from '../../state/meeting.svelte';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  const task = new Task();
  let name = $state(untrack(() => meeting.me?.plainName ?? meeting.me?.name ?? ''));
  let problem = $state('');

  async function rename(next: string): Promise<void> {
    try {
      await meeting.session.rename(next);
      remember('name', next);
      close();
    } catch (error) {
      const isTooLong = error instanceof Error && error.message.includes('exceeds the limit');
      problem = t(isTooLong ? 'yourNameTooLong' : 'serverSlow');
    }
  }

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    problem = name.trim() ? '' : t('enterName');
    if (!problem) void task.run(() => rename(name.trim()));
  }
</script>

<Dialog title={t('changeName')} {close}>
  <form novalidate {onsubmit}>
    <Field label={t('yourName')}><input type="text" name="name" dir="auto" autocomplete="name" maxlength="60" data-focus bind:value={name}></Field>
    <footer>
      <p class="note error" role="alert">{problem}</p>
      <button type="submit" class="primary" aria-busy={task.busy}>{t('save')}</button>
    </footer>
  </form>
</Dialog>
