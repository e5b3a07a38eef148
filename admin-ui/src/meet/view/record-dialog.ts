// The dialog before a recording: its layout, and whether everybody in the meeting may watch it.
import { h } from '../../shared/dom';
import { icon } from '../../shared/icons';
import { recall, remember } from '../../shared/store';
import { LAYOUTS, type RecordingLayout } from '../recording';
import type { Session } from '../session';
import { currentLocale, live, t } from '../text';
import { dialog } from './dialog';

export const LAYOUT_NAMES = { grid: 'layoutGrid', speaker: 'layoutSpeaker', 'single-speaker': 'layoutSingle', 'audio-only': 'layoutAudio' } as const satisfies Record<RecordingLayout, string>;

export interface RecordDialog {
  readonly root: HTMLDialogElement;
  open(): void;
}

/** `run` starts the recording, and shows that it is starting. */
export function recordDialog(session: Session, run: (start: () => Promise<void>) => void): RecordDialog {
  const layout = h('select', { name: 'layout' }, ...LAYOUTS.map((name) => h('option', { value: name, selected: name === recall('recording.layout') }, live(LAYOUT_NAMES[name]))));
  const share = h('input', { type: 'checkbox', name: 'share', checked: true });
  const encrypted = h('p', { class: 'note', hidden: true });
  const start = h('button', { type: 'button', class: 'primary', 'data-control': 'start-recording' }, icon('record'), live('startRecording'));
  const root = dialog(
    'recordMeeting',
    h('div', { class: 'dialog-body' }, h('label', { class: 'field' }, h('span', {}, live('layout')), layout), h('label', { class: 'check' }, share, h('span', {}, live('shareRecording'))), encrypted),
    h('footer', {}, start),
  );
  start.addEventListener('click', () => {
    const chosen = layout.value as RecordingLayout;
    remember('recording.layout', chosen);
    root.close();
    run(() => session.startRecording(chosen, share.checked));
  });
  return {
    root,
    open() {
      const people = session.encryptedPeople();
      encrypted.hidden = people.length === 0;
      encrypted.textContent = t('notRecorded', { names: new Intl.ListFormat(currentLocale()).format(people) });
      root.showModal();
      start.focus();
    },
  };
}
