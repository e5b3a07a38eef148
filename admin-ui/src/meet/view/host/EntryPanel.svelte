<!-- The waiting room for its hosts: who may join, and who is waiting. -->
<script lang="ts">
  import type { EntryMode } from '../../../api/room';
  import Field from '../../../shared/controls/Field.svelte';
  import Switch from '../../../shared/controls/Switch.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import type { Rules } from '../../state/rules.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';
  import WaitingList from './WaitingList.svelte';

  let { meeting, rules }: { meeting: Meeting; rules: Rules } = $props();
  const { waiting, mode: current } = $derived(rules.entry);
  let mode = $derived(current);

  async function choose(next: EntryMode): Promise<void> {
    mode = next;
    await rules.changeEntry({ mode });
    mode = current;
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
    <WaitingList {meeting} />
    {#if waiting.length === 0}
      <p class="empty">{t('nobodyWaits')}</p>
    {/if}
  </div>
</Panel>
