<!-- The guests who wait, with the buttons that admit or deny them. -->
<script lang="ts">
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting }: { meeting: Meeting } = $props();
  const { rules } = $derived(meeting.room);
  const { waiting } = $derived(rules.entry);

  /** The row of the pressed button disappears. */
  async function decide(decision: 'admit' | 'refuse', guests: typeof waiting, button: HTMLElement): Promise<void> {
    const panel = button.closest('.panel');
    await rules.decide(decision, guests);
    if (document.activeElement === document.body) panel?.querySelector<HTMLElement>('[data-close]')?.focus();
  }
</script>

<h3 class="panel-title">{t('waitingRoom')}</h3>
{#if waiting.length > 1}
  <div class="panel-fields host-bar waiting-all">
    <button type="button" class="secondary" onclick={event => decide('refuse', waiting, event.currentTarget)}>{t('refuseAll')}</button>
    <button type="button" class="primary" onclick={event => decide('admit', waiting, event.currentTarget)}>{t('admitAll')}</button>
  </div>
{/if}
<ul class="people waiting-list">
  {#each waiting as guest (guest.identity)}
    {const name = $derived(meeting.label(guest) || guest.identity)}
    <li class="person">
      <span class="person-name whole" title={name}><bdi>{name}</bdi></span>
      <button
        type="button"
        class="secondary slim"
        aria-label={t('refuseName', { name })}
        onclick={event => decide('refuse', [guest], event.currentTarget)}
      >
        {t('refuse')}
      </button>
      <button
        type="button"
        class="primary slim"
        aria-label={t('admitName', { name })}
        onclick={event => decide('admit', [guest], event.currentTarget)}
      >
        {t('admit')}
      </button>
    </li>
  {/each}
</ul>
