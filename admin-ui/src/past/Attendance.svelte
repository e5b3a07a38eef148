<!-- The people of a past meeting, with their times. -->
<script lang="ts">
  import type { AttendedSession, PastMeeting } from '../api/routes';
  import { saveAttendance } from '../meet/save-attendance';
  import { currentLocale, digits, t } from '../meet/text';
  import Card from './Card.svelte';

  let { meeting, people }: { meeting: PastMeeting; people: AttendedSession['people'] } = $props();
  const times = new Intl.DateTimeFormat(currentLocale(), { timeStyle: 'short' });
  const save = (): void => saveAttendance(meeting.title, [{ ...meeting, people }]);
</script>

<Card part="attendance" expiresAt={meeting.people_expire_at} action={{ icon: 'save', label: t('downloadAttendance'), onclick: save }}>
  <table>
    <thead>
      <tr>
        <th>{t('name')}</th>
        <th>{t('joinTime')}</th>
        <th>{t('minutes')}</th>
      </tr>
    </thead>
    <tbody>
      {#each people as { identity, name, joined_at, seconds } (identity)}
        <tr>
          <td><bdi>{name || identity}</bdi></td>
          <td>{times.format(joined_at * 1000)}</td>
          <td>{digits(Math.ceil(seconds / 60))}</td>
        </tr>
      {/each}
    </tbody>
  </table>
</Card>
