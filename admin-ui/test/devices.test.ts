// The loss of media devices.
import { describe, expect, it } from 'vitest';
import { type Devices, deviceOrDefault, emptyListText, isLost, noDevices } from '../src/meet/core/devices';

/** As in Chromium, the entry `default` stands for the first device. */
function listed(...ids: string[]): Devices {
  const devices = [{ id: 'default', group: ids[0] ?? '', label: '' }, ...ids.map(id => ({ id, group: id, label: id }))];
  return { ...noDevices(), audioinput: devices, audiooutput: devices };
}
const [both, one] = [listed('usb', 'laptop'), listed('laptop')];
const blocked: Devices = { ...noDevices(), hidden: ['audioinput', 'audiooutput'] };

describe('a device', () => {
  it('is lost when its hardware is unplugged, also as the default', () => {
    expect(['usb', 'default', 'laptop', undefined].map(id => isLost('audioinput', id, both, one))).toEqual([true, true, false, false]);
  });
  it('is not lost when a new one becomes the default', () => {
    expect(isLost('audioinput', 'default', one, both)).toBe(false);
  });
  it('is lost with its permission, unless it is a speaker', () => {
    expect(isLost('audioinput', 'usb', both, blocked)).toBe(true);
    expect(isLost('audiooutput', 'usb', both, blocked)).toBe(false);
  });
  it('is offered again when it returns', () => {
    expect([one, both, blocked].map(({ audioinput }) => deviceOrDefault(audioinput, 'usb')?.id)).toEqual(['default', 'usb', undefined]);
  });
  it('is not called missing while it is blocked', () => {
    expect([emptyListText(blocked, 'audioinput'), emptyListText(blocked, 'videoinput')]).toEqual(['permissionNeeded', 'noDevice']);
  });
});
