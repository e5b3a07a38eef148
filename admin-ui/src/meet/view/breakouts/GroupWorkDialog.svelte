<!-- The work of former breakout rooms: a guest's own groups, or all groups for a host. -->
<script lang="ts">
  import { SvelteSet } from 'svelte/reactivity';
  import type { GroupWork, WorkPart } from '../../../api/room';
  import Icon from '../../../shared/controls/Icon.svelte';
  import { WORK_PARTS } from '../../core/breakouts';
  import { requestProblem } from '../../request-problem';
  import type { Meeting } from '../../state/meeting.svelte';
  import { currentLocale, t } from '../../text';
  import Dialog from '../common/Dialog.svelte';

  const LABELS = { notes: 'saveNotes', whiteboard: 'saveWhiteboard', chat: 'saveChat' } as const;

  let { meeting, close }: { meeting: Meeting; close: () => void } = $props();
  const saved = new SvelteSet<string>();
  let problem = $state('');
  const groups = $derived(meeting.breakouts.work.toSorted((a, b) => b.opened_at_ms - a.opened_at_ms));

  async function save(group: GroupWork, part: WorkPart): Promise<void> {
    problem = '';
    try {
      await (await import('../../group-work')).saveWork(meeting.room, group, part);
      saved.add(group.id + part);
    } catch (error) {
      problem = requestProblem(error);
    }
  }

  $effect(() => meeting.breakouts.markWorkSeen());
</script>

<Dialog title={t('groupWork')} {close}>
  <p>{t('groupWorkText')}</p>
  {#each groups as group (group.id)}
    <fieldset class="group-work">
      <legend>
        <bdi>{group.name}</bdi>
        <span class="soft">{new Date(group.opened_at_ms).toLocaleTimeString(currentLocale(), { timeStyle: 'short' })}</span>
      </legend>
      {#each WORK_PARTS.filter(part => group.parts.includes(part)) as part (part)}
        <button type="button" class="secondary slim" aria-label={t(LABELS[part])} onclick={() => save(group, part)}>
          <Icon name={saved.has(group.id + part) ? 'check' : 'save'} />{t(part)}
        </button>
      {/each}
      {#each group.dropped as part (part)}
        <p class="hint bad">{t('tooLargeToKeep', { part: t(part) })}</p>
      {/each}
    </fieldset>
  {:else}
    <p class="hint" role="status">{t('noGroupWorkYet')}</p>
  {/each}
  <p class="note error" role="alert">{problem}</p>
</Dialog>
