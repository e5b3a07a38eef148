<!-- One time that a meeting took place, with everything that is kept of it. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import type { Entrance, PastMeeting } from '../api/routes';
  import { brand } from '../meet/brand.svelte';
  import { setDemoHost } from '../meet/demo-login';
  import { requestProblem } from '../meet/request-problem';
  import { Notices as NoticeState } from '../meet/state/notices.svelte';
  import { currentLocale, t } from '../meet/text';
  import { ApiError } from '../meet/twirp';
  import Brand from '../meet/view/common/Brand.svelte';
  import Notices from '../meet/view/common/Notices.svelte';
  import OperatorLinks from '../meet/view/common/OperatorLinks.svelte';
  import { basePath } from '../shared/base-path';
  import Icon from '../shared/controls/Icon.svelte';
  import Attendance from './Attendance.svelte';
  import Content from './Content.svelte';
  import { deleteMeeting, isOwnersPage, readMeeting } from './past-meeting';
  import Recording from './Recording.svelte';
  import ShareDialog from './ShareDialog.svelte';

  /** Interval of the requests while something is not ready, or after a failure, milliseconds. */
  const REFRESH_MS = 4000;
  const PARTS = ['chat', 'notes', 'whiteboard', 'polls', 'questions'] as const;
  const START = `${basePath}/meet`;

  let { entry }: { entry: Entrance | undefined } = $props();
  const notices = new NoticeState();
  const dates = new Intl.DateTimeFormat(currentLocale(), { dateStyle: 'full', timeStyle: 'short' });
  let meeting = $state.raw<PastMeeting>();
  let refusal = $state<'pastGone' | 'pastPrivate'>();
  let problem = $state('');
  let isSharing = $state(false);
  const title = $derived(refusal ? t(refusal) : meeting?.title);
  const isOwner = $derived(isOwnersPage && meeting?.is_owner !== false);
  const rooms = $derived(meeting?.rooms.filter(room => PARTS.some(part => room[part].length > 0)) ?? []);
  const isPending = $derived(
    Boolean(problem) || meeting?.running || meeting?.recordings.some(({ status }) => status === 'recording' || status === 'preparing'),
  );

  async function load(): Promise<void> {
    try {
      meeting = await readMeeting();
      problem = '';
    } catch (error) {
      const status = error instanceof ApiError ? error.status : 0;
      if (status === 401 || status === 404) [meeting, refusal] = [undefined, status === 401 ? 'pastPrivate' : 'pastGone'];
      problem = refusal ? '' : requestProblem(error);
    }
  }

  function askToDelete(): void {
    const act = (): Promise<void> => deleteMeeting().then(() => location.replace(START));
    notices.question = { title: t('deletePastQuestion'), text: t('deletePastText'), verb: t('delete'), act };
  }

  onMount(() => {
    if (entry?.demo && isOwnersPage) setDemoHost(true);
    void load();
    const timer = setInterval(() => notices.expire(Date.now()), 500);
    return () => clearInterval(timer);
  });
  $effect(() => {
    const timer = isPending ? setInterval(load, REFRESH_MS) : undefined;
    return () => clearInterval(timer);
  });
</script>

<svelte:head><title>{title ? `${title} · ${brand.name}` : brand.name}</title></svelte:head>

<main class="watch past">
  <header class="past-row">
    <Brand />
    {#if isOwnersPage}
      <a class="secondary slim" href={START}>{t(refusal === 'pastPrivate' ? 'logIn' : 'myMeetings')}</a>
    {/if}
  </header>
  <div class="past-row">
    <div>
      <h1><bdi>{title ?? t('pastMeetings')}</bdi></h1>
      {#if meeting}
        <p>{dates.formatRange(meeting.started_at * 1000, Math.max(meeting.started_at, meeting.ended_at ?? 0) * 1000)}</p>
      {/if}
    </div>
    {#if meeting && isOwnersPage}
      <div class="past-row">
        <button type="button" class="primary" data-control="share-past" onclick={() => (isSharing = true)}>
          <Icon name="link" />{t(meeting.link ? 'isShared' : 'sharePast')}
        </button>
        {#if isOwner}
          <button type="button" class="secondary danger" data-control="delete-past" onclick={askToDelete}><Icon name="trash" />{t('delete')}</button>
        {/if}
      </div>
    {/if}
  </div>
  {#if problem}
    <p role="alert">{problem}</p>
  {/if}
  {#if meeting}
    {#if meeting.running}
      <p role="status">{t('pastRunning')}</p>
    {:else if meeting.recordings.length + rooms.length === 0}
      <p>{t('pastEmpty')}</p>
    {/if}
    {#each meeting.recordings as recording (recording.id)}
      <Recording {recording} title={meeting.title} {isOwner} {notices} deleted={load} />
    {/each}
    <div class="past-cards">
      {#each rooms as content}
        <Content {content} title={meeting.title} />
      {/each}
      {#if meeting.people}
        <Attendance {meeting} people={meeting.people} />
      {/if}
    </div>
    {#if isSharing}
      <ShareDialog {meeting} changed={load} close={() => (isSharing = false)} />
    {/if}
  {/if}
  <OperatorLinks />
  <Notices {notices} />
</main>
