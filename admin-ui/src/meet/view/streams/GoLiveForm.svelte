<!-- The fields of a new live stream. Neither the key nor the server's URL, which may contain it, is stored. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import { recall, remember } from '../../../shared/store';
  import { DESTINATIONS, streamUrl } from '../../core/streams';
  import { LAYOUTS, type RecordingLayout } from '../../recording';
  import { t } from '../../text';
  import LayoutSelect from './LayoutSelect.svelte';

  const VIDEO_LAYOUTS = LAYOUTS.filter(name => name !== 'audio-only');

  /** `start` gets no URL for the watch page. `server` outlives the form, for a second attempt. */
  let {
    id,
    isWebinar,
    server = $bindable(),
    start,
  }: { id: string; isWebinar: boolean; server: string; start: (url: string | undefined, layout: RecordingLayout) => void } = $props();
  const names = $derived({ youtube: 'YouTube', twitch: 'Twitch', facebook: 'Facebook', custom: t('otherServer'), watch: t('watchPage') });
  let destination = $state(DESTINATIONS.find(name => name === (isWebinar ? 'watch' : recall('stream.destination'))) ?? DESTINATIONS[0]);
  let layout = $state<RecordingLayout>(VIDEO_LAYOUTS.find(name => name === recall('stream.layout')) ?? 'speaker');
  let key = $state('');

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    remember('stream.destination', destination);
    remember('stream.layout', layout);
    start(destination === 'watch' ? undefined : streamUrl(destination, server, key), layout);
  }
</script>

<form {id} {onsubmit}>
  <Field label={t('destination')}>
    <!-- One platform's key must not reach another one. -->
    <select name="destination" data-focus bind:value={destination} onchange={() => (key = '')}>
      {#each DESTINATIONS as value (value)}
        <option {value}>{names[value]}</option>
      {/each}
    </select>
  </Field>
  {#if destination === 'custom'}
    <Field label={t('serverUrl')}>
      <input
        name="server"
        dir="ltr"
        inputmode="url"
        autocomplete="off"
        autocapitalize="off"
        spellcheck="false"
        placeholder="rtmps://example.org/live"
        pattern="\s*[A-Za-z]+://.+"
        title="rtmp://…, rtmps://…, srt://…"
        required
        bind:value={server}
      >
    </Field>
  {/if}
  {#if destination !== 'watch'}
    <!-- `one-time-code` keeps password managers from filling in or offering to save the field. -->
    <Field label={t('streamKey')}
      ><input name="key" type="password" dir="ltr" autocomplete="one-time-code" required={destination !== 'custom'} bind:value={key}></Field
    >
  {/if}
  <LayoutSelect name="stream-layout" layouts={VIDEO_LAYOUTS} bind:value={layout} />
  <p class="note">{t('liveIsShown')} {t('streamContent')}</p>
</form>
