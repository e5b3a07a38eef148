// An action of a button or form, which runs once at a time.
import { requestProblem } from '../request-problem';

export class Task {
  /** For `aria-busy`: a disabled button would lose the focus. */
  busy = $state<true>();
  /** The message of the last failure. */
  problem = $state('');

  async run(act: () => Promise<unknown>): Promise<void> {
    if (this.busy) return;
    this.busy = true;
    this.problem = '';
    try {
      await act();
    } catch (error) {
      console.warn('a request failed', error);
      this.problem = requestProblem(error);
    } finally {
      this.busy = undefined;
    }
  }
}
