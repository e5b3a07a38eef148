<!-- The choice of the layout of a recording or stream. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import type { RecordingLayout } from '../../recording';
  import { t } from '../../text';

  const NAMES = { grid: 'layoutGrid', speaker: 'layoutSpeaker', 'single-speaker': 'layoutSingle', 'audio-only': 'layoutAudio' } as const;

  let { name, layouts, value = $bindable() }: { name: string; layouts: readonly RecordingLayout[]; value: RecordingLayout } = $props();
</script>

<Field label={t('layout')}>
  <select {name} bind:value>
    {#each layouts as layout (layout)}
      <option value={layout}>{t(NAMES[layout])}</option>
    {/each}
  </select>
</Field>
