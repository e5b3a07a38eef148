<!-- The scaling advice: for each pool, the nodes that it wants and has, the reason, and its headroom. -->
<script lang="ts">
  import type { Advice } from '../api/types';
  import { connection } from '../connection.svelte';
  import { pathOf } from '../core/route';
  import { describeHeadroom } from '../core/scaling';
  import PageHeader from './PageHeader.svelte';
  import SizeChart from './SizeChart.svelte';

  const REFRESH_MS = 2000;
  const RANGES: [string, number][] = [
    ['15 minutes', 900],
    ['4 hours', 14_400],
    ['A day', 86_400],
  ];
  let advice = $state.raw<Advice | undefined>();
  let failure = $state('');
  let range = $state(14_400);

  async function refresh(): Promise<void> {
    try {
      advice = await connection.get('/scaling', {});
      failure = '';
    } catch (error) {
      failure = `No current advice: ${error instanceof Error ? error.message : String(error)}`;
    }
  }

  $effect(() => {
    void refresh();
    const timer = setInterval(() => void refresh(), REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<section class="panel">
  <PageHeader name="Scaling" message={failure}>
    {#if advice?.pools.length}
      <div class="chips" role="group" aria-label="Time span of the charts">
        {#each RANGES as [label, seconds] (seconds)}
          <button type="button" aria-pressed={range === seconds} onclick={() => (range = seconds)}>{label}</button>
        {/each}
      </div>
    {/if}
  </PageHeader>
  {#if advice?.pools.length === 0}
    <p class="soft">
      This node has no scaling policy. Give every node one, such as <code>{'scaling: {pools: {main: {max: 10}}}'}</code>, and reload them.
    </p>
  {:else if advice}
    {#if advice.pools[0]?.hold}<p class="left" role="status">No node is removed while {advice.pools[0].hold.why}.</p>{/if}
    {#each advice.pools as pool (pool.name)}
      <h2>{pool.name} <span class="soft">{pool.roles.join(', ')}</span></h2>
      <dl class="facts">
        <div><dt>Nodes</dt><dd>{pool.wanted} wanted, {pool.running} running ({pool.min} to {pool.max})</dd></div>
        <div><dt>Reason</dt><dd>{pool.reason}</dd></div>
        <div><dt>Headroom</dt><dd>{describeHeadroom(pool.headroom)}</dd></div>
        <div>
          <dt>Next to go</dt>
          <dd>{#if pool.next_to_remove}<a href={pathOf({ view: 'node', name: pool.next_to_remove })}>{pool.next_to_remove}</a>{:else}–{/if}</dd>
        </div>
      </dl>
      <SizeChart history={pool.history} now={advice.at_ms} {range} />
    {/each}
    {#if advice.nodes_without_pool.length}
      <p class="soft">No pool has the roles of {advice.nodes_without_pool.join(', ')}.</p>
    {/if}
    {#if advice.missing_kept_nodes.length}
      <p class="soft"><code>keep</code> names {advice.missing_kept_nodes.join(', ')}, but its pool has no such node.</p>
    {/if}
  {/if}
</section>
