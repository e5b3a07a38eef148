<!-- The tiles of the current page. Tiles on other pages have no video element, so the server pauses their videos. -->
<script lang="ts">
  import { MediaQuery } from 'svelte/reactivity';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { type Person, tileId, tilesOf } from '../../core/model';
  import { largeTile } from '../../core/stage';
  import { isSharedContent, placeAlone, placeTiles, type SelfView } from '../../core/tile-places';
  import { gradual } from '../../state/gradual.svelte';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import { enterFullScreen } from './full-screen';
  import Tile from './Tile.svelte';

  /** Tiles that are created in one task. */
  const TILES_AT_ONCE = 4;

  let { meeting }: { meeting: Meeting } = $props();
  const stage = $derived(meeting.stage);
  let width = $state(0);
  let height = $state(0);
  /** Tiles follow a resize without animation; a change of participants or view is animated. */
  let isResizing = $state(false);
  let order: readonly string[] = [];
  /** The tile that the user has put in full screen. */
  let fullId = $state<string>();
  const turnedPhone = new MediaQuery('(max-height: 480px) and (min-width: 600px)');
  const phone = new MediaQuery('(max-width: 599px), (max-height: 480px)');

  /** Beside the whiteboard or the user's presentation, the stage is a strip with cameras only. */
  const isStrip = $derived(meeting.showsWhiteboard || meeting.room.presentation.shown !== undefined);
  const isLarge = ({ identity }: Person): boolean => [tileId('camera', identity), tileId('screen', identity)].includes(largeTile(stage.state) ?? '');
  const shown = $derived(stage.showsStrip || stage.view === 'grid' ? meeting.people : meeting.people.filter(isLarge));
  /** Shared content that has the stage to itself. */
  const filling = $derived.by(() => {
    const id = fullId ?? (turnedPhone.current && stage.view === 'speaker' ? largeTile(stage.state) : undefined);
    return id && !isStrip ? tilesOf(meeting.people).find(tile => tile.id === id && isSharedContent(tile)) : undefined;
  });
  const selfView = $derived<SelfView>(stage.hidesSelf ? 'hidden' : phone.current && !isStrip ? 'floating' : 'tile');
  const places = $derived.by(() => {
    if (width === 0 || height === 0) return undefined;
    if (filling) return placeAlone(filling, order, { width, height });
    const state = isStrip ? { ...stage.state, chosen: 'grid' as const, forced: false, pinned: undefined } : stage.state;
    const people = isStrip ? meeting.people.map(person => (person.isLocal ? { ...person, screenOn: false } : person)) : shown;
    const hasAudience = meeting.room.audience.headcount > people.length;
    const placed = placeTiles(state, people, order, { width, height }, stage.pageSize, hasAudience, selfView);
    order = placed.order;
    return placed;
  });
  const tiles = gradual(
    () => places?.tiles ?? [],
    ({ id }) => id,
    TILES_AT_ONCE,
  );

  const turn = (by: number): void => stage.apply({ type: 'page', page: (places?.page ?? 0) + by });

  $effect(() => (fullId ? enterFullScreen(() => (fullId = undefined)) : undefined));
  $effect(() => {
    if (!filling) fullId = undefined;
  });
  $effect.pre(() => {
    isResizing = width * height > 0;
    const timer = setTimeout(() => (isResizing = false), 100);
    return () => clearTimeout(timer);
  });
</script>

<section class={['stage', { filled: filling, full: fullId }]} aria-label={t('peopleInMeeting')} bind:clientWidth={width} bind:clientHeight={height}>
  <div class={['floor', { still: isResizing }]}>
    {#if places?.vacancy && !isStrip}
      {const rect = $derived(places.vacancy)}
      <div class="alone" style:transform="translate({rect.x}px, {rect.y}px)" style:width="{rect.width}px" style:height="{rect.height}px">
        <div class="alone-inner">
          <h2>{t('alone')}</h2>
          {#if !meeting.isInBreakout && !meeting.breakouts.plan.open}
            <p data-part="invite">{t('sendInvite')}</p>
            <button type="button" class="primary" data-part="invite" onclick={() => meeting.invite()}><Icon name="link" />{t('copyInvite')}</button>
          {/if}
        </div>
      </div>
    {/if}
    {#if meeting.me?.isViewer && places?.order.length === 0}
      <p class="empty">{t('stageEmpty')}</p>
    {/if}
    {#each tiles.items as tile (tile.id)}
      <Tile
        {tile}
        isPinned={stage.state.pinned === tile.id}
        handPlace={meeting.handPlaces.get(tile.person.identity)}
        savesData={stage.savesData}
        isFull={fullId === tile.id}
        toggleFull={isSharedContent(tile) && !tile.isSmall && !isStrip ? () => (fullId = fullId ? undefined : tile.id) : undefined}
        pin={() => stage.apply({ type: 'pin', tile: tile.id })}
      />
    {/each}
  </div>
  {#if places && places.pages > 1}
    <div class="pager">
      <IconButton icon="left" label={t('previousPage')} disabled={places.page === 0} onclick={() => turn(-1)} />
      <span class="pager-where" aria-live="polite">{t('pageOf', { page: places.page + 1, pages: places.pages })}</span>
      <IconButton icon="right" label={t('nextPage')} disabled={places.page === places.pages - 1} onclick={() => turn(1)} />
    </div>
  {/if}
</section>
