<!-- Login with user and password, or with a token. -->
<script lang="ts">
  import { connection } from '../connection.svelte';

  let user = $state('');
  let password = $state('');
  let token = $state('');
  let byToken = $state(false);
  let problem = $state('');
  let busy = $state(false);

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    busy = true;
    problem = '';
    try {
      await connection.logIn(byToken ? { token: token.trim() } : { user, password });
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error);
    }
    busy = false;
  }
</script>

<main class="login">
  <form class="card" onsubmit={submit} aria-busy={busy}>
    <h1><span class="mark" aria-hidden="true"></span>Starling administration</h1>
    {#if byToken}
      <label class="field"><span>Access token with the claim “admin”</span><textarea rows="4" bind:value={token} required spellcheck="false"></textarea></label>
    {:else}
      <!-- svelte-ignore a11y_autofocus -->
      <label class="field"><span>User</span><input bind:value={user} autocomplete="username" required autofocus /></label>
      <label class="field"><span>Password</span><input type="password" bind:value={password} autocomplete="current-password" required /></label>
    {/if}
    <p class="error" role="alert">{problem || connection.logoutProblem}</p>
    <button class="primary big" disabled={busy}>Log in</button>
    <button class="plain" type="button" onclick={() => (byToken = !byToken)}>{byToken ? 'Use a password' : 'Use a token'}</button>
  </form>
</main>
