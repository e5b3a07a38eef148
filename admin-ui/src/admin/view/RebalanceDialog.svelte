<!-- Preview of a rebalance, the button that starts it, and its result. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import Dialog from '../../shared/controls/Dialog.svelte';
  import type { Rebalance } from '../api/types';
  import { connection } from '../connection.svelte';
  import { describeMove, describePreview, describeResult, toneOfMove } from '../core/rebalance';
  import { roomLabel } from '../core/titles';
  import Scroll from './Scroll.svelte';

  let { close }: { close: () => void } = $props();
  let plan = $state.raw<Rebalance | undefined>();
  let stage = $state<'preview' | 'moving' | 'done'>('preview');
  let problem = $state('');

  const moves = $derived(plan?.moves ?? []);
  const hasFailures = $derived(moves.some(({ error }) => error));
  const summary = $derived.by((): string => {
    if (!plan) return problem ? 'No plan' : 'Planning…';
    if (stage === 'moving') return 'Moving the rooms…';
    return stage === 'done' ? describeResult(plan) : describePreview(plan);
  });

  /** Shows a response or its error, and returns whether the request has succeeded. */
  async function show(response: Promise<Rebalance>): Promise<boolean> {
    problem = '';
    try {
      plan = await response;
      return true;
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error);
      return false;
    }
  }

  async function rebalance(): Promise<void> {
    stage = 'moving';
    const isDone = await show(connection.post('/rebalance', {}, {}));
    stage = isDone ? 'done' : 'preview';
  }

  onMount(() => void show(connection.get('/rebalance', {})));
</script>

<Dialog wide title="Rebalance" {close}>
  <p>Rooms move from the busiest nodes to those with the lowest load. Participants stay in their meetings.</p>
  <p class="plan" data-tone={hasFailures ? 'bad' : 'good'} role="status">{summary}</p>
  {#if moves.length > 0}
    <Scroll label="Moves" short>
      <ul class="fates planned-moves">
        {#each moves as move (move.room)}
          <li data-tone={toneOfMove(move, stage === 'done')}>
            <b title={move.room}>{roomLabel(move.room, connection.titles)}</b>
            <span>{move.from} → {move.to}</span>
            <span>{describeMove(move, stage === 'done')}</span>
          </li>
        {/each}
      </ul>
    </Scroll>
  {/if}
  {#if plan && stage !== 'done'}
    <Scroll label="Load of each node" short>
      <table>
        <thead>
          <tr>
            <th>Node</th>
            <th class="number">Load now</th>
            <th class="number">Afterwards</th>
          </tr>
        </thead>
        <tbody>
          {#each plan.nodes as node (node.node_id)}
            <tr>
              <td>{node.node_id}</td>
              <td class="number">{node.percent} %</td>
              <td class="number">{node.percent_after} %</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
  {/if}
  <p class="error" role="alert">{problem}</p>
  <footer>
    <button type="button" class="secondary" data-focus onclick={close}>{stage === 'preview' ? 'Cancel' : 'Close'}</button>
    {#if stage !== 'done'}
      <button type="button" class="primary" disabled={stage === 'moving' || moves.length === 0} onclick={() => void rebalance()}>Rebalance</button>
    {/if}
  </footer>
</Dialog>
