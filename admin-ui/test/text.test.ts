import { describe, expect, it } from 'vitest';
import { clock, duration, hue, initials } from '../src/meet/core/format';
import { addressOf, inviteLink, makeIdentity, readParams, roomKey, signalUrl, tokenPath } from '../src/meet/core/params';
import { meetingPath } from '../src/meet/entry';
import { deviceProblem, farewell, fileProblem, joinProblem } from '../src/meet/core/problems';
import { actionOf, isTyping } from '../src/meet/core/shortcuts';
import { readToken, tokenProblem } from '../src/meet/core/token';

describe('format', () => {
  it('derives initials from any name', () => {
    expect(initials('Ana López')).toBe('AL');
    expect(initials('  émile ')).toBe('É');
    expect(initials('zoë van der berg')).toBe('ZB');
    expect(initials('田中 美衣')).toBe('田美');
    expect(initials('🙂')).toBe('?');
    expect(initials('')).toBe('?');
  });
  it('formats durations with and without hours', () => {
    expect(duration(0)).toBe('0:00');
    expect(duration(65_999)).toBe('1:05');
    expect(duration(3_600_000 + 62_000)).toBe('1:01:02');
    expect(duration(-5)).toBe('0:00');
  });
  it('formats the time of day', () => {
    expect(clock(Date.UTC(2026, 0, 1, 9, 5), 'en-GB', 'UTC')).toBe('9:05');
  });
  it('derives the same hue for an identity each time', () => {
    expect(hue('ana')).toBe(hue('ana'));
    expect(hue('ana')).toBeLessThan(360);
  });
});

describe('page address', () => {
  it('has defaults for missing parameters', () => {
    expect(readParams('')).toEqual({
      room: '',
      exact: false,
      name: '',
      identity: undefined,
      token: undefined,
      autojoin: false,
      singlePeerConnection: undefined,
      adaptiveStream: true,
      mic: true,
      camera: true,
      embed: false,
      theme: '',
      language: '',
      hide: [],
    });
  });
  it('sets all parameters', () => {
    const p = readParams(
      '?room=a%20b&name=Ana&token=x&autojoin=1&single=0&adaptive=0&mic=0&cam=0&identity=i&embed=1&theme=dark&lang=de&hide=chat,mic',
    );
    expect(p).toEqual({
      room: 'a b',
      exact: true,
      name: 'Ana',
      identity: 'i',
      token: 'x',
      autojoin: true,
      singlePeerConnection: false,
      adaptiveStream: false,
      mic: false,
      camera: false,
      embed: true,
      theme: 'dark',
      language: 'de',
      hide: ['chat', 'mic'],
    });
    expect(readParams('?single=1').singlePeerConnection).toBe(true);
    expect(readParams(`?room=${'x'.repeat(999)}`).room).toHaveLength(256);
  });
  it('contains no name and no token in an invite link', () => {
    expect(inviteLink('https://h', 'a&b')).toBe('https://h/meet?room=a%26b');
    expect(inviteLink('https://h', 'Demo')).toBe('https://h/meet?room=Demo&exact=1');
    expect(inviteLink('https://h', 'team sync', true)).toBe('https://h/m/team%20sync');
    expect(inviteLink('https://h', 'Demo', true)).toBe('https://h/meet?room=Demo&exact=1');
    expect(tokenPath('r 1', 'i', 'n&m')).toBe('/meet/token?room=r+1&identity=i&name=n%26m');
    expect(signalUrl('https://h:1')).toBe('wss://h:1');
    expect(signalUrl('http://h')).toBe('ws://h');
    expect(makeIdentity('Ana López!', 'x1')).toBe('ana-lopez-x1');
    expect(makeIdentity('🙂', 'x1')).toBe('guest-x1');
  });
  it('leads to the same room for names that differ in case or outer spaces', () => {
    expect([' Team Sync', 'team sync ', 'TEAM SYNC'].map(roomKey)).toEqual(['team sync', 'team sync', 'team sync']);
  });
  it('has the room and the link of a meeting in its path', () => {
    expect(meetingPath('/m/team%20sync/abc')).toEqual({ room: 'team sync', link: 'abc' });
    expect(meetingPath('/m/demo')).toEqual({ room: 'demo', link: undefined });
    for (const path of ['/meet', '/m/', '/m/%ff/abc', '/']) expect(meetingPath(path)).toBeUndefined();
    expect(addressOf('https://h/m/demo/abc?login=failed', 'demo')).toBe('https://h/m/demo/abc');
    expect(meetingPath('/video/m/demo', '/video')?.room).toBe('demo');
    expect(addressOf('https://h/video/m/demo', 'demo', '/video')).toBe('https://h/video/m/demo');
  });
  it('keeps the room of the meeting and the other parameters', () => {
    expect(addressOf('https://h/meet?name=Ana', 'a b')).toBe('https://h/meet?name=Ana&room=a+b');
    expect(addressOf('https://h/meet?room=old&exact=1', 'new')).toBe('https://h/meet?room=new');
    expect(readParams(new URL(addressOf('https://h/meet', 'Demo')).search)).toMatchObject({ room: 'Demo', exact: true });
  });
});

describe('files', () => {
  it('are rejected before the upload if they exceed the server’s limits', () => {
    const limits = { bytes_max: 50_000_000, types: ['pdf'] };
    expect(fileProblem({ name: 'Plan.PDF', size: 5 }, limits)).toBeUndefined();
    expect(fileProblem({ name: 'plan.exe', size: 5 }, limits)).toBe("Can't send plan.exe. Allowed file types: pdf.");
    expect(fileProblem({ name: 'plan.pdf', size: 50_000_001 }, limits)).toBe('plan.pdf is too large. The limit is 50 MB.');
  });
});

