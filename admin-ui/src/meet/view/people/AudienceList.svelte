<!-- For hosts: the members of the audience who match the search, from the server. -->
<script lang="ts">
  import type { FoundPeople, FoundPerson } from '../../../api/room';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import Menu from '../../../shared/controls/Menu.svelte';
  import type { MenuItem } from '../../../shared/controls/menu';
  import { hue, initials } from '../../core/format';
  import { requestProblem } from '../../request-problem';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import { audienceActions } from './person-actions';
  import StageMark from './StageMark.svelte';

  /** Pause after the last key before the request, milliseconds. */
  const TYPING_MS = 200;
  /** Pause between two requests, milliseconds: no event reports changes of the audience. */
  const REFRESH_MS = 3000;

  let { meeting, search }: { meeting: Meeting; search: string } = $props();
  let found = $state.raw<FoundPeople>();
  let problem = $state('');
  let menu = $state.raw<{ person: FoundPerson; anchor: HTMLElement; items: MenuItem[] }>();
  const listed = $derived(new Set(meeting.people.map(({ identity }) => identity)));

  function toggleMenu(person: FoundPerson, anchor: HTMLElement): void {
    menu = menu?.anchor === anchor ? undefined : { person, anchor, items: audienceActions(meeting, person) };
  }

  $effect(() => {
    // Rows do not move under an open menu.
    if (menu) return;
    const [{ audience }, text] = [meeting.room, search];
    let isCurrent = true;
    let timer = setTimeout(read, TYPING_MS);
    async function read(): Promise<void> {
      const result = await audience.search(text).catch(requestProblem);
      if (!isCurrent) return;
      [found, problem] = typeof result === 'string' ? [undefined, result] : [result, ''];
      timer = setTimeout(read, REFRESH_MS);
    }
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  });
</script>

{#if problem}
  <p class="panel-fields error" role="alert">{problem}</p>
{/if}
{#if found}
  <h3 class="panel-title">{t('audienceNumber', { count: found.matches })}</h3>
  <ul class="people" data-list="audience">
    {#each found.people.filter(({ identity }) => !listed.has(identity)) as person (person.identity)}
      <li class="person" data-person={person.identity}>
        <span class="person-mark" style:--hue={hue(person.identity)} aria-hidden="true">{initials(person.name)}</span>
        <span class="person-name" title={person.name}><bdi>{person.name}</bdi></span>
        {#if meeting.room.webinar.stage.has(person.identity)}
          <StageMark />
        {/if}
        <IconButton
          icon="more"
          label={t('moreOptionsFor', { name: person.name })}
          aria-haspopup="menu"
          aria-expanded={menu?.person.identity === person.identity}
          onclick={event => toggleMenu(person, event.currentTarget)}
        />
      </li>
    {/each}
  </ul>
  {#if found.matches > found.people.length}
    <p class="panel-fields hint">{t('searchForMore')}</p>
  {/if}
{/if}
{#if menu}
  {#key menu}
    <Menu label={menu.person.name} anchor={menu.anchor} items={menu.items} close={() => (menu = undefined)} />
  {/key}
{/if}
