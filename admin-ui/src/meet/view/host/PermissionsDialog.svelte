<!-- The permissions of one participant. -->
<script lang="ts">
  import type { Person } from '../../core/model';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import Dialog from '../common/Dialog.svelte';
  import Permissions from './Permissions.svelte';

  let { meeting, person, close }: { meeting: Meeting; person: Person; close: () => void } = $props();
</script>

<Dialog title={t('permissions')} {close}><Permissions {meeting} {person} /></Dialog>
