<!-- The chat. It stays mounted while it is closed, and so keeps the user's draft. -->
<script lang="ts">
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import type { Chat } from '../../state/chat.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';
  import ChatComposer from './ChatComposer.svelte';
  import ChatLog from './ChatLog.svelte';

  let { meeting, chat }: { meeting: Meeting; chat: Chat } = $props();
  let composer: ChatComposer;

  function ondrop(event: DragEvent): void {
    event.preventDefault();
    composer.sendFiles(event.dataTransfer?.files ?? []);
  }
</script>

<Panel {meeting} name="chat" label={t('chat')} ondragover={event => event.preventDefault()} {ondrop}>
  {#snippet actions()}
    {#if chat.state.messages.length > 0}
      <IconButton icon="save" label={t('saveChat')} data-control="save-chat" onclick={() => chat.save()} />
    {/if}
  {/snippet}
  <div class="panel-body">
    {#if chat.state.messages.length === 0}
      <p class="empty">{t('noMessages')}</p>
    {:else if meeting.panel === 'chat'}
      <ChatLog {meeting} {chat} replied={() => composer.focus()} />
    {/if}
  </div>
  <ChatComposer {meeting} {chat} bind:this={composer} />
</Panel>
