// Responses for the start page and for the page of a past meeting.
const LINK = 'aMo5MAJOoCJRk1c8h2vXbA';
const STARTED = 1_803_286_800;
const DAYS_90 = 90 * 86_400;

export const NEXT_START = 1_803_891_600;
export const KEPT = { attendance_s: DAYS_90, content_s: DAYS_90, recordings_s: 0, files_s: 86_400 };

const schedule = repeat => ({ next_start: NEXT_START, schedule: { start: '2027-03-01T10:00', time_zone: 'Europe/Berlin', minutes: 45, repeat } });
const meeting = (room, title, more) => ({
  room,
  title,
  path: `/m/${room}/${LINK}`,
  entry: 'open',
  wait_for_host: false,
  locks: [],
  webinar: false,
  keep_content: true,
  ...more,
});

export const OWN_MEETINGS = {
  '/meet/meetings': {
    meetings: [
      meeting('kqzt-mwpa-xrbd', 'Maths 7B', {
        entry: 'waiting',
        wait_for_host: true,
        ...schedule({ every: 'week', interval: 1, weekdays: ['mo', 'th'], until: '2027-07-01' }),
      }),
      meeting('bdfg-hjkm-npqr', 'Open day', { webinar: true, watch_path: `/w/bdfg-hjkm-npqr/${LINK}`, ...schedule(null) }),
      meeting('stvw-xyzb-cdfg', 'Staff meeting'),
    ],
  },
  '/meet/past': {
    past: [{ id: 'RM_a', title: 'Maths 7B', started_at: STARTED, participants: 24, recordings: 1, shared: true, path: '/p/maths/RM_a' }],
  },
};

const expires_at = STARTED + DAYS_90;
const room = { chat: [], omitted_messages: 0, whiteboard: '', polls: [], questions: [], expires_at };

export const PAST_MEETING = {
  '/meet/past/maths/RM_a': {
    title: 'Maths 7B',
    started_at: STARTED,
    ended_at: STARTED + 2_700,
    link: { path: `/p/maths/RM_a/${LINK}`, complete: false },
    recordings: [{ id: 'EG_a', breakout: 0, status: 'preparing' }],
    rooms: [
      {
        ...room,
        breakout: 0,
        notes: 'Fractions\n\nHomework: page 42, exercises 1 to 4.',
        chat: [
          { at: STARTED + 300, name: 'Bob', text: 'Will this be in the test?' },
          { at: STARTED + 360, name: 'Ada', text: 'Yes.' },
        ],
        polls: [{ question: 'What is 1/2 + 1/3?', voters: 23, options: Object.entries({ '5/6': 17, '2/5': 6 }) }],
      },
      { ...room, breakout: 1, notes: 'Find a common denominator first.' },
    ],
    people: ['Ada', 'Bob', 'Cem'].map(name => ({ identity: name, name, joined_at: STARTED, seconds: 2_700 })),
    people_expire_at: expires_at,
  },
};
