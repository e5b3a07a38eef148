<!-- The list of participants, and the controls of a host for everybody. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import Menu from '../../../shared/controls/Menu.svelte';
  import type { MenuItem } from '../../../shared/controls/menu';
  import { SEARCH_MAX } from '../../core/audience';
  import { raisedHands } from '../../core/hands';
  import type { Person } from '../../core/model';
  import { forList } from '../../core/order';
  import { gradual } from '../../state/gradual.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import Panel from '../common/Panel.svelte';
  import MuteDialog from '../host/MuteDialog.svelte';
  import PermissionsDialog from '../host/PermissionsDialog.svelte';
  import WaitingList from '../host/WaitingList.svelte';
  import AudienceList from './AudienceList.svelte';
  import PersonRow from './PersonRow.svelte';
  import { personActions } from './person-actions';
  import VolumeDialog from './VolumeDialog.svelte';

  const ROWS_AT_ONCE = 20;
  /** Longer lists have a search field. */
  const SEARCH_FROM = 12;

  let { meeting }: { meeting: Meeting } = $props();
  const { host, notices, people } = $derived(meeting);
  const { audience } = $derived(meeting.room);
  let search = $state('');
  /** The open menu. Its entries and the order of the list are those of the click, so that nothing moves under the pointer. */
  let menu = $state.raw<{ person: Person; anchor: HTMLElement; items: MenuItem[]; order: ReadonlyMap<string, number> }>();
  let isMuting = $state(false);
  /** Identity of the participant whose permissions are open. */
  let restricted = $state<string>();
  /** The participant whose volume is open. */
  let heard = $state.raw<Person>();
  const restrictedPerson = $derived(people.find(({ identity }) => identity === restricted));
  const listed = $derived.by(() => {
    const matching = forList(people.filter(({ name }) => name.toLowerCase().includes(search.trim().toLowerCase())));
    const place = ({ identity }: Person): number => menu?.order.get(identity) ?? people.length;
    return menu ? matching.sort((a, b) => place(a) - place(b)) : matching;
  });
  const rows = gradual(
    () => listed,
    ({ identity }) => identity,
    ROWS_AT_ONCE,
  );

  function toggleMenu(person: Person, anchor: HTMLElement): void {
    const items = personActions(meeting, person, { permissions: () => (restricted = person.identity), volume: () => (heard = person) });
    menu = menu?.anchor === anchor ? undefined : { person, anchor, items, order: new Map(listed.map(({ identity }, at) => [identity, at])) };
  }

  const lowerAllHands = (): unknown => notices.run(Promise.all(raisedHands(people).map(({ identity }) => host?.lowerHand(identity))));
</script>

<Panel {meeting} name="people" label={t('peopleTitle')} heading={t('peopleNumber', { count: audience.headcount })}>
  {#if people.length >= SEARCH_FROM || audience.exists || search}
    <div class="field panel-fields">
      <input type="search" maxlength={SEARCH_MAX} aria-label={t('searchPeople')} placeholder={t('searchPeople')} bind:value={search}>
    </div>
  {/if}
  <div class="panel-body">
    {#if host && meeting.room.rules.entry.waiting.length > 0}
      <WaitingList {meeting} />
    {/if}
    <ul class="people">
      {#each rows.items as person (person.identity)}
        <PersonRow
          {person}
          handPlace={meeting.handPlaces.get(person.identity)}
          isInvited={meeting.room.webinar.stage.has(person.identity)}
          isMenuOpen={menu?.person.identity === person.identity}
          {toggleMenu}
        />
      {/each}
    </ul>
    {#if audience.exists && host}
      <AudienceList {meeting} {search} />
    {:else if audience.exists && audience.headcount > people.length}
      <p class="panel-fields hint">{t('audienceNumber', { count: audience.headcount - people.length })}</p>
    {/if}
  </div>
  <footer class="panel-foot">
    {#if host}
      <fieldset class="host-bar" aria-label={t('hostControls')}>
        <button type="button" class="secondary" onclick={() => (isMuting = true)}>{t('muteEveryone')}</button>
        <button type="button" class="secondary" disabled={meeting.handPlaces.size === 0} onclick={lowerAllHands}>{t('lowerAllHands')}</button>
        <button type="button" class="secondary" onclick={() => meeting.show('locks')}>{t('hostControls')}</button>
        {#if host.mayEnd}
          <button type="button" class="secondary danger" onclick={() => (meeting.dialog = 'end')}>{t('endForAll')}</button>
        {/if}
      </fieldset>
    {/if}
    {#if !meeting.isInBreakout}
      <button type="button" class="secondary" data-part="invite" onclick={() => meeting.invite()}><Icon name="link" />{t('copyInvite')}</button>
    {/if}
  </footer>
</Panel>
{#if menu}
  {#key menu}
    <Menu label={menu.person.name} anchor={menu.anchor} items={menu.items} close={() => (menu = undefined)} />
  {/key}
{/if}
{#if isMuting && host}
  <MuteDialog {meeting} {host} close={() => (isMuting = false)} />
{/if}
{#if restrictedPerson}
  <PermissionsDialog {meeting} person={restrictedPerson} close={() => (restricted = undefined)} />
{/if}
{#if heard}
  <VolumeDialog session={meeting.session} person={heard} close={() => (heard = undefined)} />
{/if}
