<!-- The user's settings in the meeting: devices, sounds and appearance. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import Switch from '../../../shared/controls/Switch.svelte';
  import { applyTheme, theme } from '../../../shared/theme.svelte';
  import { PAGE_SIZES } from '../../core/layout';
  import { type DeviceKind, deviceProblem } from '../../core/problems';
  import { openMicrophone } from '../../devices';
  import { noiseSuppression } from '../../noise.svelte';
  import { areSoundsOn, setSounds } from '../../sounds.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { digits, t } from '../../text';
  import BackgroundChoice from '../common/BackgroundChoice.svelte';
  import DeviceSelect from '../common/DeviceSelect.svelte';
  import Dialog from '../common/Dialog.svelte';
  import LanguageSelect from '../common/LanguageSelect.svelte';
  import MicrophoneTest from '../common/MicrophoneTest.svelte';
  import OperatorLinks from '../common/OperatorLinks.svelte';
  import SpeakerTest from '../common/SpeakerTest.svelte';
  import SpokenLanguage from '../host/SpokenLanguage.svelte';

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  const { inUse } = $derived(meeting.devices);

  const failed = (kind: DeviceKind, error: string): void => meeting.notices.problem(deviceProblem(kind, error));

  function showStatistics(): void {
    meeting.showsStatistics = true;
    close();
  }

  $effect(() => void meeting.devices.list());
</script>

<Dialog title={t('settings')} {close}>
  {#if !meeting.me?.isViewer}
    <DeviceSelect devices={meeting.devices} of="audioinput" />
    <MicrophoneTest open={() => openMicrophone(inUse.audioinput)} speaker={inUse.audiooutput} {failed} />
    {#if noiseSuppression.isAvailable}
      <Switch label={t('noiseSuppression')} on={noiseSuppression.isOn} set={on => noiseSuppression.set(on)} />
    {/if}
    <DeviceSelect devices={meeting.devices} of="videoinput" />
    <BackgroundChoice />
  {/if}
  <SpeakerTest devices={meeting.devices} speaker={inUse.audiooutput} {failed} />
  <div>
    <Switch name="save-data" label={t('saveData')} on={meeting.stage.savesData} set={on => meeting.saveData(on)} />
    <p class="note">{t('saveDataHint')}</p>
  </div>
  {#if !meeting.me?.isViewer}
    <Switch name="hide-self" label={t('hideSelf')} on={meeting.stage.hidesSelf} set={async on => meeting.stage.hideSelf(on)} />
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
  <OperatorLinks />
</Dialog>
