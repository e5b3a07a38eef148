<!-- Frame of the admin page: navigation, user, status bar and keyboard shortcuts around the current view. -->
<script lang="ts">
  import { basePath } from '../../shared/base-path';
  import { applyTheme, isDark } from '../../shared/theme.svelte';
  import { routeOf, pathOf, showsOnlyHealth, type Route } from '../core/route';
  import { connection } from '../connection.svelte';
  import AuditTrail from './AuditTrail.svelte';
  import Login from './Login.svelte';
  import NodePage from './NodePage.svelte';
  import Files from './Files.svelte';
  import StoredMeetings from './StoredMeetings.svelte';
  import Recordings from './Recordings.svelte';
  import Reports from './Reports.svelte';
  import RoomList from './RoomList.svelte';
  import RoomPage from './RoomPage.svelte';
  import Scaling from './Scaling.svelte';
  import Search from './Search.svelte';
  import StatusBar from './StatusBar.svelte';
  import Telephone from './Telephone.svelte';
  import Timeline from './Timeline.svelte';
  import Topology from './Topology.svelte';
  import Shortcuts from './Shortcuts.svelte';

  let route = $state<Route>(routeOf(location.pathname));
  let showsSearch = $state(false);
  let showsShortcuts = $state(false);
  let darkTheme = $state(isDark());

  const VIEWS: [string, Route, string][] = [
    ['Topology', { view: 'topology' }, 't'],
    ['Rooms', { view: 'rooms' }, 'r'],
    ['Recordings', { view: 'recordings' }, 'e'],
    ['Past meetings', { view: 'reports' }, 'p'],
    ['Stored meetings', { view: 'meetings' }, 'm'],
    ['Files', { view: 'files' }, 'f'],
    ['Calls', { view: 'telephone' }, 'c'],
    ['Scaling', { view: 'scaling' }, 's'],
    ['Timeline', { view: 'timeline' }, 'l'],
    ['Audit', { view: 'audit' }, 'a'],
  ];

  const isAllowed = (wanted: Route): boolean => connection.seesContent || showsOnlyHealth(wanted);
  const views = $derived(VIEWS.filter(([, view]) => isAllowed(view)));

  function go(next: Route): void {
    if (pathOf(next) !== location.pathname) history.pushState(null, '', pathOf(next));
    route = next;
    document.querySelector('main')?.scrollTo(0, 0);
  }

  function onClick(event: MouseEvent): void {
    const anchor = (event.target as Element).closest('a');
    if (!anchor || event.metaKey || event.ctrlKey || event.button !== 0) return;
    if (anchor.origin !== location.origin || !anchor.pathname.startsWith(`${basePath}/admin`)) return;
    event.preventDefault();
    go(routeOf(anchor.pathname));
  }

  function onKeydown(event: KeyboardEvent): void {
    const typing = (event.target as Element).closest('input, textarea, select, dialog');
    if (event.key === 'k' && (event.metaKey || event.ctrlKey)) {
      event.preventDefault();
      showsSearch = true;
    } else if (typing || event.metaKey || event.ctrlKey || event.altKey) return;
    else if (event.key === '/') {
      event.preventDefault();
      showsSearch = true;
    } else if (event.key === '?') showsShortcuts = true;
    else if (event.key === 'd') toggleTheme();
    else if (event.key === 'Escape' && (route.view === 'room' || route.view === 'node')) go({ view: 'topology' });
    else {
      const view = views.find(([, , key]) => key === event.key);
      if (view) go(view[1]);
    }
  }

  function toggleTheme(): void {
    applyTheme(darkTheme ? 'light' : 'dark');
    darkTheme = !darkTheme;
  }

  $effect(() => {
    const title = route.view === 'room' || route.view === 'node' ? route.name : VIEWS.find(([, { view }]) => view === route.view)?.[0];
    document.title = `${title} · Starling administration`;
  });
</script>

<svelte:window onpopstate={() => (route = routeOf(location.pathname))} onkeydown={onKeydown} />

{#if connection.phase === 'starting'}
  <p class="middle" role="status">Connecting to the node…</p>
{:else if connection.phase === 'login'}
  <Login />
{:else}
  <!-- svelte-ignore a11y_click_events_have_key_events, a11y_no_static_element_interactions -->
  <div class="frame" onclick={onClick}>
    <header class="bar">
      <a class="brand" href={pathOf({ view: 'topology' })}><span class="mark" aria-hidden="true"></span>Starling</a>
      <nav aria-label="Views">
        {#each views as [name, view] (name)}
          <a href={pathOf(view)} aria-current={route.view === view.view ? 'page' : undefined}>{name}</a>
        {/each}
      </nav>
      <span class="spacer"></span>
      <button class="find" onclick={() => (showsSearch = true)}><span>Search</span> <kbd>/</kbd></button>
      <button class="round" onclick={toggleTheme} aria-label={darkTheme ? 'Light theme' : 'Dark theme'}>{darkTheme ? '☀' : '☾'}</button>
      <button class="round" onclick={() => (showsShortcuts = true)} aria-label="Keyboard shortcuts">?</button>
      <span class="who" title={connection.identity?.role}>
        {connection.identity?.name}{#if connection.identity?.role === 'viewer'}<small> read-only</small>{:else if !connection.seesContent}<small> monitor</small>{/if}
      </span>
      {#if connection.identity && connection.identity.name !== 'development'}
        <button class="plain" onclick={() => void connection.logOut()}>Log out</button>
      {/if}
    </header>
    <StatusBar />
    <main tabindex="-1">
      {#if !isAllowed(route)}
        <p class="middle" role="status">Monitors see only load and health. This view needs the role viewer.</p>
      {:else if route.view === 'topology'}
        <Topology />
      {:else if route.view === 'rooms'}
        <RoomList />
      {:else if route.view === 'room'}
        {#key route.name}<RoomPage name={route.name} />{/key}
      {:else if route.view === 'node'}
        {#key route.name}<NodePage name={route.name} />{/key}
      {:else if route.view === 'recordings'}
        <Recordings />
      {:else if route.view === 'reports'}
        <Reports />
      {:else if route.view === 'meetings'}
        <StoredMeetings />
      {:else if route.view === 'files'}
        <Files />
      {:else if route.view === 'audit'}
        <AuditTrail />
      {:else if route.view === 'telephone'}
        <Telephone />
      {:else if route.view === 'scaling'}
        <Scaling />
      {:else}
        <Timeline />
      {/if}
    </main>
  </div>
  {#if showsSearch}<Search close={() => (showsSearch = false)} {go} />{/if}
  {#if showsShortcuts}<Shortcuts views={views.map(([name, , key]) => [key, name])} close={() => (showsShortcuts = false)} />{/if}
{/if}
