<!-- The picture that an application has given a person; without one, a phone or the initials. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import { initials } from '../../core/format';
  import type { Person } from '../../core/model';

  let { person }: { person: Person } = $props();
  let broken = $state<string>();
</script>

{#if person.avatar && person.avatar !== broken}
  <img class="portrait" src={person.avatar} alt="" referrerpolicy="no-referrer" draggable="false" onerror={() => (broken = person.avatar)}>
{:else if person.isPhone}
  <Icon name="phone" />
{:else}
  {initials(person.plainName ?? person.name)}
{/if}
