// Participants who join the meeting page by URL, with cameras.
import assert from 'node:assert/strict';

/** Returns their pages once every tile shows moving video. Only the first participant has a microphone. */
export async function meetByUrl(stage, names, { init } = {}) {
  const pages = [];
  for (const [index, who] of names.entries()) {
    const query = new URLSearchParams({ room: stage.room, name: who, autojoin: '1', mic: index === 0 ? '1' : '0' });
    pages.push(await stage.visit(`/meet?${query}`, { viewport: { width: 1280, height: 720 }, colorScheme: 'light', init }));
  }
  for (const page of pages) {
    await page.waitForFunction(
      count => {
        const videos = [...document.querySelectorAll('video')].filter(video => video.videoWidth > 0 && !video.paused && video.currentTime > 0);
        return videos.length >= count;
      },
      names.length,
      { polling: 250 },
    );
    const text = await page.evaluate(() => document.body.innerText);
    for (const who of names) assert.ok(text.includes(who.split(' ')[0]), `the page shows the name ${who}`);
  }
  return pages;
}
