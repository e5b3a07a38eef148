// Messages and questions for the user.
import { addToast, expireToasts, type Toast, type ToastKind } from '../core/toasts';
import { requestProblem } from '../request-problem';

/** A question before an action that cannot be undone. */
export interface Question {
  readonly title: string;
  readonly text?: string | undefined;
  readonly verb: string;
  readonly act: () => Promise<unknown>;
}

export class Notices {
  toasts = $state.raw<readonly Toast[]>([]);
  question = $state.raw<Question>();

  add(kind: ToastKind, part: string): void {
    this.toasts = addToast(this.toasts, kind, part, Date.now());
  }

  readonly inform = (text: string): void => this.add('info', text);
  readonly problem = (text: string): void => this.add('error', text);

  /** Shows the failure of a request, and returns whether it has succeeded. */
  async run(request: Promise<unknown>): Promise<boolean> {
    try {
      await request;
      return true;
    } catch (error) {
      console.warn('a request failed', error);
      this.problem(requestProblem(error));
      return false;
    }
  }

  clear(kind: ToastKind): void {
    this.toasts = this.toasts.filter(toast => toast.kind !== kind);
  }

  expire(now: number): void {
    this.toasts = expireToasts(this.toasts, now);
  }
}
