<!-- Earlier versions of the notes or the whiteboard, which a host previews and restores. -->
<script lang="ts">
  import { onDestroy, onMount } from 'svelte';
  import type { Doc } from 'yjs';
  import type { DocumentName, ListedVersion } from '../../../api/room';
  import Field from '../../../shared/controls/Field.svelte';
  import { requestProblem } from '../../request-problem';
  import { loadVersions } from '../../state/documents.svelte';
  import type { Room } from '../../state/room.svelte';
  import { Task } from '../../state/task.svelte';
  import { currentLocale, t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { room, name, close }: { room: Room; name: DocumentName; close: () => void } = $props();
  const task = new Task();
  const times = $derived(new Intl.DateTimeFormat(currentLocale(), { timeStyle: 'medium' }));
  let versions = $state.raw<readonly ListedVersion[]>();
  let selected = $state('');
  let preview = $state.raw<{ readonly doc: Doc; readonly text: string; readonly picture: string }>();

  const failed = (error: unknown): void => {
    task.problem = requestProblem(error);
  };

  function forgetPreview(): void {
    URL.revokeObjectURL(preview?.picture ?? '');
    preview = undefined;
  }

  async function select(id: string): Promise<void> {
    selected = id;
    forgetPreview();
    const [doc, { isBlank, notesOf }] = await Promise.all([room.documents.read(name, id), loadVersions()]);
    const picture = name === 'whiteboard' && !isBlank(doc) ? await room.documents.picture(doc) : undefined;
    if (id === selected) preview = { doc, text: notesOf(doc), picture: picture ? URL.createObjectURL(picture) : '' };
  }

  async function list(): Promise<void> {
    ({ versions } = await room.context.channel.request('documents/versions', { document: name }));
    if (versions[0]) await select(versions[0].id);
  }

  async function restore(doc: Doc): Promise<void> {
    await room.documents.restore(name, doc);
    room.context.notices.inform(t('versionRestored'));
    close();
  }

  onMount(() => void list().catch(failed));
  onDestroy(forgetPreview);
</script>

<Dialog title={t('versionHistory')} wide {close}>
  {#if versions?.length === 0}
    <p class="note">{t('noVersions')}</p>
  {:else if versions}
    <Field label={t('version')}>
      <select bind:value={() => selected, id => select(id).catch(failed)}>
        {#each versions as { id, at, names } (id)}
          <option value={id}>{[times.format(at), names.join(', ')].filter(Boolean).join(' · ')}</option>
        {/each}
      </select>
    </Field>
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <!-- biome-ignore lint/a11y/noNoninteractiveTabindex: keyboard users scroll the preview. -->
    <section class="version" aria-label={t('preview')} aria-busy={!preview || undefined} tabindex="0">
      {#if preview?.picture}
        <img src={preview.picture} alt={t('whiteboard')}>
      {:else}
        <p dir="auto">{preview?.text}</p>
      {/if}
    </section>
    <footer>
      <button
        type="button"
        class="primary"
        disabled={!preview}
        aria-busy={task.busy}
        onclick={() => task.run(async () => preview && restore(preview.doc))}
      >
        {t('restoreVersion')}
      </button>
    </footer>
  {/if}
  <p class="note error" role="alert">{task.problem}</p>
</Dialog>
