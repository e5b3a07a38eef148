<!-- Host controls: the permissions of everybody. -->
<script lang="ts">
  import Switch from '../../../shared/controls/Switch.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';
  import Permissions from './Permissions.svelte';

  let { meeting }: { meeting: Meeting } = $props();
</script>

<Panel {meeting} name="locks" label={t('hostControls')}>
  <div class="panel-body">
    <div class="panel-fields">
      <Permissions {meeting} />
      <p class="hint">{t('permissionsHint')}</p>
      {#if !meeting.isInBreakout && !meeting.isEncrypted}
        <Switch name="webinar" label={t('webinarMode')} on={meeting.room.webinar.isOn} set={on => meeting.room.webinar.turn(on)} />
        <p class="hint">{t('webinarHint')}</p>
      {/if}
    </div>
  </div>
</Panel>
