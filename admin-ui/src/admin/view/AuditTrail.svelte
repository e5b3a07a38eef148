<!-- The audit trail, with its search and export. -->
<script lang="ts">
  import { saveText } from '../../shared/save-file';
  import { separatorOf, spreadsheet } from '../../shared/spreadsheet';
  import { ACTIONS, auditRows } from '../core/audit';
  import { moment } from '../core/text';
  import { Operation } from '../operation.svelte';
  import { PagedList } from '../paged-list.svelte';
  import PagedTable from './PagedTable.svelte';
  import PageHeader from './PageHeader.svelte';

  const list = new PagedList('audit', 5_000, { actor: '', action: '', room: '' });
  const operation = new Operation();

  async function save(): Promise<void> {
    const rows = auditRows(await list.all());
    saveText('audit trail.csv', spreadsheet(rows, separatorOf(navigator.language)), 'text/csv');
  }
</script>

<section class="panel">
  <PageHeader name="Audit trail" message={operation.message}>
    <button type="button" class="plain" disabled={!list.items?.length} onclick={() => void operation.run('Export', save, list.refresh)}>
      Export as CSV
    </button>
  </PageHeader>
  <PagedTable {list} name="Audit trail" search="Any text" empty="No entries.">
    {#snippet fields()}
      <label>Actor <input type="search" bind:value={list.filter.actor}></label>
      <label>
        Action
        <select bind:value={list.filter.action}>
          <option value="">Any</option>
          {#each Object.entries(ACTIONS) as [action, name] (action)}
            <option value={action}>{name}</option>
          {/each}
        </select>
      </label>
      <label>Room <input type="search" bind:value={list.filter.room}></label>
    {/snippet}
    <thead>
      <tr>
        <th>Time</th>
        <th>Actor</th>
        <th>Action</th>
        <th>Room</th>
        <th>Object</th>
        <th>Address</th>
        <th class="number">Count</th>
      </tr>
    </thead>
    <tbody>
      {#each list.items ?? [] as entry (entry.id)}
        <tr>
          <td>{moment(entry.time_ms)}</td>
          <td>{entry.actor || '–'}</td>
          <td>{ACTIONS[entry.action] ?? entry.action} <small>{entry.detail}</small></td>
          <td>{entry.room || '–'}</td>
          <td>{entry.object || '–'}</td>
          <td>{entry.address || '–'}</td>
          <td class="number" title={entry.count > 1 ? `Until ${moment(entry.last_ms)}` : undefined}>{entry.count}</td>
        </tr>
      {/each}
    </tbody>
  </PagedTable>
</section>
