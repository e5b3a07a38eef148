<!-- One participant in the list: name, state, and the button for the menu. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { hue } from '../../core/format';
  import type { Person } from '../../core/model';
  import { isPublishing } from '../../core/people';
  import { digits, t } from '../../text';
  import HostMark from '../common/HostMark.svelte';
  import { displayName, personState } from '../common/person-texts';
  import Portrait from '../common/Portrait.svelte';
  import Quality from '../common/Quality.svelte';
  import StageMark from './StageMark.svelte';

  interface Props {
    person: Person;
    handPlace: number | undefined;
    isInvited: boolean;
    isMenuOpen: boolean;
    toggleMenu: (person: Person, anchor: HTMLElement) => void;
  }

  let { person, handPlace, isInvited, isMenuOpen, toggleMenu }: Props = $props();
  const notes = $derived(
    [
      person.screenOn && t('sharesScreen'),
      person.spotlightAt > 0 && t('inSpotlight'),
      !person.mayUnmute && t(person.isViewer ? 'viewer' : 'cannotUnmute'),
    ].filter(Boolean),
  );
</script>

<li class={['person', { speaking: person.speaking }]} data-person={person.identity}>
  <span class="person-mark" style:--hue={hue(person.identity)} aria-hidden="true"><Portrait {person} /></span>
  <span class="person-facts">
    <span class="person-name" title={person.name}><bdi>{displayName(person)}</bdi></span>
    {#if person.isHost || isInvited || notes.length > 0}
      <small
        >{#if person.isHost}
          <HostMark />
        {:else if isInvited}
          <StageMark isPublishing={isPublishing(person)} />
        {/if}<span>{notes.join(' · ')}</span></small
      >
    {/if}
  </span>
  {#if handPlace !== undefined}
    <span class="person-hand" role="img" aria-label={t('handRaised', { place: handPlace })}
      ><Icon name="hand" /><b data-place={digits(handPlace)}></b></span
    >
  {/if}
  {#if person.quality === 'poor' || person.quality === 'lost'}
    <Quality quality={person.quality} />
  {/if}
  <span class={person.micOn ? 'on' : 'off'} role="img" aria-label={personState(person)} title={t(person.micOn ? 'micOn' : 'micOff')}>
    <Icon name={person.micOn ? 'mic' : 'micOff'} />
  </span>
  <IconButton
    icon="more"
    label={t('moreOptionsFor', { name: person.name })}
    aria-haspopup="menu"
    aria-expanded={isMenuOpen}
    onclick={event => toggleMenu(person, event.currentTarget)}
  />
</li>
