<!-- The totals of the cluster in one line, and its alarms. -->
<script lang="ts">
  import { alarms, totals } from '../core/cluster';
  import { pathOf } from '../core/route';
  import { plural, traffic } from '../core/text';
  import { connection } from '../connection.svelte';

  const sum = $derived(totals(connection.cluster));
  const problems = $derived(alarms(connection.cluster));
  const source = $derived(connection.cluster.node);
</script>

<section class="status-bar" aria-label="Cluster">
  <dl>
    <div data-tone="good"><dt>serving</dt><dd>{sum.serving}</dd></div>
    {#if sum.cordoned}<div data-tone="accent"><dt>cordoned</dt><dd>{sum.cordoned}</dd></div>{/if}
    {#if sum.draining}<div data-tone="accent"><dt>draining</dt><dd>{sum.draining}</dd></div>{/if}
    {#if sum.drained}<div data-tone="accent"><dt>drained</dt><dd>{sum.drained}</dd></div>{/if}
    {#if sum.suspect}<div data-tone="warn"><dt>suspect</dt><dd>{sum.suspect}</dd></div>{/if}
    {#if sum.unusable}<div data-tone="bad"><dt>unusable</dt><dd>{sum.unusable}</dd></div>{/if}
    {#if sum.dead}<div data-tone="bad"><dt>dead</dt><dd>{sum.dead}</dd></div>{/if}
    {#if sum.left}<div><dt>left</dt><dd>{sum.left}</dd></div>{/if}
    <div><dt>{plural(sum.rooms, 'room')}</dt><dd>{sum.rooms}</dd></div>
    <div><dt>{plural(sum.participants, 'participant')}</dt><dd>{sum.participants}</dd></div>
    <div class="wide">
      <dt>outgoing</dt>
      <dd>{traffic(sum.egress)} <small>of {traffic(sum.budget)}</small></dd>
    </div>
    {#if sum.capturing}<div data-tone="accent"><dt>{plural(sum.capturing, 'recording')}</dt><dd>{sum.capturing}</dd></div>{/if}
    {#if sum.composing || sum.waiting}
      <div title="Finished recordings that are being composed into files, and how many can be at a time. Live streams need no slot.">
        <dt>{plural(sum.slots, 'slot')} composing recordings</dt>
        <dd>{sum.composing} <small>of {sum.slots}</small></dd>
      </div>
    {/if}
    {#if sum.waiting}<div data-tone="warn" title="Recordings that wait to be composed"><dt>queued</dt><dd>{sum.waiting}</dd></div>{/if}
    {#if sum.work_minutes}<div title="Minutes of one core that the recordings which have ended still need"><dt>work on recordings</dt><dd>{sum.work_minutes} <small>min</small></dd></div>{/if}
  </dl>
  <p class="source" role="status" data-phase={connection.phase}>
    {#if connection.phase === 'live'}Live from {source}{:else if connection.phase === 'reconnecting'}Reconnecting…{:else}Connecting…{/if}
  </p>
  {#if problems.length}
    <ul class="alarms" aria-label="Alarms">
      {#each problems.slice(0, 4) as { text, tone, node, room } (text)}
        <li><a data-tone={tone} href={pathOf(room && connection.seesContent ? { view: 'room', name: room } : { view: 'node', name: node ?? '' })}>{text}</a></li>
      {/each}
      {#if problems.length > 4}<li class="soft">and {problems.length - 4} more</li>{/if}
    </ul>
  {/if}
</section>
