<!-- Cards over the stage that wait for the user: people who want to join, a group's notes, and a new poll. -->
<script lang="ts">
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { quotation } from '../../core/chat-export';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';

  let { meeting }: { meeting: Meeting } = $props();
  const { polls, rules } = $derived(meeting.room);
  const { waiting, mode } = $derived(rules.entry);
  const first = $derived(waiting[0]);
</script>

<div class="prompts" aria-live="polite">
  <!-- In a locked meeting, hosts are not asked. -->
  {#if first && mode === 'waiting' && meeting.host && meeting.panel !== 'entry'}
    <div class="stage-card" data-card="entry">
      <Icon name="people" />
      <p>{waiting.length === 1 ? t('wantsToJoin', { name: first.name || first.identity }) : t('peopleWait', { count: waiting.length })}</p>
      <button type="button" class="secondary slim" onclick={() => meeting.show('entry')}>{t('showList')}</button>
      <button type="button" class="primary slim" data-control="admit" onclick={() => rules.decide('admit', waiting)}>
        {t(waiting.length > 1 ? 'admitAll' : 'admit')}
      </button>
    </div>
  {/if}
  {#if meeting.saveGroupNotes}
    <div class="stage-card" data-card="notes">
      <Icon name="notes" />
      <p>{t('groupNotes')}</p>
      <button type="button" class="primary slim" data-control="save-group-notes" onclick={meeting.saveGroupNotes}>{t('save')}</button>
      <IconButton icon="close" label={t('dismiss')} onclick={() => (meeting.saveGroupNotes = undefined)} />
    </div>
  {/if}
  {#if polls.fresh && meeting.panel !== 'polls'}
    <div class="stage-card" data-card="poll">
      <Icon name="chart" />
      <p>{t('pollStarted', { name: polls.fresh.author, question: quotation(polls.fresh.question) })}</p>
      <button type="button" class="primary slim" data-control="answer-poll" onclick={() => meeting.show('polls')}>{t('answerPoll')}</button>
      <IconButton icon="close" label={t('dismiss')} onclick={() => polls.markSeen()} />
    </div>
  {/if}
</div>
