// @ts-check
// `JitsiMeetExternalAPI` for applications that load it from their server. `src/meet/jitsi` is the other end.
(() => {
  /** @typedef {Record<string, any>} Values */
  /** @typedef {(event: Values) => void} Listener */

  /** Options that reach the frame, with their prefixes in its fragment. */
  const SECTIONS = { configOverwrite: 'config', interfaceConfigOverwrite: 'interfaceConfig', userInfo: 'userInfo' };
  const source = document.currentScript?.getAttribute('src') ?? '';
  let frames = 0;

  class JitsiMeetExternalAPI {
    #frame = document.createElement('iframe');
    #id = frames++;
    #origin;
    /** @type {Map<string, Listener[]>} */
    #listeners = new Map();
    /** @type {Map<string, Values>} */
    #people = new Map();
    /** @type {Map<number, (response: Values) => void>} */
    #requests = new Map();
    #lastRequest = 0;
    /** @type {Values[] | undefined} Messages that wait for the frame. */
    #waiting = [];

    /** @param {string} domain @param {Values} options */
    constructor(domain, options = {}) {
      const { roomName = crypto.randomUUID(), parentNode = document.body, width = '100%', height = '100%', jwt, lang, noSSL, onload } = options;
      const scheme = noSSL || source.startsWith(`http://${domain}/`) ? 'http' : 'https';
      const url = new URL(`${scheme}://${domain}/${String(roomName).replace(/[/?#]/g, encodeURIComponent)}`);
      const settings = Object.entries(SECTIONS).flatMap(([option, prefix]) =>
        Object.entries(options[option] ?? {}).map(([name, value]) => [`${prefix}.${name}`, value]),
      );
      const pairs = [['jitsi_meet_external_api_id', this.#id], ['jwt', jwt || undefined], ...settings].filter(([, value]) => value !== undefined);
      url.hash = pairs.map(([name, value]) => `${name}=${encodeURIComponent(JSON.stringify(value))}`).join('&');
      if (lang) url.searchParams.set('lang', lang);
      this.#origin = url.origin;
      addEventListener('message', this.#receive);
      /** @param {number | string} size */
      const css = size => (Number.isNaN(Number(size)) ? size : `${size}px`);
      Object.assign(this.#frame.style, { width: css(width), height: css(height), border: '0' });
      const allow = 'camera; microphone; display-capture; autoplay; clipboard-write; fullscreen; picture-in-picture; screen-wake-lock';
      parentNode.append(Object.assign(this.#frame, { id: `jitsiConferenceFrame${this.#id}`, title: 'Meeting', allow, onload, src: url.href }));
    }

    /** @param {string} name @param {unknown[]} data */
    executeCommand(name, ...data) {
      this.#send({ type: 'event', data: { name: name === 'hangup' ? 'video-hangup' : name.replace(/[A-Z]/g, '-$&').toLowerCase(), data } });
    }

    /** @param {Values} commands */
    executeCommands(commands) {
      for (const [name, values] of Object.entries(commands)) this.executeCommand(name, ...[values].flat());
    }

    /** @param {string} name @param {Listener} listener */
    on(name, listener) {
      this.#listeners.set(name, [...(this.#listeners.get(name) ?? []), listener]);
      return this;
    }

    /** @param {string} name @param {Listener} listener */
    once(name, listener) {
      /** @type {Listener} */
      const first = event => this.off(name, first) && listener(event);
      return this.on(name, first);
    }

    /** Without a listener, all of the event are removed. @param {string} name @param {Listener} [listener] */
    off(name, listener) {
      this.#listeners.set(name, this.#listeners.get(name)?.filter(other => listener && other !== listener) ?? []);
      return this;
    }

    /** @param {Record<string, Listener>} listeners */
    addEventListeners(listeners) {
      for (const [name, listener] of Object.entries(listeners)) this.on(name, listener);
    }

    /** @param {string[]} names */
    removeEventListeners(names) {
      for (const name of names) this.off(name);
    }

    addListener = this.on;
    addEventListener = this.on;
    removeListener = this.off;
    removeEventListener = this.off;
    /** @param {string} [name] */
    removeAllListeners = name => this.removeEventListeners(name ? [name] : [...this.#listeners.keys()]);
    /** @param {Values} options */
    startRecording = options => this.executeCommand('startRecording', options);
    /** @param {string} mode */
    stopRecording = mode => this.executeCommand('stopRecording', mode);
    isAudioMuted = () => this.#request('is-audio-muted');
    isVideoMuted = () => this.#request('is-video-muted');
    isSharingScreen = () => this.#request('is-sharing-screen');
    isParticipantsPaneOpen = () => this.#request('is-participants-pane-open');
    getIFrame = () => this.#frame;
    getNumberOfParticipants = () => this.#people.size;
    getParticipantsInfo = () => [...this.#people].map(([participantId, person]) => ({ ...person, participantId }));
    /** @param {string} id */
    getDisplayName = id => this.#people.get(id)?.displayName;

    dispose() {
      removeEventListener('message', this.#receive);
      this.#listeners.clear();
      this.#frame.remove();
    }

    /** @param {MessageEvent} event */
    #receive = ({ source, origin, data }) => {
      if (source !== this.#frame.contentWindow || origin !== this.#origin || !String(data).startsWith('{"postis"')) return;
      const { method, params } = JSON.parse(data);
      if (method === '__ready__') {
        this.#post(method, params);
        for (const message of this.#waiting ?? []) this.#post('message', message);
        this.#waiting = undefined;
      } else if (params.type === 'response') {
        this.#requests.get(params.id)?.(params);
        this.#requests.delete(params.id);
      } else this.#emit(params.data);
    };

    /** @param {Values} event */
    #emit({ name, ...event }) {
      const { id, displayname } = event;
      if (name.startsWith('video-conference-')) this.#people.clear();
      if (name.endsWith('-joined')) this.#people.set(id, event);
      if (name === 'participant-left') this.#people.delete(id);
      if (name === 'display-name-change')
        this.#people.set(id, { ...this.#people.get(id), displayName: displayname, formattedDisplayName: displayname });
      const camel = String(name)
        .replace('video-ready', 'ready')
        .replace(/-(.)/g, (_, letter) => letter.toUpperCase());
      for (const listener of this.#listeners.get(camel) ?? []) listener(event);
    }

    /** @param {string} name @returns {Promise<boolean>} */
    #request(name) {
      return new Promise((resolve, reject) => {
        this.#requests.set(++this.#lastRequest, ({ result, error }) => (error ? reject(new Error(error)) : resolve(result)));
        this.#send({ type: 'request', id: this.#lastRequest, data: { name } });
      });
    }

    /** @param {Values} message */
    #send(message) {
      if (this.#waiting) this.#waiting.push(message);
      else this.#post('message', message);
    }

    /** @param {string} method @param {unknown} params */
    #post(method, params) {
      this.#frame.contentWindow?.postMessage(
        JSON.stringify({ postis: true, scope: `jitsi_meet_external_api_${this.#id}`, method, params }),
        this.#origin,
      );
    }
  }

  Object.assign(window, { JitsiMeetExternalAPI });
})();
