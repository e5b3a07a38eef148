<!-- The top of the start page and the lobby: the operator's brand, the login, the language and the theme. -->
<script lang="ts">
  import type { Account } from '../../state/screen.svelte';
  import { t } from '../../text';
  import Brand from './Brand.svelte';
  import LanguageSelect from './LanguageSelect.svelte';
  import ThemeButton from './ThemeButton.svelte';

  let { account }: { account: Account | undefined } = $props();
</script>

<header class="brand">
  <Brand />
  <span class="spacer"></span>
  {#if account}
    <button type="button" class="secondary slim" data-control="account" title={account.user} onclick={account.user ? account.logOut : account.logIn}>
      {t(account.user ? 'logOut' : 'logIn')}
    </button>
  {/if}
  <LanguageSelect isCompact />
  <ThemeButton />
</header>
