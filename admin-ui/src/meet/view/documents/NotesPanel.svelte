<!-- The shared notes of one room. The editor is loaded when they are first opened, and stays until the user leaves the room. -->
<script lang="ts">
  import { onDestroy, untrack } from 'svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import type { NotesEditor } from '../../notes-editor';
  import type { Meeting } from '../../state/meeting.svelte';
  import type { Room } from '../../state/room.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';
  import VersionsDialog from './VersionsDialog.svelte';

  let { meeting, room }: { meeting: Meeting; room: Room } = $props();
  const { documents, context } = $derived(room);
  const mayWrite = $derived(meeting.may.sendData && !meeting.isLocked('notes'));
  const status = $derived(documents.typist ? t('isWriting', { name: documents.typist }) : meeting.isLocked('notes') ? t('notesLocked') : '');
  let field: HTMLTextAreaElement;
  let editor: Promise<NotesEditor | undefined> | undefined;
  let isLoaded = $state(false);
  let showsVersions = $state(false);

  async function load(): Promise<NotesEditor | undefined> {
    const module = await import('../../notes-editor').catch(() => undefined);
    if (!module) {
      editor = undefined;
      context.notices.problem(t('partNotLoaded'));
    }
    if (!module || !context.isCurrent()) return undefined;
    const full = (): void => context.notices.problem(t('notesFull'));
    const loaded = module.notesEditor(field, { shared: context.channel, mayWrite: () => mayWrite, full, loaded: () => (isLoaded = true) });
    documents.attach('notes', loaded);
    return loaded;
  }

  $effect(() => {
    // Also when others are typing: the page cannot load the editor after its node has died.
    if (meeting.panel === 'notes' || documents.typist) editor ??= untrack(load);
  });
  onDestroy(() => void editor?.then(loaded => loaded?.close()));
</script>

<Panel {meeting} name="notes" label={t('notes')}>
  {#snippet actions()}
    {#if meeting.host}
      <IconButton icon="history" label={t('versionHistory')} onclick={() => (showsVersions = true)} />
    {/if}
    <IconButton icon="save" label={t('saveNotes')} onclick={() => context.notices.run(documents.save('notes'))} />
  {/snippet}
  <textarea
    class="notes-text"
    dir="auto"
    data-focus
    aria-label={t('sharedNotes')}
    placeholder={t('notesEmpty')}
    readonly={!isLoaded || !mayWrite}
    bind:this={field}
  ></textarea>
  <p class="notes-writer">{status}</p>
</Panel>
{#if showsVersions}
  <VersionsDialog {room} name="notes" close={() => (showsVersions = false)} />
{/if}
