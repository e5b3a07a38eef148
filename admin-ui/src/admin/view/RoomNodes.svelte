<!-- The nodes of a large room and the trunks between them, as a drawing and as tables. -->
<script lang="ts">
  import type { Part, Trunks } from '../api/types';
  import { pathOf } from '../core/route';
  import { kbps, participantCount } from '../core/text';
  import { BOX, draw, LABEL, lossText, nodesOf, toneOf, trunksBetween } from '../core/trunks';
  import { connection } from '../connection.svelte';
  import Scroll from './Scroll.svelte';

  /** Characters that fit into a line of a node's box. */
  const LETTERS_MAX = 17;

  /** `move` is undefined for users who may only look. */
  let { parts, move }: { parts: Part[]; move: ((part: Part) => void) | undefined } = $props();
  let answer = $state.raw<Trunks | 'failed' | undefined>();

  const known = $derived(answer === 'failed' ? undefined : answer);
  const nodes = $derived(nodesOf(parts));
  const trunks = $derived(trunksBetween(nodes, known?.trunks ?? []));
  const silent = $derived((known?.missing ?? []).filter(name => nodes.some(node => node.name === name)));
  const drawing = $derived(draw(nodes, trunks));

  const short = (text: string, max = LETTERS_MAX): string => (text.length > max ? `${text.slice(0, max - 1)}…` : text);

  $effect(() => {
    let isLoading = false;
    const load = async (): Promise<void> => {
      if (isLoading) return;
      isLoading = true;
      answer = await connection.get('/trunks', {}).catch(() => 'failed' as const);
      isLoading = false;
    };
    void load();
    const timer = setInterval(() => void load(), 2000);
    return () => clearInterval(timer);
  });
</script>

<h2>Nodes and trunks</h2>
<Scroll label="Drawing of nodes and trunks">
  <svg
    class="trunks"
    viewBox="0 0 {drawing.width} {drawing.height}"
    role="img"
    aria-label="The room's nodes and trunks. The following tables have the same data."
  >
    {#each drawing.lines as { key, start, end, tone } (key)}
      <line data-tone={tone} x1={start.x} y1={start.y} x2={end.x} y2={end.y} />
    {/each}
    {#each drawing.lines as { key, label, tone, traffic, condition } (key)}
      {#if label}
        <g class="label" data-tone={tone} transform="translate({label.x} {label.y})">
          <rect x={-LABEL.width / 2} y={-LABEL.height / 2} width={LABEL.width} height={LABEL.height} rx="8" />
          <text y="-3">{traffic}</text>
          <text class="detail" y="12">{condition}</text>
        </g>
      {/if}
    {/each}
    {#each drawing.nodes as node (node.name)}
      <g class="node" data-root={node.hasRoot} transform="translate({node.x} {node.y})">
        <title>{node.name}</title>
        <rect x={-BOX.width / 2} y={-BOX.height / 2} width={BOX.width} height={BOX.height} rx="10" />
        <text class="name" y="-11">{short(node.name)}</text>
        <text y="6">{participantCount(node.participants)}</text>
        <text class="detail" y="22">{[node.hasRoot ? 'root' : '', short(node.region, 14)].filter(Boolean).join(' · ')}</text>
      </g>
    {/each}
  </svg>
</Scroll>
{#if nodes.length > drawing.nodes.length}
  <p class="soft">The drawing shows {drawing.nodes.length} of {nodes.length} nodes.</p>
{/if}
{#if !nodes.some(({ hasRoot }) => hasRoot)}
  <p class="left">The root is moving or has lost its host.</p>
{/if}
{#if answer === 'failed'}
  <p class="left">The state of the trunks is not available.</p>
{/if}
{#if silent.length}
  <p class="left">No report of trunks from {silent.join(', ')}.</p>
{/if}
{#if trunks.length}
  <Scroll label="Trunks" short>
    <table>
      <thead>
        <tr>
          <th>From</th>
          <th>To</th>
          <th>State</th>
          {#each ['Traffic', 'Tracks', 'Loss', 'Repaired', 'Unrepaired', 'RTT'] as head (head)}
            <th class="number">{head}</th>
          {/each}
        </tr>
      </thead>
      <tbody>
        {#each trunks as trunk (`${trunk.from} ${trunk.to}`)}
          <tr>
            <td>{trunk.from}</td>
            <td>{trunk.to}</td>
            <td data-tone={trunk.state === 'up' ? undefined : toneOf(trunk)}>{trunk.state}</td>
            <td class="number">{kbps(trunk.bps)}</td>
            <td class="number">{trunk.tracks}</td>
            <td class="number">{lossText(trunk.loss)}</td>
            <td class="number">{trunk.repaired}</td>
            <td class="number">{trunk.unrepaired}</td>
            <td class="number">{trunk.round_trip_ms === null ? '–' : `${trunk.round_trip_ms.toFixed(1)} ms`}</td>
          </tr>
        {/each}
      </tbody>
    </table>
  </Scroll>
  <p class="soft">A trunk carries the media of all rooms that its two nodes share.</p>
{:else if known && !silent.length}
  <p class="soft">No media cross between these nodes.</p>
{/if}
<h2>Root and subrooms</h2>
<Scroll label="Root and subrooms" short>
  <table>
    <thead>
      <tr>
        <th>Part</th>
        <th>Host</th>
        <th>Region</th>
        <th class="number">Participants</th>
        <th>Standby</th>
        {#if move}
          <th class="acts"><span class="visually-hidden">Actions</span></th>
        {/if}
      </tr>
    </thead>
    <tbody>
      {#each parts as part (part.name)}
        <tr>
          <td>
            {#if part.id}
              <code>{part.id}</code>
            {:else}
              root
            {/if}
          </td>
          <td><a href={pathOf({ view: 'node', name: part.host })}>{part.host}</a></td>
          <td>{part.region || '–'}</td>
          <td class="number">{part.participants}</td>
          <td data-tone={part.standby ? undefined : 'warn'}>{part.standby ?? 'none'}</td>
          {#if move}
            <td class="acts">
              <button type="button" class="plain" aria-label="Move {part.id ?? 'the root'}" onclick={() => move(part)}>Move</button>
            </td>
          {/if}
        </tr>
      {/each}
    </tbody>
  </table>
</Scroll>
