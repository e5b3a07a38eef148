<!-- The choice of a microphone, camera or speaker. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import type { Device } from '../../devices';
  import { t } from '../../text';

  interface Props {
    kind: 'microphone' | 'camera' | 'speaker';
    devices: readonly Device[];
    chosen: string | undefined;
    choose: (id: string) => void;
  }

  let { kind, devices, chosen, choose }: Props = $props();
  const value = $derived((devices.find(({ id }) => id === chosen) ?? devices[0])?.id ?? '');
</script>

<Field label={t(kind)}>
  <select {value} disabled={devices.length === 0} onchange={event => choose(event.currentTarget.value)}>
    {#each devices as { id, label } (id)}
      <option value={id}>{label}</option>
    {:else}
      <option value="">{t('noDevice')}</option>
    {/each}
  </select>
</Field>
