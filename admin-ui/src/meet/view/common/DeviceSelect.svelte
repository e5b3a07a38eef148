<!-- The choice of a microphone, camera or speaker. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import { DEVICE_KINDS, type DeviceRole, deviceOrDefault, emptyListText } from '../../core/devices';
  import type { DeviceWatch } from '../../state/device-watch.svelte';
  import { t } from '../../text';

  let { devices, of: role }: { devices: DeviceWatch; of: DeviceRole } = $props();
  const value = $derived(deviceOrDefault(devices.found[role], devices.inUse[role])?.id ?? '');
</script>

<Field label={t(DEVICE_KINDS[role])}>
  <select {value} disabled={!value} onchange={event => devices.choose(role, event.currentTarget.value)}>
    {#each devices.found[role] as { id, label } (id)}
      <option value={id}>{label}</option>
    {:else}
      <option value="">{t(emptyListText(devices.found, role))}</option>
    {/each}
  </select>
</Field>
