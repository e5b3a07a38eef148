<!-- The reason why the user cannot join an encrypted meeting, and a field for the link with its key. -->
<script lang="ts">
  import Field from '../../../shared/controls/Field.svelte';
  import { enterKey } from '../../encryption/key-store';
  import { KEY_TEXTS } from '../../core/problems';
  import type { KeyScreen } from '../../state/screen.svelte';
  import { t } from '../../text';
  import Brand from '../common/Brand.svelte';
  import LanguageSelect from '../common/LanguageSelect.svelte';
  import OperatorLinks from '../common/OperatorLinks.svelte';

  let { problem, entered }: KeyScreen = $props();
  const [heading, advice] = $derived(KEY_TEXTS[problem]);
  let pasted = $state('');

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    if (!pasted.trim()) return;
    enterKey(pasted);
    entered();
  }
</script>

<main class="farewell">
  <div class="card login" data-key-problem={problem}>
    <Brand />
    <div role="alert">
      <h1>{t(heading)}</h1>
      <p>{t(advice)}</p>
    </div>
    {#if problem === 'missing' || problem === 'wrong'}
      <form class="login-form" {onsubmit}>
        <!-- Without a name, the field is never part of a request. -->
        <Field label={t('fullLink')}><input type="text" dir="ltr" autocomplete="off" spellcheck="false" required bind:value={pasted}></Field>
        <button type="submit" class="primary big" data-control="enter-key">{t('continue')}</button>
      </form>
    {/if}
    <LanguageSelect isCompact />
    <OperatorLinks />
  </div>
</main>
