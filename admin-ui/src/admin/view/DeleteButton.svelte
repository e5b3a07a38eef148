<!-- Deletes one stored thing after a confirmation. Viewers see nothing. -->
<script lang="ts">
  import Confirm from '../../shared/controls/Confirm.svelte';
  import { connection } from '../connection.svelte';
  import type { Operation } from '../operation.svelte';

  interface Props {
    what: string;
    text: string;
    request: () => Promise<unknown>;
    operation: Operation;
    after: () => Promise<void>;
  }
  let { what, text, request, operation, after }: Props = $props();
  let isAsking = $state(false);

  function act(): void {
    isAsking = false;
    void operation.run(`Delete ${what}`, request, after);
  }
</script>

{#if connection.identity?.role === 'operator'}
  <button type="button" class="plain" onclick={() => (isAsking = true)}>Delete</button>
{/if}
{#if isAsking}
  <Confirm title={`Delete ${what}?`} {text} verb="Delete" close={() => (isAsking = false)} {act} />
{/if}
