<!-- The user's settings in the meeting: devices, sounds and appearance. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import Switch from '../../../shared/controls/Switch.svelte';
  import { remember } from '../../../shared/store';
  import { applyTheme, theme } from '../../../shared/theme.svelte';
  import { PAGE_SIZES } from '../../core/layout';
  import { canChooseSpeaker, type Devices, listDevices } from '../../devices';
  import { noiseSuppression } from '../../noise.svelte';
  import type { DeviceRole } from '../../session';
  import { areSoundsOn, setSounds } from '../../sounds.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { digits, t } from '../../text';
  import BackgroundChoice from '../common/BackgroundChoice.svelte';
  import DeviceSelect from '../common/DeviceSelect.svelte';
  import Dialog from '../common/Dialog.svelte';
  import LanguageSelect from '../common/LanguageSelect.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  let found = $state.raw<Devices>({ audioinput: [], videoinput: [], audiooutput: [] });
  const chosen = $state<Partial<Record<DeviceRole, string>>>({});

  async function list(): Promise<void> {
    found = await listDevices();
    for (const role of ['audioinput', 'videoinput', 'audiooutput'] as const) chosen[role] = meeting.session.device(role);
  }

  function choose(role: DeviceRole, id: string): void {
    chosen[role] = id;
    remember(`device.${role}`, id);
    void meeting.session.setDevice(role, id).then(list);
  }

  function showStatistics(): void {
    meeting.showsStatistics = true;
    close();
  }

  void list();
  $effect(() => {
    navigator.mediaDevices?.addEventListener('devicechange', list);
    return () => navigator.mediaDevices?.removeEventListener('devicechange', list);
  });
</script>

{#snippet device(kind: 'microphone' | 'camera' | 'speaker', role: DeviceRole)}
  <DeviceSelect {kind} devices={found[role]} chosen={chosen[role]} choose={id => choose(role, id)} />
{/snippet}

<Dialog title={t('settings')} {close}>
  {#if !meeting.me?.isViewer}
    {@render device('microphone', 'audioinput')}
    {#if noiseSuppression.isAvailable}
      <Switch label={t('noiseSuppression')} on={noiseSuppression.isOn} set={on => noiseSuppression.set(on)} />
    {/if}
    {@render device('camera', 'videoinput')}
    <BackgroundChoice />
  {/if}
  {#if canChooseSpeaker()}
    {@render device('speaker', 'audiooutput')}
  {/if}
  <Switch label={t('playSounds')} on={areSoundsOn()} set={async on => setSounds(on)} />
  <LanguageSelect />
  <Field label={t('theme')}>
    <select bind:value={theme, applyTheme}>
      <option value="auto">{t('themeSystem')}</option>
      <option value="light">{t('themeLight')}</option>
      <option value="dark">{t('themeDark')}</option>
    </select>
  </Field>
  <Field label={t('tilesOnPage')}>
    <select bind:value={() => meeting.stage.pageSize, size => meeting.stage.choosePageSize(size)}>
      {#each PAGE_SIZES as size (size)}
        <option value={size}>{digits(size)}</option>
      {/each}
    </select>
  </Field>
  <footer>
    <button type="button" class="secondary" onclick={() => (meeting.dialog = 'shortcuts')}><Icon name="keyboard" />{t('shortcuts')}</button>
    <button type="button" class="secondary" onclick={showStatistics}><Icon name="chart" />{t('statistics')}</button>
  </footer>
</Dialog>
