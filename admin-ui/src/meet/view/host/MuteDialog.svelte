<!-- The question before a host mutes everyone: whether people may unmute themselves afterwards. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Checkbox from '../../../shared/controls/Checkbox.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import type { Host } from '../../host';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { meeting, host, close }: { meeting: Meeting; host: Host; close: () => void } = $props();
  let mayUnmute = $state(untrack(() => meeting.room.rules.locks.may_unmute));

  function mute(): void {
    void meeting.notices.run(Promise.all([host.muteEveryone(), host.allowUnmute(mayUnmute)]));
    close();
  }
</script>

<Dialog title={t('muteEveryone')} {close}>
  <Checkbox label={t('mayUnmute')} bind:checked={mayUnmute} />
  <footer>
    <button type="button" class="primary" data-focus onclick={mute}><Icon name="micOff" />{t('muteEveryone')}</button>
  </footer>
</Dialog>
