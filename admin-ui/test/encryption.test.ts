import { describe, expect, it } from 'vitest';
import { destinationOf } from '../src/meet/core/destination';
import { isKey, keyInFragment, keyInText, withKey } from '../src/meet/core/key-link';
import { addressOf } from '../src/meet/core/params';
import { MeetingKey } from '../src/meet/encryption/meeting-key';

const KEY = 'A'.repeat(43);

describe('key in a link', () => {
  it('is found behind the punctuation of a mail, and kept when it is cut off', () => {
    for (const end of ['', '.', ')', '%3E', '&x=1', ' and more']) expect(keyInFragment(`https://h/m/a#key=${KEY}${end}`)).toBe(KEY);
    expect(keyInFragment('https://h/m/a#key=AAA')).toBe('AAA');
    expect(keyInFragment('https://h/m/a?key=AAA#monkey=1')).toBeUndefined();
    expect([isKey(keyInText(` ${KEY}\n`)), isKey('AAA'), isKey(`${KEY}A`)]).toEqual([true, false, false]);
  });
  it('stays in the address, and is never taken for the name of a room', () => {
    expect(addressOf(withKey('https://h/m/a/b?mic=0', KEY), 'a')).toBe(`https://h/m/a/b#key=${KEY}`);
    expect(destinationOf(`#key=${KEY}`, [], 'https://h').kind).toBe('other-link');
  });
});

describe('meeting key', () => {
  it('derives the check and the code that stored meetings and other pages have', async () => {
    const { check, code } = await MeetingKey.from(KEY);
    expect({ check, code }).toEqual({ check: '40ff28658cbe7e8293e80c1364d79aaa', code: '8734 2783 1422 2664' });
  });
  it('opens a text only with the same key and context', async () => {
    const key = await MeetingKey.create();
    const sealed = await key.seal('Grüße 🔑', ['chat', 'ada']);

    expect(isKey(key.text)).toBe(true);
    expect(await (await MeetingKey.from(key.text)).open(sealed, ['chat', 'ada'])).toBe('Grüße 🔑');
    expect(await key.seal('Grüße 🔑', ['chat', 'ada'])).not.toBe(sealed);
    expect(await key.open(sealed, ['chat', 'eve'])).toBeUndefined();
    expect(await (await MeetingKey.create()).open(sealed, ['chat', 'ada'])).toBeUndefined();
    for (const broken of ['plain', 'e2ee1:', 'e2ee1:!', sealed.slice(0, -2)]) expect(await key.open(broken, ['chat', 'ada'])).toBeUndefined();
  });
});
