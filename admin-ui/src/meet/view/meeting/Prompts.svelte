<!-- Cards over the stage that wait for the user: a recording or stream, people who want to join, an invitation, groups, a new poll. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Icon from '../../../shared/controls/Icon.svelte';
  import IconButton from '../../../shared/controls/IconButton.svelte';
  import { openDialogs } from '../../../shared/controls/open-dialogs';
  import { quotation } from '../../core/chat-export';
  import { isHidden } from '../../hidden-parts';
  import type { Meeting } from '../../state/meeting.svelte';
  import { t } from '../../text';
  import BreakoutPrompts from '../breakouts/BreakoutPrompts.svelte';
  import StageInvitation from '../questions/StageInvitation.svelte';
  import DeviceLosses from '../common/DeviceLosses.svelte';
  import Advice from './Advice.svelte';

  let { meeting, height = $bindable() }: { meeting: Meeting; height: number } = $props();
  const { polls, rules, signsNotice, webinar } = $derived(meeting.room);
  const { waiting, mode } = $derived(rules.entry);
  const first = $derived(waiting[0]);
  /** The number of stranded guests when the user dismissed their card. */
  let dismissedStranded = $state(0);

  $effect(() => {
    if (rules.stranded < dismissedStranded) dismissedStranded = rules.stranded;
  });
  // A dialog covers the cards. Those that start a recording or stream show its state themselves.
  $effect(() => {
    const { text } = signsNotice;
    untrack(() => text && openDialogs.size > 0 && meeting.dialog !== 'record' && meeting.dialog !== 'live' && meeting.notices.problem(text));
  });
</script>

<div class="prompts" aria-live="polite" bind:offsetHeight={height}>
  {#if signsNotice.text}
    <div class="stage-card" data-card="signs">
      <Icon name={signsNotice.signs.recording ? 'record' : 'live'} />
      <p role="alert">{signsNotice.text}</p>
      <button type="button" class="primary slim" data-control="dismiss-signs" onclick={() => (signsNotice.isDismissed = true)}>{t('gotIt')}</button>
    </div>
  {/if}
  <DeviceLosses devices={meeting.devices} />
  <Advice {meeting} />
  {#if rules.stranded > dismissedStranded && !meeting.host && !meeting.me?.isViewer}
    <div class="stage-card device-loss" data-card="stranded">
      <Icon name="people" />
      <div>
        <p>{t('stranded', { count: rules.stranded })}</p>
        {#if meeting.options.logIn}
          <button type="button" class="secondary slim" onclick={meeting.options.logIn}>{t('logIn')}</button>
        {/if}
      </div>
      <IconButton icon="close" label={t('dismiss')} onclick={() => (dismissedStranded = rules.stranded)} />
    </div>
  {/if}
  <!-- In a locked meeting, hosts are not asked. -->
  {#if first && mode === 'waiting' && meeting.host && meeting.panel !== 'entry' && meeting.panel !== 'people'}
    <div class="stage-card" data-card="entry">
      <Icon name="people" />
      <p>{waiting.length === 1 ? t('wantsToJoin', { name: meeting.label(first) || first.identity }) : t('peopleWait', { count: waiting.length })}</p>
      <button type="button" class="secondary slim" onclick={() => meeting.show(isHidden('people') ? 'entry' : 'people')}>{t('showList')}</button>
      <button type="button" class="primary slim" data-control="admit" onclick={() => rules.decide('admit', waiting)}>
        {t(waiting.length > 1 ? 'admitAll' : 'admit')}
      </button>
    </div>
  {/if}
  {#if meeting.me && !meeting.me.isViewer && !meeting.host && webinar.stage.has(meeting.me.identity)}
    <StageInvitation {meeting} me={meeting.me} />
  {/if}
  <BreakoutPrompts {meeting} />
  {#if polls.fresh && meeting.panel !== 'polls'}
    <div class="stage-card" data-card="poll">
      <Icon name="chart" />
      <p>{t('pollStarted', { name: polls.fresh.author, question: quotation(polls.fresh.question) })}</p>
      <button type="button" class="primary slim" data-control="answer-poll" onclick={() => meeting.show('polls')}>{t('answerPoll')}</button>
      <IconButton icon="close" label={t('dismiss')} onclick={() => polls.markSeen()} />
    </div>
  {/if}
</div>
