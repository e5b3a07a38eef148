<!-- The page before the meeting: name, room, and a test of the devices. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { startTime } from '../../core/format';
  import { readToken, tokenProblem } from '../../core/token';
  import { lobbySigns } from '../../signs-preview';
  import type { Lobby } from '../../state/lobby.svelte';
  import type { Account } from '../../state/screen.svelte';
  import { currentLocale, t } from '../../text';
  import BrandHeader from '../common/BrandHeader.svelte';
  import OperatorLinks from '../common/OperatorLinks.svelte';
  import DeviceCheck from './DeviceCheck.svelte';
  import JoinNotice from './JoinNotice.svelte';

  let { lobby, account }: { lobby: Lobby; account: Account | undefined } = $props();
  let form: HTMLFormElement;
  const wrongToken = $derived(lobby.token.trim() ? tokenProblem(lobby.token, Date.now()) : undefined);
  const tokenHint = $derived.by(() => {
    const { room, name, identity = '' } = readToken(lobby.token) ?? {};
    return room ? t('tokenFor', { room, name: name ?? identity }) : t('tokenCommand', { command: 'starling token create --room … --identity …' });
  });

  const focus = (name: string | undefined): void => form.querySelector<HTMLElement>(`[name="${name}"]`)?.focus();

  function onsubmit(event: SubmitEvent): void {
    event.preventDefault();
    focus(lobby.submit());
  }

  onMount(() => {
    // On a phone the focus would open the keyboard over the preview.
    if (matchMedia('(hover: hover)').matches) focus(lobby.name ? (lobby.room ? 'join' : 'room') : 'name');
  });
  $effect(() => {
    if (lobby.needsToken && !lobby.options.token) focus('token');
  });
</script>

<main class="lobby">
  <BrandHeader {account} />
  <div class={['lobby-body', { viewer: lobby.options.isViewer }]}>
    {#if !lobby.options.isViewer}
      <DeviceCheck preview={lobby.preview} name={lobby.name} />
    {/if}
    <form class="card" novalidate {onsubmit} bind:this={form}>
      <h1>{t('readyToJoin')}</h1>
      {#if lobby.options.isRoomFixed}
        <p class="fixed-room"><bdi>{lobby.options.title ?? lobby.options.room}</bdi></p>
      {/if}
      {#if lobby.options.isEncrypted}
        <p class="encrypted-mark"><Icon name="lock" />{t('endToEnd')}</p>
      {/if}
      {#if lobby.options.nextStart}
        {const date = $derived(startTime(lobby.options.nextStart, currentLocale()))}
        <p class="hint">
          {t('scheduledFor', { date })}
          {#if lobby.options.calendar}
            <a href={lobby.options.calendar} download>{t('addToCalendar')}</a>
          {/if}
        </p>
      {/if}
      {#if lobby.options.isViewer}
        <p class="hint">{t('youAreViewer')}</p>
      {/if}
      {#if lobby.options.page?.isNameFixed || (lobby.options.token && lobby.options.page?.title)}
        <p>{t('joiningAs', { name: lobby.name })}</p>
      {:else if lobby.needsToken}
        <div>
          <Field label={t('accessToken')}>
            <textarea
              class="code"
              name="token"
              rows="3"
              autocomplete="off"
              spellcheck="false"
              placeholder="eyJhbGciOi…"
              aria-describedby="token-hint"
              bind:value={lobby.token}
            ></textarea>
          </Field>
          <p class={['hint', { bad: wrongToken }]} id="token-hint">{wrongToken ?? tokenHint}</p>
        </div>
      {:else}
        <Field label={t('yourName')}>
          <input type="text" name="name" autocomplete="name" maxlength="60" required placeholder={t('yourNameHint')} bind:value={lobby.name}>
        </Field>
        {#if !lobby.options.isRoomFixed}
          <Field label={t('room')}>
            <input type="text" name="room" autocomplete="off" required placeholder={t('roomHint')} spellcheck="false" bind:value={lobby.room}>
          </Field>
        {/if}
      {/if}
      <JoinNotice read={lobbySigns(lobby)} mayBeRecorded={lobby.options.page?.recorded} />
      <p class="error" role="alert">{lobby.problem}</p>
      <div class="join-row">
        <button
          type="submit"
          name="join"
          class="primary big"
          data-control="join"
          aria-describedby="join-notice"
          aria-busy={lobby.isJoining || undefined}
        >
          {t(lobby.isJoining ? 'joining' : 'join')}
        </button>
        {#if lobby.isJoining}
          <button type="button" class="secondary big" onclick={() => lobby.cancel()}>{t('cancel')}</button>
        {/if}
      </div>
    </form>
  </div>
  <OperatorLinks />
</main>
