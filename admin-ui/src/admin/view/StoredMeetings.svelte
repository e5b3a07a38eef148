<!-- Stored meetings of all owners. -->
<script lang="ts">
  import { moment } from '../core/text';
  import { connection } from '../connection.svelte';
  import { Operation } from '../operation.svelte';
  import { PagedList } from '../paged-list.svelte';
  import DeleteButton from './DeleteButton.svelte';
  import PagedTable from './PagedTable.svelte';
  import PageHeader from './PageHeader.svelte';

  const list = new PagedList('meetings', 10_000);
  const operation = new Operation();
</script>

<section class="panel">
  <PageHeader name="Stored meetings" message={operation.message} />
  <PagedTable {list} name="Stored meetings" search="Title, room or owner" empty="No stored meetings.">
    <thead>
      <tr>
        <th>Room</th>
        <th>Title</th>
        <th>Owner</th>
        <th>Created</th>
        <th class="acts"><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      {#each list.items ?? [] as meeting (meeting.room)}
        <tr>
          <td>{meeting.room}</td>
          <td>{meeting.title ?? '–'}</td>
          <td>{meeting.owner ?? '–'}</td>
          <td>{moment(meeting.created_ms)}</td>
          <td class="acts">
            <DeleteButton
              what={`the meeting ${meeting.title ?? meeting.room}`}
              text="Its links stop working. Its reports and recordings stay."
              request={() => connection.post('/meetings/{room}/delete', { room: meeting.room }, {})}
              {operation}
              after={list.refresh}
            />
          </td>
        </tr>
      {/each}
    </tbody>
  </PagedTable>
</section>
