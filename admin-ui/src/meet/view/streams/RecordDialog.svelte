<!-- The dialog before a recording: its layout, who may watch it, and what it will not contain. -->
<script lang="ts">
  import Checkbox from '../../../shared/controls/Checkbox.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { recall, remember } from '../../../shared/store';
  import { LAYOUTS } from '../../recording';
  import type { Meeting } from '../../state/meeting.svelte';
  import { Task } from '../../state/task.svelte';
  import { currentLocale, t } from '../../text';
  import Dialog from '../common/Dialog.svelte';
  import LayoutSelect from './LayoutSelect.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  const task = new Task();
  const encrypted = $derived(meeting.session.encryptedPeople());
  let layout = $state(LAYOUTS.find(name => name === recall('recording.layout')) ?? 'speaker');
  let isShared = $state(false);

  async function start(): Promise<void> {
    remember('recording.layout', layout);
    await meeting.session.startRecording(layout, isShared);
    if (meeting.dialog === 'record') close();
  }
</script>

<Dialog title={t('recordMeeting')} {close}>
  <LayoutSelect name="layout" layouts={LAYOUTS} bind:value={layout} />
  <Checkbox name="share" label={t('shareRecording')} bind:checked={isShared} />
  <p class="note">{t('recordingContent')}</p>
  {#if encrypted.length > 0}
    <p class="note">{t('notRecorded', { names: new Intl.ListFormat(currentLocale()).format(encrypted) })}</p>
  {/if}
  <footer>
    <button type="button" class="primary" data-control="start-recording" data-focus aria-busy={task.busy} onclick={() => task.run(start)}>
      <Icon name="record" />{t('startRecording')}
    </button>
  </footer>
</Dialog>
