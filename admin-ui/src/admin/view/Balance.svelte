<!-- Whether the nodes' loads are even, why a rebalance waits, and the button that starts one. -->
<script lang="ts">
  import type { Rebalance } from '../api/types';
  import { connection } from '../connection.svelte';
  import { describeBalance } from '../core/rebalance';
  import RebalanceDialog from './RebalanceDialog.svelte';

  /** Pause after each response. While loads are uneven, a request makes the node ask other nodes. */
  const PAUSE_MS = 10_000;

  let balance = $state.raw<Rebalance | undefined>();
  let showsDialog = $state(false);

  const regionOf = (node: string): string => connection.cluster.nodes[node]?.region ?? '';

  async function refresh(): Promise<void> {
    try {
      balance = await connection.get('/rebalance', {});
    } catch {
      // An outdated reason would mislead. The status bar shows a lost connection.
      balance = undefined;
    }
  }

  $effect(() => {
    // The dialog makes its own requests, and the line is renewed when it closes.
    if (showsDialog) return;

    let timer: ReturnType<typeof setTimeout> | undefined;
    let isStopped = false;
    const poll = async (): Promise<void> => {
      if (!document.hidden) await refresh();
      if (!isStopped) timer = setTimeout(() => void poll(), PAUSE_MS);
    };

    timer = setTimeout(() => void poll());
    return () => {
      isStopped = true;
      clearTimeout(timer);
    };
  });
</script>

<div class="balance" data-state={balance?.state}>
  <p>{balance ? describeBalance(balance, regionOf) : ''}</p>
  {#if connection.identity?.role === 'operator'}
    <button type="button" class="secondary" onclick={() => (showsDialog = true)}>Rebalance…</button>
  {/if}
</div>
{#if showsDialog}
  <RebalanceDialog close={() => (showsDialog = false)} />
{/if}
