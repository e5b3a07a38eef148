import { describe, expect, it } from 'vitest';
import { jitsiOptions, jitsiRoom, readFragment } from '../src/meet/jitsi/link';

const options = (hash: string, claims?: unknown) => jitsiOptions('room', readFragment(hash), claims);

describe("Jitsi's links", () => {
  it('name a room with one part of the path', () => {
    const paths = ['/video/B%C3%BCro', '/100%/', '/video/meet', '/meet/demo', '/'];
    expect(paths.map(path => jitsiRoom(path, '/video'))).toEqual(['Büro', '100%', undefined, undefined, undefined]);
  });

  it('take settings with dots and as objects', () => {
    expect(options('#config.prejoinConfig.enabled=false').autojoin).toBe(true);
    expect(options('#config.prejoinConfig={"enabled":false}&config.disableChat=true')).toMatchObject({ autojoin: true, hide: ['chat'] });
    expect(options('#config.subject=%22C++%20100%%22').title).toBe('C++ 100%');
    expect(options('#config.subject=%&=&config.prejoinConfig=null')).toMatchObject({ title: 'room', autojoin: false, hide: [] });
  });

  it('prefer the signed name to the one in the fragment', () => {
    const hash = '#userInfo.displayName="Bob "B" Lee"';
    expect(options(hash)).toMatchObject({ name: 'Bob "B" Lee', isNameFixed: false });
    expect(options(hash, { context: { user: { name: 'Ada' } } })).toMatchObject({ name: 'Ada', isNameFixed: true });
  });
});
