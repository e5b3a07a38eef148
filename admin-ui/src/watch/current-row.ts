// Lists beside the player that follow the video.

/** Only the list scrolls, and not while the user reads in it. */
export function showCurrentRow(list: HTMLElement | undefined): void {
  const row = list?.querySelector<HTMLElement>('[aria-current]');
  if (row && list && !list.matches(':hover, :has(:focus-visible)')) list.scrollTop = row.offsetTop - list.clientHeight / 3;
}
