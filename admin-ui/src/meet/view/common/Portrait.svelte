<!-- The picture that an application has given a person; without one, the initials. -->
<script lang="ts">
  import { initials } from '../../core/format';
  import type { Person } from '../../core/model';

  let { person }: { person: Person } = $props();
  let broken = $state<string>();
</script>

{#if person.avatar && person.avatar !== broken}
  <img class="portrait" src={person.avatar} alt="" referrerpolicy="no-referrer" draggable="false" onerror={() => (broken = person.avatar)}>
{:else}
  {initials(person.name)}
{/if}
