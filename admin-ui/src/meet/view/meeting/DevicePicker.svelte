<!-- The arrow beside "Mute" or "Camera", with a menu of the devices. -->
<script lang="ts">
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import Menu from '../../../shared/controls/Menu.svelte';
  import type { MenuItem } from '../../../shared/controls/menu';
  import { DEVICE_KINDS, type DeviceRole, deviceOrDefault, emptyListText } from '../../core/devices';
  import { canChooseSpeaker } from '../../devices';
  import { isHidden } from '../../hidden-parts';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting, control }: { meeting: Meeting; control: 'mic' | 'camera' } = $props();
  let anchor = $state<HTMLElement>();
  const label = $derived(t(control === 'mic' ? 'audioDevices' : 'videoDevices'));
  const roles = $derived<DeviceRole[]>(control === 'camera' ? ['videoinput'] : canChooseSpeaker() ? ['audioinput', 'audiooutput'] : ['audioinput']);
  const items = $derived<MenuItem[]>([...roles.flatMap(itemsOf), { name: 'settings', icon: 'settings', label: t('settings'), act: openSettings }]);

  function openSettings(): void {
    meeting.dialog = 'settings';
  }

  function itemsOf(role: DeviceRole): MenuItem[] {
    const { devices } = meeting;
    const group = t(DEVICE_KINDS[role]);
    const current = deviceOrDefault(devices.found[role], devices.inUse[role]);
    if (!current) return [{ name: role, group, icon: 'warning', label: t(emptyListText(devices.found, role)), act: openSettings }];
    return devices.found[role].map(({ id, label }) => {
      return { name: `${role}-${id}`, group, icon: 'check', label, isChecked: id === current.id, act: () => devices.choose(role, id) };
    });
  }

  function toggle({ currentTarget }: { currentTarget: HTMLElement }): void {
    anchor = anchor ? undefined : currentTarget;
    void meeting.devices.list();
  }
</script>

{#if !isHidden(control) && !isHidden('settings')}
  <IconButton class="device-picker" icon="up" {label} aria-haspopup="menu" aria-expanded={anchor !== undefined} onclick={toggle} />
  {#if anchor}
    <!-- The menu's place depends on its height. -->
    {#key items.length}
      <Menu {label} {anchor} {items} close={() => (anchor = undefined)} />
    {/key}
  {/if}
{/if}
