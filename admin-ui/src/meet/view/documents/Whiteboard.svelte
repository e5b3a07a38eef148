<!-- The whiteboard of one room, over the stage. Excalidraw is loaded when it is first opened, and stays until the user leaves the room. -->
<script lang="ts">
  import { onDestroy, untrack } from 'svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { isOfficeDocument } from '../../core/office';
  import { isHidden } from '../../hidden-parts';
  import { convertDocument } from '../../office';
  import type { Meeting } from '../../state/meeting.svelte';
  import type { Room } from '../../state/room.svelte';
  import { Task } from '../../state/task.svelte';
  import { baseOf, language, t } from '../../text';
  import type { Pointer, Whiteboard } from '../../whiteboard/board';
  import { pagePictures } from '../../whiteboard/pdf';
  import { chooseFiles, DOCUMENT } from '../common/choose-files';
  import VersionsDialog from './VersionsDialog.svelte';

  /** Topic of the participants' pointers, which are JSON. */
  const POINTER_TOPIC = 'starling.pointer';
  /** Shortest time between two positions of the user's pointer, milliseconds. */
  const POINTER_MS = 60;
  /** Excalidraw's names of the page's languages. */
  const LANGUAGES = 'de-DE es-ES fr-FR it-IT nl-NL pl-PL pt-BR tr-TR ru-RU hi-IN zh-CN ja-JP ar-SA'.split(' ');

  let { meeting, room }: { meeting: Meeting; room: Room } = $props();
  const { session, channel, notices, title, nameOf, isCurrent } = $derived(room.context);
  const mayWrite = $derived(meeting.may.sendData && !meeting.isLocked('whiteboard'));
  let canvas: HTMLElement;
  let board = $state.raw<Whiteboard>();
  let isLoading = false;
  let pointedAt = 0;
  let progress = $state('');
  let showsVersions = $state(false);
  const isPresented = $derived(room.presentation.shown?.kind === 'whiteboard');
  const presenting = new Task();

  function pointed(pointer: Pointer): void {
    if (Date.now() - pointedAt < POINTER_MS || !mayWrite) return;
    pointedAt = Date.now();
    channel.broadcast(POINTER_TOPIC, pointer);
  }

  async function load(): Promise<void> {
    if (isLoading) return;
    isLoading = true;
    const module = await import('../../whiteboard/board').catch(() => undefined);
    if (!module) {
      [isLoading, meeting.showsWhiteboard] = [false, false];
      notices.problem(t('partNotLoaded'));
    }
    if (!module || !isCurrent()) return;
    const loaded = module.whiteboard(canvas, {
      shared: channel,
      name: title,
      mayWrite: () => mayWrite,
      language: () => LANGUAGES.find(code => baseOf(code) === baseOf(language())) ?? 'en',
      menuLabel: () => t('more'),
      full: () => notices.problem(t('whiteboardFull')),
      pointed,
      upload: file => session.sendFile(file, () => undefined, 'whiteboard'),
      download: file => session.readFile(file),
      pictureFailed: () => notices.problem(t('pictureFailed')),
    });
    channel.onBroadcast(POINTER_TOPIC, (pointer, identity) => loaded.point(identity, nameOf(identity), pointer as Pointer));
    room.documents.attach('whiteboard', loaded);
    board = loaded;
  }

  /** A document as a PDF, or the message for the user. */
  async function asPdf(file: File): Promise<File | string> {
    if (!isOfficeDocument(file.name)) return file;
    notices.inform(t('convertingFile', { file: file.name }));
    const converted = await convertDocument(session, file, 'whiteboard');
    return typeof converted === 'string' ? converted : new File([converted.content], file.name);
  }

  async function addDocument(file: File): Promise<void> {
    const pdf = await asPdf(file);
    const pages = typeof pdf === 'string' ? pdf : await pagePictures(pdf, (page, all) => (progress = t('pdfPage', { page, pages: all })));
    progress = '';
    if (typeof pages === 'string') notices.problem(pages);
    else board?.addPages(pages);
  }

  async function togglePresenting(): Promise<void> {
    if (isPresented) return room.presentation.stop();
    if (meeting.isLocked('screen')) return notices.problem(t('screenLocked'));
    const video = board?.capture();
    if (video) await room.presentation.showWhiteboard(video);
  }

  function ondropcapture(event: DragEvent): void {
    const file = event.dataTransfer?.files[0];
    if (!file || !mayWrite || !(file.type === 'application/pdf' || isOfficeDocument(file.name))) return;
    // Excalidraw would refuse the file.
    event.preventDefault();
    event.stopPropagation();
    void addDocument(file);
  }

  $effect(() => {
    if (!meeting.showsWhiteboard) return;
    canvas.querySelector<HTMLElement>('.excalidraw')?.focus();
    void untrack(load);
  });
  $effect(() => {
    if (isPresented && !meeting.showsWhiteboard) untrack(() => room.presentation.stop());
  });
  // Runs again when the language or the permission changes, which `draw` reads.
  $effect(() => board?.draw());
  onDestroy(() => board?.close());
</script>

<section class="sheet whiteboard" aria-label={t('whiteboard')} hidden={!meeting.showsWhiteboard} {ondropcapture}>
  <header class="panel-head">
    <h2>{t('whiteboard')}</h2>
    <span class="sheet-note"
      >{meeting.isLocked('whiteboard')
        ? t('whiteboardLocked')
        : !isPresented && (meeting.recording !== 'off' || meeting.isLive)
          ? t('whiteboardNotCaptured')
          : ''}</span
    >
    {#if !meeting.me?.isViewer && !isHidden('present')}
      <button
        type="button"
        class={['secondary slim', { danger: isPresented }]}
        disabled={!board}
        aria-busy={presenting.busy}
        onclick={() => presenting.run(togglePresenting)}
      >
        <Icon name="slides" />{t(isPresented ? 'stopPresenting' : 'present')}
      </button>
    {/if}
    {#if mayWrite}
      <button type="button" class="secondary slim" disabled={!board} onclick={() => chooseFiles(DOCUMENT, addDocument)}>
        <Icon name="file" />{progress || t('addDocument')}
      </button>
    {/if}
    {#if meeting.host}
      <IconButton icon="history" label={t('versionHistory')} onclick={() => (showsVersions = true)} />
    {/if}
    <IconButton icon="close" label={t('closeWhiteboard')} onclick={() => meeting.toggleWhiteboard()} />
  </header>
  <div class="whiteboard-canvas" bind:this={canvas}></div>
</section>
{#if showsVersions}
  <VersionsDialog {room} name="whiteboard" close={() => (showsVersions = false)} />
{/if}
