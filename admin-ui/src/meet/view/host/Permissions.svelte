<!-- The switches for the locks of everybody, or of one participant. -->
<script lang="ts">
  import Switch from '../../../shared/controls/Switch.svelte';
  import { LOCK_TEXTS, locksOfMeeting } from '../../core/locks';
  import type { Person } from '../../core/model';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting, person }: { meeting: Meeting; person?: Person } = $props();
  const { rules } = $derived(meeting.room);
  const locks = $derived(person?.locks ?? rules.locks.everybody);
  /** No exception gives a viewer a device. */
  const offered = $derived(locksOfMeeting(meeting.isEncrypted).filter(lock => !person?.isViewer || (lock !== 'camera' && lock !== 'screen')));

  async function allowUnmute(isAllowed: boolean): Promise<boolean> {
    return meeting.host ? await meeting.notices.run(meeting.host.allowUnmute(isAllowed, person?.identity)) : false;
  }
</script>

<fieldset class="choices">
  <legend>{person ? t('allowPerson', { name: person.name }) : t('allowEveryone')}</legend>
  {#if !person?.isViewer}
    <Switch name="microphone" label={t('allowMicrophone')} on={person?.mayUnmute ?? rules.locks.may_unmute} set={allowUnmute} />
  {/if}
  {#each offered as lock (lock)}
    <Switch
      name={lock}
      label={t(LOCK_TEXTS[lock].allow)}
      on={!locks.includes(lock)}
      set={isAllowed => rules.setLock(lock, !isAllowed, person?.identity)}
    />
  {/each}
</fieldset>
