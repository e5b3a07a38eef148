<!-- The waiting room for its hosts: who may join, and who is waiting. -->
<script lang="ts">
  import type { EntryMode } from '../../../api/room';
  import Field from '../../../shared/controls/Field.svelte';
  import Switch from '../../../shared/controls/Switch.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import type { Rules } from '../../state/rules.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';

  let { meeting, rules }: { meeting: Meeting; rules: Rules } = $props();
  const { waiting, mode: current } = $derived(rules.entry);
  let mode = $derived(current);

  async function choose(next: EntryMode): Promise<void> {
    mode = next;
    await rules.changeEntry({ mode });
    mode = current;
  }

  /** The row of the pressed button disappears. */
  async function decide(decision: 'admit' | 'refuse', guests: typeof waiting, button: HTMLElement): Promise<void> {
    const panel = button.closest('.panel');
    await rules.decide(decision, guests);
    if (document.activeElement === document.body) panel?.querySelector<HTMLElement>('[data-close]')?.focus();
  }
</script>

<Panel {meeting} name="entry" label={t('whoCanJoin')}>
  <div class="panel-body">
    <div class="panel-fields">
      <Field label={t('newPeople')}>
        <select data-control="entry-mode" bind:value={() => mode, choose}>
          <option value="open">{t('entryOpen')}</option>
          <option value="waiting">{t('entryWaiting')}</option>
          <option value="locked">{t('entryLocked')}</option>
        </select>
      </Field>
      <Switch label={t('waitForHost')} on={rules.entry.wait_for_host ?? false} set={on => rules.changeEntry({ wait_for_host: on })} />
    </div>
    <h3 class="panel-title">{t('waitingRoom')}</h3>
    <ul class="people">
      {#each waiting as guest (guest.identity)}
        {@const name = guest.name || guest.identity}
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
    {#if waiting.length === 0}
      <p class="empty">{t('nobodyWaits')}</p>
    {/if}
  </div>
  {#if waiting.length > 1}
    <footer class="panel-foot host-bar">
      <button type="button" class="secondary" onclick={event => decide('refuse', waiting, event.currentTarget)}>{t('refuseAll')}</button>
      <button type="button" class="primary" onclick={event => decide('admit', waiting, event.currentTarget)}>{t('admitAll')}</button>
    </footer>
  {/if}
</Panel>
