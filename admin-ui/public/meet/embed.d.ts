// Types of embed.js.

export type Theme = 'auto' | 'light' | 'dark';
/** A built-in language, or the tag of one that the operator has added. */
export type Language = 'en' | 'de' | 'es' | 'fr' | 'it' | 'nl' | 'pl' | 'pt' | 'tr' | 'ru' | 'hi' | 'zh' | 'ja' | 'ar' | (string & {});
/** `header`, `controls`, `invite`, `picture`, `view`, `theme`, or a button of the control bar such as `chat`. */
export type Part = string;

export interface Appearance {
  theme?: Theme;
  language?: Language;
  hide?: Part | Part[];
}

export interface JoinOptions {
  /** Name of the room; a token has its own. */
  room?: string;
  /** Name that others see; a token has its own. */
  name?: string;
  token?: string;
  /** Joins with the microphone on; the default is `true`. */
  mic?: boolean;
  /** Joins with the camera on; the default is `true`. */
  camera?: boolean;
  /** Shows the test of the devices first. */
  check?: boolean;
}

export interface Participant {
  identity: string;
  name: string;
}

export interface MeetingEvents {
  ready: undefined;
  joined: Participant & { room: string };
  left: { reason: string };
  'participant-joined': Participant;
  'participant-left': Participant;
  media: { microphone: boolean; camera: boolean; screen: boolean };
  chat: Participant & { text: string };
  hand: Participant & { raised: boolean };
  error: { message: string };
}

export declare class StarlingMeeting extends EventTarget {
  constructor(container: Element, appearance?: Appearance);
  readonly frame: HTMLIFrameElement;
  join(options: JoinOptions): Promise<void>;
  leave(): Promise<void>;
  setMicrophone(on: boolean): Promise<void>;
  setCamera(on: boolean): Promise<void>;
  setScreen(on: boolean): Promise<void>;
  setTheme(theme: Theme): Promise<void>;
  setLanguage(language: Language): Promise<void>;
  hide(parts: Part | Part[]): Promise<void>;
  close(): void;
  addEventListener<Name extends keyof MeetingEvents>(name: Name, listener: (event: CustomEvent<MeetingEvents[Name]>) => void, options?: AddEventListenerOptions | boolean): void;
}

declare global {
  var StarlingMeeting: typeof import('./embed.js').StarlingMeeting;
}
