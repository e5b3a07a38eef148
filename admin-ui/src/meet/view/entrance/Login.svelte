<!-- The login, and the reason why a link does not work. -->
<script lang="ts">
  import { basePath } from '../../../shared/base-path';
  import Field from '../../../shared/controls/Field.svelte';
  import { ENTRY_TEXTS, logIn } from '../../entry';
  import type { LoginScreen } from '../../state/screen.svelte';
  import { Task } from '../../state/task.svelte';
  import { t } from '../../text';
  import Brand from '../common/Brand.svelte';
  import LanguageSelect from '../common/LanguageSelect.svelte';
  import OperatorLinks from '../common/OperatorLinks.svelte';

  let { problem, isAtStart, entry, failure, loggedIn, back, isInterruption }: LoginScreen = $props();
  const isForHosts = $derived(isAtStart && (entry.passwords || entry.openid));
  const [heading, advice] = $derived(problem && !isForHosts ? ENTRY_TEXTS[problem] : (['logIn', undefined] as const));
  const task = new Task();
  let user = $state('');
  let password = $state('');
  let passwordField = $state<HTMLInputElement>();
  let wrong = $derived(failure && t(failure));

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    void task.run(async () => {
      wrong = '';
      wrong = await logIn(user.trim(), password);
      if (wrong) passwordField?.select();
      else loggedIn();
    });
  }

  const goToProvider = (): void => location.assign(`${basePath}/meet/login?${new URLSearchParams({ to: location.pathname + location.search })}`);
</script>

<main class="farewell">
  <div class="card login" data-problem={problem}>
    <Brand />
    <h1>{t(heading)}</h1>
    {#if isForHosts && problem === 'link_required'}
      <p>{t('logInToHost')}</p>
    {:else if advice}
      <p>{t(advice)}</p>
      {#if !entry.user && (entry.passwords || entry.openid)}
        <p class="hint">{t('logInInstead')}</p>
      {/if}
    {/if}
    {#if entry.passwords}
      <form class="login-form" novalidate {onsubmit}>
        <Field label={t('userName')}>
          <input
            type="text"
            name="username"
            autocomplete="username"
            maxlength="64"
            required
            autocapitalize="none"
            spellcheck="false"
            bind:value={user}
          >
        </Field>
        <Field label={t('password')}>
          <input type="password" name="password" autocomplete="current-password" required bind:value={password} bind:this={passwordField}>
        </Field>
        <p class="error" role="alert">{wrong}</p>
        <button type="submit" class="primary big" data-control="log-in" aria-busy={task.busy}>{t('logIn')}</button>
      </form>
    {:else}
      <p class="error" role="alert">{wrong}</p>
    {/if}
    {#if entry.openid}
      <button type="button" class="big {entry.passwords ? 'secondary' : 'primary'}" data-control="openid" onclick={goToProvider}>
        {t('logInWithProvider')}
      </button>
    {/if}
    {#if back}
      <button type="button" class="secondary big" onclick={back}>{t(isInterruption ? 'cancel' : 'backToStart')}</button>
    {/if}
    <LanguageSelect isCompact />
    <OperatorLinks />
  </div>
</main>
