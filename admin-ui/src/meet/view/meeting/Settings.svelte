<!-- The user's settings in the meeting: devices, sounds and appearance. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import Switch from '../../../shared/controls/Switch.svelte';
  import { applyTheme, theme } from '../../../shared/theme.svelte';
  import { PAGE_SIZES } from '../../core/layout';
  import { canChooseSpeaker } from '../../devices';
  import { noiseSuppression } from '../../noise.svelte';
  import { areSoundsOn, setSounds } from '../../sounds.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { digits, t } from '../../text';
  import BackgroundChoice from '../common/BackgroundChoice.svelte';
  import DeviceSelect from '../common/DeviceSelect.svelte';
  import Dialog from '../common/Dialog.svelte';
  import LanguageSelect from '../common/LanguageSelect.svelte';
  import SpokenLanguage from '../host/SpokenLanguage.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();

  function showStatistics(): void {
    meeting.showsStatistics = true;
    close();
  }

  $effect(() => void meeting.devices.list());
</script>

<Dialog title={t('settings')} {close}>
  {#if !meeting.me?.isViewer}
    <DeviceSelect devices={meeting.devices} of="audioinput" />
    {#if noiseSuppression.isAvailable}
      <Switch label={t('noiseSuppression')} on={noiseSuppression.isOn} set={on => noiseSuppression.set(on)} />
    {/if}
    <DeviceSelect devices={meeting.devices} of="videoinput" />
    <BackgroundChoice />
  {/if}
  {#if canChooseSpeaker()}
    <DeviceSelect devices={meeting.devices} of="audiooutput" />
  {/if}
  <Switch label={t('playSounds')} on={areSoundsOn()} set={async on => setSounds(on)} />
  <LanguageSelect />
  {#if meeting.host && meeting.captionService.available}
    <SpokenLanguage {meeting} />
  {/if}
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
