<!-- Roles of a node. -->
<script lang="ts">
  import type { Role } from '../api/types';
  import Dialog from '../../shared/controls/Dialog.svelte';

  let { node, roles, act, close }: { node: string; roles: Role[]; act: (roles: Role[]) => void; close: () => void } = $props();
  const ALL: [Role, string][] = [['room', 'Hosts rooms'], ['record', 'Captures recordings'], ['transcode', 'Composes recordings']];
  // svelte-ignore state_referenced_locally
  let selected = $state([...roles]);

  function select(role: Role, isOn: boolean): void {
    selected = ALL.map(([known]) => known).filter((known) => (known === role ? isOn : selected.includes(known)));
  }
</script>

<Dialog wide title="Roles of {node}" {close}>
  {#each ALL as [role, does] (role)}
    <label class="check"><input type="checkbox" value={role} bind:checked={() => selected.includes(role), (isOn) => select(role, isOn)} /><span><b>{role}</b> {does}</span></label>
  {/each}
  <p class="soft">Existing rooms stay on the node. After a restart, the roles from its configuration apply.</p>
  <footer>
    <button class="secondary" onclick={close}>Cancel</button>
    <button class="primary" onclick={() => act(ALL.map(([role]) => role).filter((role) => selected.includes(role)))}>Change roles</button>
  </footer>
</Dialog>
