<!-- Tells screen readers the result of a shortcut, whose button does not have the focus. -->
<script lang="ts">
  import AboveDialogs from '../../../shared/controls/AboveDialogs.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting }: { meeting: Meeting } = $props();
  const states = $derived([
    meeting.me?.micOn ? 'micOn' : 'micOff',
    meeting.me?.cameraOn ? 'cameraOn' : 'cameraOff',
    meeting.me?.screenOn ? 'sharesScreen' : 'presentingEnded',
    meeting.me?.handAt ? 'handIsUp' : 'handIsDown',
    meeting.showsCaptions ? 'captionsAreOn' : 'captionsAreOff',
    meeting.stage.view === 'grid' ? 'gridView' : 'speakerView',
  ] as const);
  let announced: readonly string[] | undefined;
  let text = $state('');

  $effect(() => {
    const changed = states.filter(state => announced && !announced.includes(state));
    announced = states;
    if (changed.length > 0) text = changed.map(state => t(state)).join('. ');
  });
</script>

<AboveDialogs>
  <p class="visually-hidden" role="status" data-announcer>{text}</p>
</AboveDialogs>
