// Recordings of a meeting that the user may watch: what their links look like, and when the node is asked for their progress.
import type { RecordingState, RecordingStatus } from '../../api/routes';

/** Attribute of the participant who records, with the link for everybody in the meeting. */
export const RECORDING = 'starling.recording';

/** Most recordings of one meeting that a page follows: other participants choose their number. */
export const RECORDINGS_MAX = 10;

export interface SharedRecording {
  /** Path of the player page, `/r/ID/LINK`. */
  readonly path: string;
  readonly state: RecordingState;
  /** Finished share of the preparation, 0 to 1; `undefined` before it has begun. */
  readonly done: number | undefined;
  /** Estimated minutes until it can be watched. */
  readonly minutesLeft?: number;
}

const PATH = /^\/r\/(EG_[A-Za-z0-9]{1,60})\/([A-Za-z0-9_-]{22})$/;

/** Whether a text, which any participant can send, is the path of a recording. */
export const isRecordingPath = (text: string | undefined): text is string => text !== undefined && PATH.test(text);

/** Path of the file, or of one of its other routes, for the path of the player page. */
export function filePath(path: string, route = ''): string {
  const [, id = '', link = ''] = PATH.exec(path) ?? [];
  return `/recordings/${id}${route}?link=${link}`;
}

/** Translates LiveKit's status. */
export function progressOf({ status, percent, left_s }: Pick<RecordingStatus, 'status' | 'percent' | 'left_s'>): Omit<SharedRecording, 'path'> {
  const done = percent === null ? undefined : percent / 100;
  switch (status) {
    case 'EGRESS_STARTING':
    case 'EGRESS_ACTIVE':
      return { state: 'recording', done: undefined };
    case 'EGRESS_ENDING':
      return { state: 'preparing', done, ...(left_s == null ? {} : { minutesLeft: Math.max(1, Math.ceil(left_s / 60)) }) };
    case 'EGRESS_COMPLETE':
      return { state: 'ready', done: 1 };
    default:
      return { state: 'failed', done: undefined };
  }
}

export const isFinished = ({ state }: Pick<SharedRecording, 'state'>): boolean => state === 'ready' || state === 'failed';

/** Shortest and longest time between two requests for the progress, milliseconds. A long meeting needs long to prepare. */
const SHORTEST_WAIT = 4000;
const LONGEST_WAIT = 30_000;

/** Time until the next request, after waiting for `waited` milliseconds in total. */
export const nextWait = (waited: number): number => Math.min(LONGEST_WAIT, Math.max(SHORTEST_WAIT, waited / 5));
