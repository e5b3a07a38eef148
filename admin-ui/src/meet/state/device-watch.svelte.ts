// The connected devices, and those that the user has lost. A lost microphone or camera stays off until the user turns one on.
import { SvelteMap } from 'svelte/reactivity';
import { remember } from '../../shared/store';
import { DEVICE_ROLES, type DeviceRole, isLost, noDevices } from '../core/devices';
import { listDevices, onDevicesChanged } from '../devices';

/** The lobby, the waiting room or the meeting. */
export interface DeviceOwner {
  inUse(role: DeviceRole): string | undefined;
  isOn(role: DeviceRole): boolean;
  /** Stops using a lost device. */
  release(role: DeviceRole): void;
  /** Changes to a device without turning it on. */
  select(role: DeviceRole, id: string): Promise<unknown>;
  turnOn(role: DeviceRole): Promise<unknown>;
}

export class DeviceWatch {
  found = $state.raw(noDevices());
  inUse = $state.raw<Partial<Record<DeviceRole, string>>>({});
  readonly losses = new SvelteMap<DeviceRole, { readonly id: string | undefined; readonly wasOn: boolean }>();

  constructor(private readonly owner: DeviceOwner) {}

  /** Follows the devices until the returned function is called. */
  start(): () => void {
    void this.list();
    return onDevicesChanged(() => void this.list());
  }

  async list(): Promise<void> {
    const found = await listDevices();
    for (const role of DEVICE_ROLES) if (isLost(role, this.owner.inUse(role), this.found, found)) this.lose(role);
    this.found = found;
    this.inUse = Object.fromEntries(DEVICE_ROLES.map(role => [role, this.owner.inUse(role)]));
  }

  /** The browser has ended the track of a device. */
  ended(role: DeviceRole): void {
    this.lose(role);
    void this.list();
  }

  /** A device has been turned on, possibly with a new permission. */
  opened(role: DeviceRole): void {
    this.losses.delete(role);
    void this.list();
  }

  async choose(role: DeviceRole, id: string, turnsOn = false): Promise<void> {
    this.losses.delete(role);
    this.inUse = { ...this.inUse, [role]: id };
    remember(`device.${role}`, id);
    await this.owner.select(role, id);
    if (turnsOn) await this.owner.turnOn(role);
    await this.list();
  }

  private lose(role: DeviceRole): void {
    if (!this.losses.has(role)) this.losses.set(role, { id: this.owner.inUse(role), wasOn: this.owner.isOn(role) });
    this.owner.release(role);
  }
}
