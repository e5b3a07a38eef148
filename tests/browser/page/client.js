// Joins a room with the page's unmodified livekit-client, of any version since 1.15. The scripts of stories, measurements and
// comparisons add what they observe.
window.client = {
  /** `prepare(room)` runs before the room connects; `options` are those of `Room`, `connect` those of its `connect`. */
  async join({ url, token, options, connect }, prepare) {
    const room = new window.LivekitClient.Room(options);
    await prepare?.(room);
    await room.connect(url, token, connect);
    return room;
  },

  /** Calls `onFrame(time)` for each frame that a video element presents. */
  onEachFrame(element, onFrame) {
    element.requestVideoFrameCallback(time => {
      onFrame(time);
      window.client.onEachFrame(element, onFrame);
    });
  },
};
