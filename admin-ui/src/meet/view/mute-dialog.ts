// The dialog before a host mutes everyone: whether people may unmute themselves afterwards.
import { h } from '../../shared/dom';
import { icon } from '../../shared/icons';
import type { Host } from '../host';
import { live } from '../text';
import { dialog } from './dialog';

export interface MuteDialog {
  readonly root: HTMLDialogElement;
  /** `mayUnmute` is the present rule. */
  open(host: Host, mayUnmute: boolean): void;
}

/** `run` shows the failure of a request. */
export function muteDialog(run: (request: Promise<void>) => void): MuteDialog {
  const allowed = h('input', { type: 'checkbox', name: 'may-unmute' });
  const mute = h('button', { type: 'button', class: 'primary' }, icon('micOff'), live('muteEveryone'));
  const root = dialog('muteEveryone', h('div', { class: 'dialog-body' }, h('label', { class: 'check' }, allowed, h('span', {}, live('mayUnmute')))), h('footer', {}, mute));
  return {
    root,
    open(host, mayUnmute) {
      allowed.checked = mayUnmute;
      mute.onclick = () => {
        root.close();
        run(Promise.all([host.muteEveryone(), host.allowUnmute(allowed.checked)]).then(() => undefined));
      };
      root.showModal();
      mute.focus();
    },
  };
}
