// Subscriber that uses only what livekit-client has offered since version 1.15, and lists the videos that it receives.
(() => {
  const videos = new Set();

  function show(track, publication, participant) {
    if (track.kind !== 'video') return;
    const element = track.attach();
    const video = { identity: participant.identity, source: publication.source, element, frames: 0 };
    element.muted = true;
    window.client.onEachFrame(element, () => (video.frames += 1));
    document.body.append(element);
    videos.add(video);
    track.on('ended', () => videos.delete(video));
  }

  window.subscriber = {
    /** Loads a version of livekit-client and joins. */
    async join({ script, url, token }) {
      await new Promise((resolve, reject) => {
        document.head.append(Object.assign(document.createElement('script'), { src: script, onload: resolve, onerror: reject }));
      });
      await window.client.join({ url, token }, room => room.on('trackSubscribed', show));
    },

    videos: () => [...videos].map(({ element, ...video }) => ({ ...video, height: element.videoHeight })),
  };
})();
