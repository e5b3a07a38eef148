<!-- The camera or the screen of a participant, with name, microphone and connection quality. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { hue } from '../../core/format';
  import type { PlacedTile } from '../../core/tile-places';
  import { digits, t } from '../../text';
  import { displayName, personState } from '../common/person-texts';
  import Portrait from '../common/Portrait.svelte';
  import Quality from '../common/Quality.svelte';
  import ContentZoom from './ContentZoom.svelte';

  interface Props {
    tile: PlacedTile;
    isPinned: boolean;
    handPlace: number | undefined;
    pin: () => void;
    savesData: boolean;
    isFull: boolean;
    /** Only tiles with this function have zoom and full screen. */
    toggleFull: (() => void) | undefined;
  }

  let { tile, isPinned, handPlace, pin, savesData, isFull, toggleFull }: Props = $props();
  let element = $state<HTMLVideoElement>();
  const { person, kind, rect, isSmall } = $derived(tile);
  const isScreen = $derived(kind === 'screen');
  const pictureKey = $derived(person[kind]?.key);
  const label = $derived(isScreen ? (person.isLocal ? t('yourScreen') : t('screenOf', { name: person.name })) : displayName(person));
  const description = $derived(isScreen ? label : `${label}, ${personState(person)}`);
  /** The initials stay until the video has a frame: without this the tile would flash black. */
  let isPlaying = $state(false);

  const started = (): void => {
    isPlaying = pictureKey !== undefined;
  };

  function show(video: HTMLVideoElement): () => void {
    const picture = pictureKey && untrack(() => person[kind]);
    if (picture) picture.attach(video);
    return () => {
      if (picture) picture.detach(video);
      isPlaying = false;
    };
  }
</script>

<article
  class={[
    'tile',
    { own: person.isLocal && !isScreen, speaking: person.speaking && !isScreen, playing: isPlaying, small: isSmall, whole: person.isEncoder },
    { floating: tile.isFloating },
  ]}
  data-tile={tile.id}
  data-kind={kind}
  aria-label={description}
  style:transform="translate({Math.round(rect.x)}px, {Math.round(rect.y)}px)"
  style:width="{Math.floor(rect.width)}px"
  style:height="{Math.floor(rect.height)}px"
  style:--tile="{Math.floor(Math.min(rect.width, rect.height))}px"
  style:--hue={hue(person.identity)}
>
  <div class="avatar" aria-hidden="true"><Portrait {person} /></div>
  <video
    playsinline
    autoplay
    muted
    disablepictureinpicture
    aria-hidden="true"
    tabindex="-1"
    onloadeddata={started}
    onplaying={started}
    bind:this={element}
    {@attach show}
  ></video>
  {#if person[kind]?.isPaused}
    <p class="tile-paused">{t('videoPaused')}</p>
  {:else if savesData && !isScreen && !isSmall && !person.isLocal && person.cameraOn}
    <p class="tile-note">{t('cameraNotLoaded')}</p>
  {/if}
  {#if toggleFull && element}
    <ContentZoom video={element} size={rect} {isFull} {toggleFull} />
  {/if}
  {#if !isScreen && handPlace !== undefined}
    <span class="tile-hand" role="img" aria-label={t('handRaised', { place: handPlace })}
      ><Icon name="hand" /><b aria-hidden="true">{digits(handPlace)}</b></span
    >
  {/if}
  <div class="tile-foot">
    {#if !isScreen && !person.micOn}
      <span class="tile-mic"><Icon name="micOff" /></span>
    {/if}
    <span class="tile-name">{label}</span>
    {#if !isScreen}
      {#if person.isHost}
        <span class="tile-mark" role="img" aria-label={t('host')} title={t('host')}><Icon name="crown" /></span>
      {/if}
      {#if person.spotlightAt > 0}
        <span class="tile-mark tile-spotlight" role="img" aria-label={t('inSpotlight')} title={t('inSpotlight')}><Icon name="spotlight" /></span>
      {/if}
      <Quality quality={person.quality} />
    {/if}
  </div>
  <IconButton
    class="tile-pin"
    icon="pin"
    label={t(isPinned ? 'unpin' : 'pin', { name: isScreen ? label : person.name })}
    aria-pressed={isPinned}
    onclick={pin}
  />
</article>