const base64url = (text: string): string =>
  btoa(String.fromCharCode(...new TextEncoder().encode(text)))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');
const token = (claims: unknown): string => `h.${base64url(JSON.stringify(claims))}.s`;

describe('tokens', () => {
  it('are decoded without verification', () => {
    expect(readToken(token({ sub: 'i', name: 'Zoë', exp: 5, video: { room: 'r' } }))).toEqual({
      room: 'r',
      identity: 'i',
      name: 'Zoë',
      expiresAt: 5000,
      mayRecord: false,
      mayHost: false,
      mayEnd: false,
      isCohost: false,
      mayStreamIn: false,
    });
    expect(readToken(token({ video: { room: 'r', roomRecord: true } }))?.mayRecord).toBe(true);
  });
  it('that cannot work are rejected before the request', () => {
    expect(tokenProblem('hello', 0)).toContain("isn't a valid access token");
    expect(tokenProblem('a.%%%.c', 0)).toContain("isn't a valid access token");
    expect(tokenProblem(token([1]), 0)).toContain("isn't a valid access token");
    expect(tokenProblem(token({ exp: 5, video: { room: 'r' } }), 5000)).toContain('expired');
    expect(tokenProblem(token({ exp: 5 }), 0)).toContain("doesn't include a room");
    expect(tokenProblem(token({ exp: 5, video: { room: 'r' } }), 4999)).toBeUndefined();
  });
});

describe('problems', () => {
  it('with devices have an instruction for the user', () => {
    expect(deviceProblem('camera', 'NotAllowedError')).toContain('address bar');
    expect(deviceProblem('microphone', 'NotFoundError')).toContain('Microphone not found');
    expect(deviceProblem('camera', 'NotReadableError')).toContain('another app');
    expect(deviceProblem('camera', 'InsecureContext')).toContain('HTTPS');
    expect(deviceProblem('camera', 'Odd')).toBe("Camera couldn't be started.");
  });
  it.each([
    [{ reason: 'NotAllowed', status: 401, message: 'token is expired (exp)' }, 'has expired'],
    [{ reason: 'NotAllowed', status: 401, message: 'invalid API key' }, "access token isn't valid"],
    [{ reason: 'NotAllowed', status: 403, message: 'room exceeded max participants' }, 'full'],
    [{ reason: 'NotAllowed', status: 404, message: 'requested room does not exist' }, "doesn't exist"],
    [{ reason: 'InternalError', status: 503, message: '' }, 'busy'],
    [{ reason: 'InternalError', status: 429, message: '' }, 'full'],
    [{ reason: 'Refused', status: 400, message: 'room name length exceeds limits (max 256 bytes, got 257)' }, 'room name is too long'],
    [{ reason: 'ServerUnreachable', message: 'x' }, "Can't reach"],
    [{ reason: 'Timeout', message: 'x' }, 'took too long'],
    [{ reason: 'InternalError', message: 'could not establish pc connection' }, 'firewall'],
    [{ reason: 'Other', message: `odd\n${'x'.repeat(500)}` }, "Couldn't join: odd x"],
  ])('with joining: %o', (failure, text) => {
    expect(joinProblem(failure)).toContain(text);
    expect(joinProblem(failure).length).toBeLessThan(230);
  });
  it('offer to join again only where that can succeed', () => {
    expect(farewell('PARTICIPANT_REMOVED').rejoin).toBe(false);
    expect(farewell('ROOM_DELETED').title).toContain('ended');
    expect(farewell('DUPLICATE_IDENTITY').title).toContain('somewhere else');
    expect(farewell(undefined).rejoin).toBe(true);
  });
});

describe('shortcuts', () => {
  const key = (k: string, change = {}) => ({ key: k, code: '', ctrlKey: false, metaKey: false, altKey: false, shiftKey: false, ...change });
  it('are never a letter alone', () => {
    for (const letter of 'abcdefghijklmnopqrstuvwxyzDE') expect(actionOf(key(letter), false, false)).toBeUndefined();
    expect([' ', '?'].map(k => actionOf(key(k), false, false))).toEqual(['talk', 'help']);
    expect([' ', '?', 'Escape'].map(k => actionOf(key(k), true, false))).toEqual([undefined, undefined, 'close']);
  });
  it("use the system's modifiers, also in text fields", () => {
    expect([false, true].map(isApple => actionOf(key('d', { ctrlKey: true }), true, isApple))).toEqual(['mic', undefined]);
    expect(actionOf(key('E', { metaKey: true }), true, true)).toBe('camera');
    expect(actionOf(key('h', { ctrlKey: true, metaKey: true }), true, true)).toBe('hand');
    expect(actionOf(key('c', { ctrlKey: true }), false, false)).toBeUndefined();
  });
  it('work with other scripts, and ignore letters typed with AltGr', () => {
    const actions = ['s', 'س', 'े', 'ś'].map(k => actionOf(key(k, { code: 'KeyS', ctrlKey: true, altKey: true }), true, false));
    expect(actions).toEqual(['screen', 'screen', 'screen', undefined]);
  });
  it('detect text fields', () => {
    expect(isTyping({ tagName: 'INPUT', type: 'text' })).toBe(true);
    expect(isTyping({ tagName: 'INPUT', type: 'checkbox' })).toBe(false);
    expect(isTyping({ tagName: 'TEXTAREA' })).toBe(true);
    expect(isTyping({ tagName: 'BUTTON' })).toBe(false);
    expect(isTyping(null)).toBe(false);
  });
});
