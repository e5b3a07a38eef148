<!-- A card for each lost device, which offers a replacement as soon as there is one. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { DEVICE_KINDS, deviceOrDefault } from '../../core/devices';
  import type { DeviceWatch } from '../../state/device-watch.svelte';
  import { t } from '../../text';

  let { devices }: { devices: DeviceWatch } = $props();

  $effect(() => devices.start());
</script>

{#each devices.losses as [role, { id, wasOn }] (role)}
  {const device = $derived(t(DEVICE_KINDS[role]))}
  {const offer = $derived(deviceOrDefault(devices.found[role], id))}
  {const isPlaying = $derived(role === 'audiooutput' && offer === deviceOrDefault(devices.found[role], devices.inUse[role]))}
  <div class="stage-card device-loss" role="alert" data-card={DEVICE_KINDS[role]}>
    <Icon name="warning" />
    <div>
      {#if devices.found.hidden.includes(role)}
        <p>{t('deviceBlocked', { device })}</p>
      {:else if !offer}
        <p>{t('deviceLost', { device })} {t('connectDevice')}</p>
      {:else if isPlaying}
        <p>{t('deviceLost', { device })} {t('soundPlaysOn', { name: offer.label })}</p>
      {:else}
        <p>{t('deviceLost', { device })}</p>
        <button type="button" class="primary slim" onclick={() => devices.choose(role, offer.id, wasOn)}>
          {t(wasOn ? 'turnOnDevice' : 'useDevice', { name: offer.label })}
        </button>
      {/if}
    </div>
    <IconButton icon="close" label={t('dismiss')} onclick={() => devices.losses.delete(role)} />
  </div>
{/each}
