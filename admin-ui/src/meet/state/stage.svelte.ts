// The user's view of the stage: grid or speaker, the pinned tile, and the page.
import { recall, remember } from '../../shared/store';
import { DESKTOP_PAGE, PAGE_SIZES } from '../core/layout';
import { initialStage, type StageEvent, stage, viewOf } from '../core/stage';

/** Machines with this many cores decode the largest page of the grid. */
const MANY_CORES = 8;

export class Stage {
  state = $state.raw(initialStage);
  readonly view = $derived(viewOf(this.state));
  /** Whether the speaker view has the other people beside its large tile. */
  showsStrip = $state(true);
  hidesSelf = $state(recall('self') === 'hidden');
  /** Whether the others' cameras stay unloaded. */
  savesData = $state(recall('data') === 'save');
  /** Largest number of tiles on a page of the grid. */
  pageSize = $state(Number(recall('tiles')) || (navigator.hardwareConcurrency >= MANY_CORES ? PAGE_SIZES[3] : DESKTOP_PAGE));

  apply(event: StageEvent): void {
    const next = stage(this.state, event);
    if (JSON.stringify(next) !== JSON.stringify(this.state)) this.state = next;
  }

  hideSelf(hides: boolean): void {
    remember('self', hides ? 'hidden' : 'shown');
    this.hidesSelf = hides;
  }

  saveData(saves: boolean): void {
    remember('data', saves ? 'save' : 'all');
    this.savesData = saves;
  }

  choosePageSize(size: number): void {
    remember('tiles', String(size));
    this.pageSize = size;
  }
}
