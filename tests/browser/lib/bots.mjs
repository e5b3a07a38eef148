// Many participants in one page, each a room of livekit-client that receives no media.

export class Bots {
  #page;

  static async open(stage) {
    const bots = new Bots();
    bots.#page = (await stage.participant('bots')).page;
    await bots.#page.evaluate(() => {
      window.LivekitClient.setLogLevel('error');
      window.bots = [];
    });
    return bots;
  }

  /** Connects one bot for each token, a few at a time. */
  async join(node, tokens) {
    const connect = ([ws, url, some]) =>
      Promise.all(
        some.map(token => {
          const connect = { autoSubscribe: false, peerConnectionTimeout: 60_000, websocketTimeout: 60_000 };
          return window.client
            .join({ url: ws, token, connect }, room => window.bots.push({ room, url, token, number: window.bots.length + 1 }))
            .then(() => undefined);
        }),
      );
    for (let at = 0; at < tokens.length; at += 5) await this.#page.evaluate(connect, [node.ws, node.url, tokens.slice(at, at + 5)]);
  }

  /** Runs `fn({room, url, token, number}, argument)` for all bots at once; the function cannot use variables of the story. */
  each(fn, argument) {
    return this.#page.evaluate(
      ([source, value]) => Promise.all(window.bots.map(bot => (0, eval)(`(${source})`)(bot, value))),
      [fn.toString(), argument],
    );
  }
}
