<!-- The fields for the date and recurrence of a meeting. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import type { Repeat, Schedule } from '../../../api/schedule';
  import Checkbox from '../../../shared/controls/Checkbox.svelte';
  import Field from '../../../shared/controls/Field.svelte';
  import { patternText, WEEKDAYS, weekdayName, weekdayOf } from '../../core/schedule';
  import { t } from '../../text';

  /** A single meeting may not be further in the past, in whichever time zone. */
  const DAY_MS = 86_400_000;
  const PERIODS = ['day', 'week', 'month', 'month_by_weekday'] as const;

  let { schedule }: { schedule: Schedule | null } = $props();
  const first = untrack(() => schedule);
  const nextHour = `${new Date(Date.now() + 3_600_000).toLocaleString('sv').slice(0, 13).replace(' ', 'T')}:00`;
  const firstZone = first?.time_zone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone;
  const zones = [...new Set([firstZone, 'UTC', ...Intl.supportedValuesOf('timeZone')])].sort();
  let start = $state(first?.start ?? nextHour);
  let zone = $state(firstZone);
  let minutes = $state(first?.minutes ?? 60);
  let every = $state<Repeat['every'] | ''>(first?.repeat?.every ?? '');
  let interval = $state(first?.repeat?.interval ?? 1);
  let until = $state(first?.repeat?.until ?? '');
  /** Besides the day of the start, which moves with it. */
  let otherDays = $state.raw(first?.repeat?.weekdays.filter(day => day !== weekdayOf(first.start)) ?? []);
  const weekdays = $derived(WEEKDAYS.filter(day => day === weekdayOf(start) || otherDays.includes(day)));

  export function value(): Schedule {
    const repeat = every ? { every, interval, weekdays: every === 'week' ? weekdays : [], until: until || null } : null;
    return { start, time_zone: zone, minutes, repeat };
  }
</script>

<div class="schedule-row">
  <Field label={t('startsAt')}
    ><input
      type="datetime-local"
      name="start"
      min={every || start === first?.start ? '2000-01-01T00:00' : `${new Date(Date.now() - DAY_MS).toISOString().slice(0, 10)}T00:00`}
      max="2099-12-31T23:59"
      required
      bind:value={start}
    ></Field
  >
  <Field label={t('minutes')}><input type="number" name="minutes" min="1" max="1440" required bind:value={minutes}></Field>
</div>
<Field label={t('timeZone')}>
  <select name="zone" bind:value={zone}>
    {#each zones as name (name)}
      <option value={name}>{name.replaceAll('_', ' ')}</option>
    {/each}
  </select>
</Field>
<div class="schedule-row">
  <Field label={t('repeat')}>
    <select name="repeat" bind:value={every}>
      <option value="">{t('noRepeat')}</option>
      {#each PERIODS as period (period)}
        <option value={period}>{patternText({ every: period, interval: interval || 1, weekdays: [], until }, start)}</option>
      {/each}
    </select>
  </Field>
  {#if every}
    <Field label={t('interval')}><input type="number" name="interval" min="1" max="52" required bind:value={interval}></Field>
  {/if}
</div>
{#if every === 'week'}
  <fieldset class="choices weekdays" aria-label={t('weekly')}>
    {#each WEEKDAYS as day (day)}
      <Checkbox
        label={weekdayName(day, 'short')}
        disabled={day === weekdayOf(start)}
        bind:checked={() => weekdays.includes(day), isOn => (otherDays = isOn ? [...otherDays, day] : otherDays.filter(it => it !== day))}
      />
    {/each}
  </fieldset>
{/if}
{#if every}
  <Field label={t('lastDate')}><input type="date" name="until" min={start.slice(0, 10)} max="2099-12-31" bind:value={until}></Field>
{/if}
