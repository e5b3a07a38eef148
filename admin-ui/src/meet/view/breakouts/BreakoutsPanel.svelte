<!-- Breakout rooms: a host plans and opens them, and people choose theirs. It stays mounted, and so keeps a plan that is not open yet. -->
<script lang="ts">
  import { SvelteMap } from 'svelte/reactivity';
  import Checkbox from '../../../shared/controls/Checkbox.svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { newId } from '../../../shared/new-id';
  import { CLOSING_S, spread } from '../../core/breakouts';
  import { inWords } from '../../core/format';
  import { byName } from '../../core/order';
  import { gradual } from '../../state/gradual.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { Task } from '../../state/task.svelte';
  import { currentLocale, t } from '../../text';
  import Panel from '../common/Panel.svelte';

  const ROOMS_MAX = 50;
  const MINUTES = [5, 10, 15, 20, 30, 45, 60, 90, 120, 180];
  /** Interval at which the open panel requests who is where, milliseconds. */
  const REFRESH_MS = 3000;
  const ROWS_AT_ONCE = 10;

  let { meeting }: { meeting: Meeting } = $props();
  const { breakouts, host } = $derived(meeting);
  const { plan } = $derived(breakouts);
  const isShown = $derived(meeting.panel === 'breakouts');
  const task = new Task();
  /** The rooms that the host has chosen before opening them, by identity. */
  const chosen = new SvelteMap<string, number>();
  let wanted = $state<number | null>(2);
  let minutes = $state('');
  let mayChoose = $state(false);
  let message = $state('');
  const count = $derived(Math.min(ROOMS_MAX, Math.max(1, Math.round(wanted ?? 1))));
  const names = $derived(plan.open ? plan.rooms : Array.from({ length: count }, (_, index) => t('roomNumber', { number: index + 1 })));
  const everyone = $derived((plan.people ?? []).toSorted(byName));
  const rows = gradual(
    () => (host && isShown ? everyone : []),
    ({ identity }) => identity,
    ROWS_AT_ONCE,
  );

  function plannedRoom(identity: string): number {
    const room = chosen.get(identity) ?? 0;
    return room <= count ? room : 0;
  }

  function assign(identity: string, room: number): void {
    chosen.set(identity, room);
    if (plan.open) void breakouts.ask('breakouts/assign', { places: { [identity]: room } });
  }

  function assignAtRandom(): void {
    const hosts = new Set(meeting.people.filter(({ isHost, isLocal }) => isHost || isLocal).map(({ identity }) => identity));
    const guests = everyone.map(({ identity }) => identity).filter(identity => !hosts.has(identity));
    for (const [identity, room] of spread(guests, count, Math.random)) chosen.set(identity, room);
  }

  function open(): Promise<boolean> {
    const places = Object.fromEntries(everyone.map(({ identity }) => [identity, plannedRoom(identity)] as const).filter(([, room]) => room > 0));
    return breakouts.ask('breakouts/open', { id: newId(), rooms: names, places, may_choose: mayChoose, minutes: Number(minutes) || null });
  }

  function askToClose(): void {
    meeting.notices.question = {
      title: t('closeRoomsQuestion'),
      // An encrypted meeting keeps none of the groups' work.
      text: meeting.isEncrypted ? undefined : t('closeRoomsText', { seconds: CLOSING_S }),
      verb: t('callBack'),
      act: () => breakouts.ask('breakouts/close', { seconds: CLOSING_S }),
    };
  }

  function keepOpen(): void {
    minutes = '';
    void breakouts.ask('breakouts/timer', {});
  }

  async function announce(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    const text = message.trim();
    message = '';
    if (text && !(await breakouts.ask('breakouts/message', { id: newId(), text }))) message ||= text;
  }

  $effect(() => {
    if (!isShown) return undefined;
    breakouts.refresh();
    const timer = host && setInterval(() => breakouts.refresh(), REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<Panel {meeting} name="breakouts" label={t('breakoutRooms')}>
  <div class="panel-body">
    {#if host}
      <div class="panel-fields">
        {#if !plan.open}
          <Field label={t('numberOfRooms')}
            ><input type="number" name="rooms" min="1" max={ROOMS_MAX} required bind:value={wanted} onblur={() => (wanted = count)}></Field
          >
        {/if}
        <Field label={t('roomsOpenFor')}>
          <select
            name="minutes"
            bind:value={minutes}
            onchange={event => plan.open && breakouts.ask('breakouts/timer', { minutes: Number(event.currentTarget.value) || null })}
          >
            <option value="">{t('noTimer')}</option>
            {#each MINUTES as value (value)}
              <option value={String(value)}>{inWords(value, 'minute', currentLocale())}</option>
            {/each}
          </select>
        </Field>
        {#if !plan.open}
          <Checkbox label={t('peopleChoose')} bind:checked={mayChoose} />
        {/if}
      </div>
    {/if}
    <ul class="people">
      {#each plan.open ? plan.rooms : [] as name, index (index)}
        {const room = $derived(index + 1)}
        <li class="person">
          <span class="person-name"><bdi>{name}</bdi></span>
          {#if breakouts.help.includes(room)}
            <span class="person-hand" role="img" aria-label={t('roomNeedsHelp', { room: name })}><Icon name="hand" /></span>
          {/if}
          {#if plan.people}
            <span class="soft">{t('people', { count: everyone.filter(person => person.room === room).length })}</span>
          {/if}
          {#if plan.room !== room && (host || plan.may_choose)}
            <button
              type="button"
              class="secondary slim"
              aria-label={t('joinRoom', { room: name })}
              onclick={() => breakouts.ask('breakouts/choose', { room })}
            >
              {t('join')}
            </button>
          {/if}
        </li>
      {/each}
    </ul>
    <ul class="people">
      {#each rows.items as person (person.identity)}
        {const name = $derived(person.name || person.identity)}
        {const room = $derived(String(plan.open ? person.room : plannedRoom(person.identity)))}
        <li class="person">
          <span class="person-name" title={name}><bdi>{name}</bdi></span>
          <select
            class="slim"
            aria-label={t('roomOf', { name })}
            value={room}
            onchange={event => assign(person.identity, Number(event.currentTarget.value))}
          >
            {#each [t('mainRoom'), ...names] as text, value (value)}
              <option value={String(value)}>{text}</option>
            {/each}
          </select>
        </li>
      {/each}
    </ul>
  </div>
  {#if host && plan.open}
    {#if !meeting.isEncrypted}
      <form class="chat-form" onsubmit={announce}>
        <input
          type="text"
          name="message"
          maxlength="500"
          autocomplete="off"
          aria-label={t('messageToAllRooms')}
          placeholder={t('messageToAllRooms')}
          bind:value={message}
        >
        <IconButton type="submit" class="send" icon="send" label={t('sendMessage')} />
      </form>
    {/if}
    <footer class={['panel-foot', { 'host-bar': breakouts.countdown }]}>
      {#if breakouts.countdown}
        <button type="button" class="secondary" data-control="breakouts-keep" onclick={keepOpen}>{t('keepRoomsOpen')}</button>
        <button type="button" class="primary" data-control="breakouts-close-now" onclick={() => breakouts.ask('breakouts/close', {})}>
          {t('closeRoomsNow')}
        </button>
      {:else}
        <button type="button" class="primary" data-control="breakouts-close" onclick={askToClose}>{t('callBack')}</button>
      {/if}
    </footer>
  {:else if host}
    <footer class="panel-foot host-bar">
      <button type="button" class="secondary" data-control="breakouts-random" onclick={assignAtRandom}>{t('assignByChance')}</button>
      <button type="button" class="primary" data-control="breakouts-open" aria-busy={task.busy} onclick={() => task.run(open)}>
        {t('openRooms')}
      </button>
    </footer>
  {/if}
</Panel>
