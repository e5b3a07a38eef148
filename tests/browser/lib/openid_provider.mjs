// The certified OpenID Connect provider of the npm package oidc-provider, on loopback. Its login page accepts any password. As the
// standard prescribes, its ID tokens have no claims about the user: those come only from UserInfo.
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';

export class OpenIdProvider {
  #server = createServer();

  /** Listens on a free port. Browsers take `localhost` for another site than a node's 127.0.0.1, so that cookies behave as in production. */
  static async listen() {
    const provider = new OpenIdProvider();
    await once(provider.#server.listen(0, '127.0.0.1'), 'listening');
    provider.issuer = `http://localhost:${provider.#server.address().port}`;
    return provider;
  }

  /** Serves `clients`, which have the metadata of OpenID Connect Registration, and `accounts`, which are claims by user name. */
  async serve(clients, accounts) {
    // The package prints warnings when it is loaded.
    const { default: Provider } = await import('oidc-provider');
    const key = (type, options) => generateKeyPairSync(type, options).privateKey.export({ format: 'jwk' });
    const algorithms = ['RS256', 'ES256', 'HS256'];
    const provider = new Provider(this.issuer, {
      clients,
      jwks: { keys: [key('rsa', { modulusLength: 2048 }), key('ec', { namedCurve: 'P-256' })] },
      claims: { email: ['email', 'email_verified'], profile: ['name'], groups: ['groups'] },
      features: { jwtUserinfo: { enabled: true } },
      enabledJWA: { idTokenSigningAlgValues: algorithms, userinfoSigningAlgValues: algorithms },
      pkce: { required: () => true },
      ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...accounts[sub] }) }),
    });
    // Its pages would load a font from the internet.
    provider.use(async (context, next) => {
      await next();
      if (typeof context.body === 'string') context.body = context.body.replace(/@import url\(.*?\);/g, '');
    });
    this.#server.on('request', provider.callback());
  }

  close() {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
