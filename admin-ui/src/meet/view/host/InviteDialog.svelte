<!-- The dialog in which a host creates a link to the meeting, with a role and an expiry. -->
<script lang="ts">
  import type { Role } from '../../../api/routes';
  import Field from '../../../shared/controls/Field.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { copyInvite } from '../../copy-invite';
  import { inWords } from '../../core/format';
  import type { Invitations } from '../../entry';
  import type { Notices } from '../../state/notices.svelte';
  import { Task } from '../../state/task.svelte';
  import { currentLocale, t } from '../../text';
  import Dialog from '../common/Dialog.svelte';
  import PhoneInvite from './PhoneInvite.svelte';

  const VALID_HOURS = [1, 24, 7 * 24, 30 * 24, 365 * 24];

  let { links, notices, hasTelephone, close }: { links: Invitations; notices: Notices; hasTelephone: boolean; close: () => void } = $props();
  const task = new Task();
  let role = $state<Role>('guest');
  let hours = $state(7 * 24);

  async function create(): Promise<void> {
    await copyInvite(await links.create(role, hours * 3600), notices.inform);
    close();
  }

  function askToWithdraw(): void {
    const [all, { inform }] = [links, notices];
    const act = (): Promise<void> => all.withdraw().then(() => inform(t('linksWithdrawn')));
    notices.question = { title: t('withdrawQuestion'), text: t('withdrawText'), verb: t('withdrawLinks'), act };
    close();
  }
</script>

<Dialog title={t('invite')} {close}>
  <Field label={t('role')}>
    <select name="role" bind:value={role}>
      <option value="guest">{t('guest')}</option>
      {#if links.mayInviteHosts()}
        <option value="host">{t('host')}</option>
      {/if}
    </select>
  </Field>
  <Field label={t('validFor')}>
    <select name="validity" bind:value={hours}>
      {#each VALID_HOURS as value (value)}
        <option {value}>{value < 24 ? inWords(value, 'hour', currentLocale()) : inWords(value / 24, 'day', currentLocale())}</option>
      {/each}
    </select>
  </Field>
  <p class="note error" role="alert">{task.problem}</p>
  <footer>
    <button type="button" class="secondary danger" data-control="withdraw-links" onclick={askToWithdraw}>{t('withdrawLinks')}</button>
    <button type="button" class="primary" data-control="create-link" data-focus aria-busy={task.busy} onclick={() => task.run(create)}>
      <Icon name="link" />{t('copyInvite')}
    </button>
  </footer>
  {#if hasTelephone}
    <PhoneInvite {links} />
  {/if}
</Dialog>
