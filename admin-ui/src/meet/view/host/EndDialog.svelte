<!-- The question before a host ends the meeting, with the offer to save what ends with it. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import { SvelteSet } from 'svelte/reactivity';
  import Confirm from '../../../shared/controls/Confirm.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { keepsContent } from '../../retention.svelte';
  import { loadVersions } from '../../state/documents.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  const { chat, polls, documents } = $derived(meeting.room);
  const task = new Task();
  /** Documents that turn out to be empty. Their buttons stay in place, so that "End" does not move under the pointer. */
  const blank = new SvelteSet<string>();
  const saved = new SvelteSet<string>();
  const offers = $derived([
    { name: 'notes', label: t('saveNotes'), isEmpty: blank.has('notes'), save: () => documents.save('notes') },
    { name: 'whiteboard', label: t('saveWhiteboard'), isEmpty: blank.has('whiteboard'), save: () => documents.save('whiteboard') },
    { name: 'chat', label: t('saveChat'), isEmpty: chat.state.messages.length === 0, save: async () => chat.save() },
    { name: 'polls', label: t('saveResults'), isEmpty: polls.all.length === 0, save: async () => polls.save() },
  ]);

  function end(): void {
    // The content would be gone before its file is complete.
    if (task.busy) return;
    if (meeting.host) void meeting.notices.run(meeting.host.endForAll());
    close();
  }

  /** The main room offers the work of a group once its room has closed. */
  async function saveOpenRooms(): Promise<void> {
    if (await meeting.breakouts.ask('breakouts/close', {})) meeting.dialog = 'group-work';
  }

  onMount(() => {
    for (const name of ['notes', 'whiteboard'] as const) {
      const check = async (): Promise<unknown> => (await loadVersions()).isBlank(await documents.read(name)) && blank.add(name);
      check().catch((error: unknown) => console.warn(`reading the ${name} failed`, error));
    }
  });
</script>

<Confirm
  title={t('endForAllQuestion')}
  text={t(keepsContent() ? 'contentStays' : 'saveBeforeEnd')}
  verb={t('endForAll')}
  cancel={t('cancel')}
  act={end}
  {close}
>
  <div class="offers" aria-busy={task.busy}>
    {#each offers.filter(({ name }) => !meeting.isEncrypted || name === 'chat') as { name, label, isEmpty, save } (name)}
      <button type="button" class="secondary" data-save={name} disabled={isEmpty} onclick={() => task.run(() => save().then(() => saved.add(name)))}>
        <Icon name={saved.has(name) ? 'check' : 'save'} />{label}
      </button>
    {/each}
    {#if meeting.breakouts.plan.open && !meeting.isEncrypted}
      <button type="button" class="secondary whole-row" data-save="open-rooms" onclick={saveOpenRooms}>
        <Icon name="save" />{t('closeRoomsAndSave')}
      </button>
    {:else if meeting.breakouts.work.length > 0}
      <button type="button" class="secondary" onclick={() => (meeting.dialog = 'group-work')}><Icon name="save" />{t('groupWork')}</button>
    {/if}
  </div>
  <p class="note error" role="alert">{task.problem}</p>
</Confirm>
