<!-- The whiteboard of one room, as a picture. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import type { RoomContent } from '../api/routes';
  import { Task } from '../meet/state/task.svelte';
  import { t } from '../meet/text';
  import { saveBlob } from '../shared/save-file';
  import Card from './Card.svelte';

  let { content, title }: { content: RoomContent; title: string } = $props();
  const task = new Task();
  let picture = $state.raw<Blob>();
  const address = $derived(picture && URL.createObjectURL(picture));

  function save(): void {
    if (picture) saveBlob(`${title} ${t('whiteboard')}.png`, picture);
  }

  async function draw(): Promise<void> {
    const { drawWhiteboard } = await import('./whiteboard');
    picture = await drawWhiteboard(content.whiteboard);
  }

  onMount(() => void task.run(draw));
</script>

<Card
  part="whiteboard"
  breakout={content.breakout}
  expiresAt={content.expires_at}
  action={picture && { icon: 'save', label: t('saveWhiteboard'), onclick: save }}
>
  {#if address}
    <img class="past-whiteboard" src={address} alt={t('whiteboard')}>
  {:else if task.problem}
    <p role="alert">{task.problem}</p>
  {/if}
</Card>
