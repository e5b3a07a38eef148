// The presenter's view of the whiteboard as a video. It is drawn from the elements: Excalidraw's own canvas stands still in a hidden tab.
import { exportToCanvas, hashElementsVersion, restoreElements } from '@excalidraw/excalidraw';
import type { ExcalidrawFrameElement } from '@excalidraw/excalidraw/element/types';
import type { ExcalidrawImperativeAPI } from '@excalidraw/excalidraw/types';
import { CanvasVideo } from '../canvas-video';
import type { Rect, Size } from '../core/layout';
import { areaAround } from '../core/presented-picture';

const SIZE: Size = { width: 1920, height: 1080 };

export class WhiteboardVideo extends CanvasVideo {
  readonly kind = 'whiteboard';
  private picture: HTMLCanvasElement | undefined;
  /** Identifies the view and the content of `picture`. */
  private version = '';
  private isRendering = false;

  constructor(private readonly api: ExcalidrawImperativeAPI) {
    super(SIZE, 'detail');
  }

  paint(): void {
    const { api } = this;
    const { scrollX, scrollY, width, height, zoom } = api.getAppState();
    const area = areaAround({ x: -scrollX, y: -scrollY, width: width / zoom.value, height: height / zoom.value }, SIZE);
    const version = JSON.stringify([area, hashElementsVersion(api.getSceneElements()), Object.keys(api.getFiles()).length]);
    if (version === this.version || this.isRendering || area.width === 0) {
      this.copyPicture();
      return;
    }
    [this.version, this.isRendering] = [version, true];
    this.render(area)
      .catch((error: unknown) => console.warn('drawing the presented whiteboard', error))
      .finally(() => (this.isRendering = false));
  }

  private async render(area: Rect): Promise<void> {
    const [frame] = restoreElements([{ type: 'frame', ...area } as ExcalidrawFrameElement], null);
    this.picture = await exportToCanvas({
      // The export of a frame would leave out the content of other frames.
      elements: this.api.getSceneElements().map(element => ({ ...element, frameId: null })),
      files: this.api.getFiles(),
      exportingFrame: frame as ExcalidrawFrameElement,
      getDimensions: () => ({ ...SIZE, scale: SIZE.width / area.width }),
    });
    this.copyPicture();
  }

  private copyPicture(): void {
    this.context.fillStyle = '#fff';
    this.context.fillRect(0, 0, SIZE.width, SIZE.height);
    if (this.picture) this.context.drawImage(this.picture, 0, 0);
  }
}
