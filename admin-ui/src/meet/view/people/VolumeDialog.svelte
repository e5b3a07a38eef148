<!-- The volume at which the user hears one participant. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import type { Person } from '../../core/model';
  import type { Session } from '../../session';
  import { currentLocale, t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  let { session, person, close }: { session: Session; person: Person; close: () => void } = $props();
  let volume = $state(untrack(() => session.volume(person.identity)));
  const title = $derived(t('volumeOf', { name: person.name }));
  const percent = $derived(volume.toLocaleString(currentLocale(), { style: 'percent' }));

  $effect(() => session.setVolume(person.identity, volume));
</script>

<Dialog {title} {close}>
  <div class="volume-row">
    <input type="range" min="0" max="1" step="0.05" aria-label={title} aria-valuetext={percent} data-focus bind:value={volume}>
    <span aria-hidden="true">{percent}</span>
  </div>
  <p class="note">{t('volumeHint')}</p>
</Dialog>
