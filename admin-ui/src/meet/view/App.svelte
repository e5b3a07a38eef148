<!-- The meeting page: one screen at a time. -->
<script lang="ts">
  import { brand } from '../brand.svelte';
  import { meetingTitle } from '../core/page-title';
  import { keyGuard } from '../key-guard';
  import { currentScreen } from '../state/screen.svelte';
  import { t } from '../text';
  import Farewell from './entrance/Farewell.svelte';
  import KeyPrompt from './entrance/KeyPrompt.svelte';
  import Lobby from './entrance/Lobby.svelte';
  import Login from './entrance/Login.svelte';
  import WaitingRoom from './entrance/WaitingRoom.svelte';
  import Meeting from './meeting/Meeting.svelte';

  const screen = $derived(currentScreen());
  const title = $derived.by(() => {
    if (screen?.kind === 'waiting') return `${t('waitingRoom')} · ${screen.title} · ${brand.name}`;
    if (screen?.kind === 'check') return `${t('connectionCheck')} · ${brand.name}`;
    return screen?.kind === 'meeting' ? `${meetingTitle(screen.meeting.title, screen.meeting.news)} · ${brand.name}` : brand.name;
  });
</script>

<svelte:window onkeydowncapture={keyGuard.keydown} onkeyupcapture={keyGuard.keyup} onpointerdowncapture={keyGuard.pointed} />
<svelte:head><title>{title}</title></svelte:head>

<!-- Each screen is a list of one: its components then keep their own props while they are removed. -->
{#each screen ? [screen] : [] as shown (shown)}
  {#if shown.kind === 'login'}
    <Login {...shown} />
  {:else if shown.kind === 'start'}
    {#await import('./start/StartPage.svelte') then { default: StartPage }}
      <StartPage {...shown} />
    {:catch}
      <p role="alert">{t('serverUnreachable')}</p>
    {/await}
  {:else if shown.kind === 'check'}
    {#await import('./check/ConnectionCheck.svelte') then { default: ConnectionCheck }}
      <ConnectionCheck />
    {:catch}
      <p role="alert">{t('serverUnreachable')}</p>
    {/await}
  {:else if shown.kind === 'key'}
    <KeyPrompt {...shown} />
  {:else if shown.kind === 'lobby'}
    <Lobby lobby={shown.lobby} account={shown.account} />
  {:else if shown.kind === 'waiting'}
    <WaitingRoom {...shown} />
  {:else if shown.kind === 'meeting'}
    <Meeting meeting={shown.meeting} />
  {:else}
    <Farewell {...shown} />
  {/if}
{/each}
