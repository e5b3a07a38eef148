<!-- The telephone in the invitation dialog: number and PIN, and a field to call a guest. Empty without a provider. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { leftToRight, spacedPin } from '../../core/dial-in';
  import type { Invitations } from '../../entry';
  import { requestProblem } from '../../request-problem';
  import { t } from '../../text';
  import { ApiError } from '../../twirp';
  import CopyField from '../common/CopyField.svelte';

  let { links }: { links: Invitations } = $props();
  const id = $props.id();
  let number = $state('');
  let status = $state('');
  let isCalling = $state<true>();

  async function call(event: SubmitEvent, prefixes: readonly string[]): Promise<void> {
    event.preventDefault();
    if (isCalling) return;
    if (!prefixes.some(prefix => number.replace(/[^\d+]/g, '').startsWith(prefix))) {
      status = t('callPrefixes', { prefixes: leftToRight(prefixes.join(', ')) });
      return;
    }
    [isCalling, status] = [true, t('calling')];
    try {
      await links.callGuest(number);
      [number, status] = ['', t('callAnswered')];
    } catch (error) {
      status = error instanceof ApiError ? t('callFailed', { reason: error.message.replace('sip status: ', '') }) : requestProblem(error);
    } finally {
      isCalling = undefined;
    }
  }
</script>

{#await links.telephone() then { dial_in, dial_prefixes }}
  {#if dial_in}
    <CopyField name="dial-in" label={t('joinByPhone')} value={dial_in.numbers.join(', ')} />
    <CopyField name="pin" label="PIN" value={spacedPin(dial_in.pin)} />
  {/if}
  {#if dial_prefixes.length > 0}
    <form class="field" onsubmit={event => call(event, dial_prefixes)}>
      <label for={id}>{t('callNumber')}</label>
      <div class="copy-row">
        <input {id} name="number" type="tel" dir="ltr" required autocomplete="off" placeholder={dial_prefixes[0]} bind:value={number}>
        <button type="submit" class="secondary" data-control="call" aria-busy={isCalling}><Icon name="phone" />{t('call')}</button>
      </div>
      <p class="note" role="status">{status}</p>
    </form>
  {/if}
{:catch error}
  <p class="note error">{t('joinByPhone')}: {requestProblem(error)}</p>
{/await}
