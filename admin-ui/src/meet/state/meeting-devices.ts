// The devices of a user who is in the meeting.
import { DEVICE_KINDS } from '../core/devices';
import type { Session } from '../session';
import { t } from '../text';
import { DeviceWatch } from './device-watch.svelte';
import type { Notices } from './notices.svelte';

export function meetingDevices(session: Session, notices: Notices): DeviceWatch {
  const me = () => session.people().find(({ isLocal }) => isLocal);
  return new DeviceWatch({
    inUse: role => (me()?.isViewer && role !== 'audiooutput' ? undefined : session.device(role)),
    isOn: role => role !== 'audiooutput' && me()?.[role === 'audioinput' ? 'micOn' : 'cameraOn'] === true,
    release(role) {
      void session.releaseDevice(role);
      // A dialog covers the card about the loss.
      if (document.querySelector('dialog[open]')) notices.problem(t('deviceLost', { device: t(DEVICE_KINDS[role]) }));
    },
    select: (role, id) => session.setDevice(role, id),
    turnOn: role => (role === 'audioinput' ? session.setMic(true) : session.setCamera(true)),
  });
}
