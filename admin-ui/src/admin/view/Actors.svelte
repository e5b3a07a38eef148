<!-- Actors of a node: counts by type, a search, and the state of a selected actor. -->
<script lang="ts">
  import type { Actor, ActorKind } from '../api/types';
  import { connection } from '../connection.svelte';
  import Dialog from '../../shared/controls/Dialog.svelte';
  import Scroll from './Scroll.svelte';

  interface Shown { actor: Actor; text: string }

  const SHOWN_MAX = 6;
  /** Types with a single actor, which has no name of its own. */
  const SINGLE = ['placement', 'supervisor', 'keeper'];

  let { node }: { node: string } = $props();
  let kinds = $state.raw<ActorKind[]>([]);
  let actors = $state.raw<Actor[]>([]);
  let search = $state('');
  let shown = $state.raw<Shown | undefined>();

  $effect(() => {
    const values = { node, search };
    let current = true;
    const refresh = async (): Promise<void> => {
      try {
        const response = await connection.get('/nodes/{node}/actors', values);
        if (current) ({ kinds, actors } = response);
      } catch {
        // The previous data stay on screen; the status bar shows a lost connection.
      }
    };
    void refresh();
    const timer = setInterval(() => void refresh(), 2000);
    return () => {
      current = false;
      clearInterval(timer);
    };
  });

  async function show(actor: Actor): Promise<void> {
    shown = { actor, text: 'Loading…' };
    try {
      const response = await connection.get('/nodes/{node}/actors/{actor}', { node, actor: actor.id });
      shown = { actor, text: response.answers ? JSON.stringify(response.state, null, 2) : 'The actor did not respond within a second.' };
    } catch (error) {
      shown = { actor, text: error instanceof Error ? error.message : String(error) };
    }
  }
</script>

<div class="columns">
  <div>
    <Scroll label="Actors by type">
      <table>
        <thead><tr><th>Type</th><th class="number">Count</th><th class="number">Queued messages</th><th class="number">Response time</th><th class="number">Failures</th></tr></thead>
        <tbody>
          {#each kinds as kind (kind.kind)}
            <tr>
              <td>{kind.kind}</td>
              <td class="number">{kind.count}</td>
              <td class="number">{kind.waiting}</td>
              <td class="number" data-tone={kind.count && kind.answer_ms === null ? 'bad' : undefined}>{kind.answer_ms === null ? (kind.count ? 'late' : '–') : `${kind.answer_ms} ms`}</td>
              <td class="number" data-tone={kind.failures ? 'bad' : undefined}>{kind.failures}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
  </div>
  <div>
    <input class="search small" type="search" bind:value={search} placeholder="Find an actor by room, participant or type" aria-label="Find an actor" />
    <Scroll label="Actors by name">
      <table>
        <tbody>
          {#each actors.slice(0, SHOWN_MAX) as actor (actor.id)}
            <tr>
              <td><button class="plain" onclick={() => void show(actor)}>{actor.name}</button></td>
              <td class="soft">{SINGLE.includes(actor.kind) ? '' : actor.kind}{actor.room ? ` in ${actor.room}` : ''}</td>
              <td class="number">{actor.waiting ? `${actor.waiting} queued` : ''}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
    {#if actors.length === 0 && search}<p class="soft">No matching actor.</p>{/if}
    {#if actors.length > SHOWN_MAX}<p class="soft">More actors: search by name.</p>{/if}
  </div>
</div>
{#if shown}
  <Dialog wide title="{shown.actor.kind} {SINGLE.includes(shown.actor.kind) ? '' : shown.actor.name}" close={() => (shown = undefined)}>
    <Scroll label="State of the actor" short><pre>{shown.text}</pre></Scroll>
    <footer><button class="primary" onclick={() => (shown = undefined)}>Close</button></footer>
  </Dialog>
{/if}
