<!-- SIP ports, registrations, and the running and latest telephone calls. -->
<script lang="ts">
  import type { TelephoneStatus } from '../api/types';
  import { connection } from '../connection.svelte';
  import { moment } from '../core/text';
  import PageHeader from './PageHeader.svelte';
  import Scroll from './Scroll.svelte';

  const REFRESH_MS = 2000;
  const STATES: Record<string, string> = { pin: 'entering the PIN', automation: 'sending keys', hangup: 'ended' };

  let status = $state.raw<TelephoneStatus>();
  let message = $state('');

  async function refresh(): Promise<void> {
    try {
      status = await connection.get('/telephone', {});
      message = status.missing.length > 0 ? `No response from ${status.missing.join(', ')}.` : '';
    } catch (error) {
      message = error instanceof Error ? error.message : String(error);
    }
  }

  $effect(() => {
    void refresh();
    const timer = setInterval(refresh, REFRESH_MS);
    return () => clearInterval(timer);
  });
</script>

<section class="panel">
  <PageHeader name="Telephone" {message} />
  {#if status?.nodes.length}
    <Scroll label="Nodes with a SIP port">
      <table>
        <thead>
          <tr>
            <th>Node</th>
            <th>SIP address</th>
            <th>Registrations</th>
            <th>Last refused call</th>
          </tr>
        </thead>
        <tbody>
          {#each status.nodes as node (node.node_id)}
            <tr>
              <td>{node.node_id}</td>
              <td>{node.address}</td>
              <td>
                {#each status.registrations.filter(it => it.node_id === node.node_id) as { provider, error } (provider)}
                  <div data-tone={error ? 'bad' : 'good'}>{provider}: {error ?? 'registered'}</div>
                {:else}
                  –
                {/each}
              </td>
              <td>{node.last_refusal_ms ? `${moment(node.last_refusal_ms)}, ${node.last_refusal}` : '–'}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
    <h2>Calls</h2>
  {:else if status && !message}
    <p class="soft">No node takes calls. Set <code>telephone.port</code> to turn them on.</p>
  {/if}
  {#if status?.calls.length}
    <Scroll label="Calls">
      <table>
        <thead>
          <tr>
            <th>Number</th>
            <th>Started</th>
            <th>Trunk</th>
            <th>Room</th>
            <th>Node</th>
            <th>Media</th>
            <th>State</th>
          </tr>
        </thead>
        <tbody>
          {#each status.calls as call (call.id)}
            <tr title={call.id}>
              <td>{call.direction === 'in' ? 'from' : 'to'} {call.number}</td>
              <td>{moment(call.started_ms)}</td>
              <td>{call.trunk || '–'}</td>
              <td>{call.room || '–'}</td>
              <td>{call.node_id}</td>
              <td>
                {call.media || '–'}
                {#if call.warning}
                  <div data-tone="bad">{call.warning}</div>
                {/if}
              </td>
              <td>{STATES[call.state] ?? call.state}{call.reason && `: ${call.reason}`}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Scroll>
  {:else if status?.nodes.length}
    <p class="soft">No calls in the last hour.</p>
  {/if}
</section>
