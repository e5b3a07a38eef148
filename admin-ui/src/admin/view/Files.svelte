<!-- Files that participants have sent to chats. -->
<script lang="ts">
  import { size } from '../../meet/core/format';
  import { moment } from '../core/text';
  import { connection } from '../connection.svelte';
  import { Operation } from '../operation.svelte';
  import { PagedList } from '../paged-list.svelte';
  import DeleteButton from './DeleteButton.svelte';
  import PagedTable from './PagedTable.svelte';
  import PageHeader from './PageHeader.svelte';

  const list = new PagedList('files', 10_000);
  const operation = new Operation();
</script>

<section class="panel">
  <PageHeader name="Chat files" message={operation.message} />
  <PagedTable {list} name="Chat files" search="File name, title or room" person="Identity of the sender" empty="No chat files.">
    <thead>
      <tr>
        <th>File</th>
        <th>Room</th>
        <th>Sender</th>
        <th>Sent</th>
        <th class="number">Size</th>
        <th class="acts"><span class="visually-hidden">Actions</span></th>
      </tr>
    </thead>
    <tbody>
      {#each list.items ?? [] as file (file.id)}
        <tr title={file.id}>
          <td>{file.name}</td>
          <td>{file.room || '–'} <small>{file.title}</small></td>
          <td>{file.sender || '–'}</td>
          <td>{moment(file.uploaded_ms)}</td>
          <td class="number">{size(file.bytes)}</td>
          <td class="acts">
            <DeleteButton
              what={file.name}
              text="This permanently deletes the file from every node."
              request={() => connection.post('/files/{id}/delete', { id: file.id }, {})}
              {operation}
              after={list.refresh}
            />
          </td>
        </tr>
      {/each}
    </tbody>
  </PagedTable>
</section>
