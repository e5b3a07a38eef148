// A small window above other programs with the participant who is large on the stage.
import { initials } from './core/format';
import type { Person, Picture } from './core/model';

export interface PictureInPicture {
  toggle(): Promise<void>;
  /** Shows this participant; without a camera, the initials. */
  follow(person: Person | undefined): void;
  close(): void;
}

/** `root` is an invisible element for the window's video. */
export function pictureInPicture(root: HTMLVideoElement): PictureInPicture {
  let shown: Picture | undefined;
  let next: Person | undefined;
  const isOpen = (): boolean => document.pictureInPictureElement === root;
  const show = (picture: Picture | undefined): void => {
    if (picture?.key === shown?.key) return;
    shown?.detach(root);
    shown = picture;
    picture?.attach(root);
  };
  const draw = (): void => show(next && (next.screen ?? next.camera ?? initialsPicture(next)));
  // Without the window, the video must not count as visible: the server would send it.
  root.addEventListener('leavepictureinpicture', () => show(undefined));
  return {
    async toggle() {
      if (isOpen()) return void (await document.exitPictureInPicture());
      draw();
      if (root.readyState < HTMLMediaElement.HAVE_METADATA)
        await new Promise(resolve => root.addEventListener('loadedmetadata', resolve, { once: true }));
      await root.requestPictureInPicture();
    },
    follow(person) {
      next = person;
      if (isOpen()) draw();
    },
    close() {
      if (isOpen()) void document.exitPictureInPicture();
      show(undefined);
    },
  };
}

function initialsPicture({ identity, name }: Person): Picture {
  return {
    key: `initials ${identity} ${name}`,
    attach(element) {
      const canvas = Object.assign(document.createElement('canvas'), { width: 640, height: 360 });
      const stream = canvas.captureStream();
      const context = canvas.getContext('2d');
      if (!context) return;
      context.fillStyle = '#2b3550';
      context.fillRect(0, 0, 640, 360);
      context.fillStyle = '#fff';
      context.font = '600 120px system-ui, sans-serif';
      context.textAlign = 'center';
      context.textBaseline = 'middle';
      context.fillText(initials(name), 320, 180);
      element.srcObject = stream;
    },
    detach(element) {
      element.srcObject = null;
    },
  };
}
