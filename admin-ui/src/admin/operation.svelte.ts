// The latest operation on a page and its result.
import type { MovedRoom } from './api/types';

export class Operation {
  message = $state('');

  /** Runs an operation and shows its result; `after` refreshes the page. */
  async run(name: string, request: () => Promise<unknown>, after: () => Promise<void>): Promise<void> {
    this.message = `${name}…`;
    try {
      const response = (await request()) as Partial<MovedRoom> | undefined;
      this.message = response?.host ? `${name}: on ${response.host}` : `${name}: done`;
    } catch (error) {
      this.message = `${name} failed: ${error instanceof Error ? error.message : error}`;
    }
    await after();
  }
}
