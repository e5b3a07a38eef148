// Lists of media devices, and the loss of a device that is in use.

export const DEVICE_KINDS = { audioinput: 'microphone', videoinput: 'camera', audiooutput: 'speaker' } as const;
export type DeviceRole = keyof typeof DEVICE_KINDS;
export const DEVICE_ROLES = Object.keys(DEVICE_KINDS) as DeviceRole[];

export interface Device {
  readonly id: string;
  /** Entries of the same hardware share a group. */
  readonly group: string;
  readonly label: string;
}

export interface Devices extends Record<DeviceRole, Device[]> {
  /** The lists that the browser hides until the user allows access. */
  readonly hidden: DeviceRole[];
}

export const noDevices = (): Devices => ({ audioinput: [], videoinput: [], audiooutput: [], hidden: [] });

/** Whether a device was unplugged, or its permission withdrawn, between two lists. */
export function isLost(role: DeviceRole, id: string | undefined, before: Devices, after: Devices): boolean {
  const device = before[role].find(listed => listed.id === id);
  // Speakers are hidden together with the microphones, but continue to play.
  if (!device || (role === 'audiooutput' && after.hidden.includes(role))) return false;
  // Chromium's entry `default` remains, and stands for other hardware.
  return !after[role].some(listed => (id === 'default' ? listed.group === device.group : listed.id === id));
}

/** The device with this id if it is connected, or else the system's default. */
export const deviceOrDefault = (devices: readonly Device[], id: string | undefined): Device | undefined =>
  devices.find(device => device.id === id) ?? devices[0];

/** The key of the text that stands for an empty list. */
export const emptyListText = (devices: Devices, role: DeviceRole): 'permissionNeeded' | 'noDevice' =>
  devices.hidden.includes(role) ? 'permissionNeeded' : 'noDevice';
