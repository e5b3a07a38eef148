// The form before the meeting: name and room, or an access token.
import { remember } from '../../shared/store';
import type { PageOptions } from '../core/page-options';
import { readToken, tokenProblem } from '../core/token';
import type { CurrentMeeting } from '../reload';
import { t } from '../text';
import { Preview } from './preview.svelte';

export type LobbyChoice = Pick<CurrentMeeting, 'room' | 'name' | 'token' | 'mic' | 'camera'>;
export type LobbyField = 'name' | 'room' | 'token';

export interface LobbyOptions extends CurrentMeeting {
  /** The room comes from a link or the start page, and cannot be changed. */
  readonly isRoomFixed: boolean;
  /** The user joins a webinar as a viewer, so no device is opened. */
  readonly isViewer: boolean;
  readonly isEncrypted?: boolean;
  /** The choices of the application from which the user comes. */
  readonly page?: PageOptions;
  /** The next start of a scheduled meeting in seconds since the epoch, and the address of its calendar file. */
  readonly nextStart?: number | null | undefined;
  readonly calendar?: string | undefined;
  readonly join: (choice: LobbyChoice) => Promise<void>;
  readonly cancel: () => void;
}

export class Lobby {
  readonly preview: Preview;
  name = $state('');
  room = $state('');
  token = $state('');
  needsToken = $state(false);
  problem = $state('');
  isJoining = $state(false);

  constructor(readonly options: LobbyOptions) {
    const { name, room, title, token, mic, camera, isRoomFixed, isViewer } = options;
    this.preview = new Preview(mic && !isViewer, camera && !isViewer);
    this.name = name;
    this.room = !isRoomFixed && title?.toLowerCase() === room ? title : room;
    this.token = token ?? '';
    this.needsToken = token !== undefined;
  }

  /** Joins, or returns the field that is wrong. */
  submit(): LobbyField | undefined {
    if (this.isJoining) return undefined;
    const [field, problem = ''] = this.check() ?? [];
    this.problem = problem;
    if (!field) void this.join();
    return field;
  }

  cancel(): void {
    this.isJoining = false;
    this.options.cancel();
  }

  /** Stops the devices. */
  leave(): void {
    for (const track of this.preview.handOver()) track.stop();
  }

  private check(): [LobbyField, string] | undefined {
    if (this.needsToken) {
      const problem = tokenProblem(this.token, Date.now());
      return problem ? ['token', problem] : undefined;
    }
    if (!this.name.trim()) return ['name', t('enterName')];
    return this.room.trim() ? undefined : ['room', t('enterRoom')];
  }

  private async join(): Promise<void> {
    const token = this.needsToken ? this.token.trim() : undefined;
    const claims = token ? readToken(token) : undefined;
    const name = claims ? (claims.name ?? claims.identity ?? '') : this.name.trim();
    if (!this.options.page?.title) remember('name', this.name.trim());
    this.isJoining = true;
    await this.preview.ready();
    if (!this.isJoining) return;
    await this.options.join({ room: claims?.room ?? this.room.trim(), name, token, mic: this.preview.wantsMic, camera: this.preview.wantsCamera });
    this.isJoining = false;
  }
}
