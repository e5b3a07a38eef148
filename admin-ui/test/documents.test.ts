import { describe, expect, it } from 'vitest';
import * as Y from 'yjs';
import { type Drawn, fromText, ownChanges, toText, versionOf, withOthersChanges } from '../src/meet/core/drawing';
import { editBetween, moved } from '../src/meet/core/shared-text';
import { fromBase64, SharedDocument, toBase64 } from '../src/meet/shared-document';
import type { SharedState } from '../src/meet/shared-state';
import { ApiError } from '../src/meet/twirp';

describe('the text field of the notes', () => {
  it.each([
    ['letters in a row', 'aab', 'aaab', 1, { at: 0, deleted: 0, inserted: 'a' }],
    ['a letter at the end', 'ab', 'abc', 3, { at: 2, deleted: 0, inserted: 'c' }],
    ['a replaced word', 'one two', 'one six', 7, { at: 4, deleted: 3, inserted: 'six' }],
    ['a deletion', 'abcd', 'ad', 1, { at: 1, deleted: 2, inserted: '' }],
    ['an emoji of the same half', '🙂', '🙃', 2, { at: 0, deleted: 2, inserted: '🙃' }],
  ])('finds %s', (_, before, after, cursor, edit) => {
    expect(editBetween(before, after, cursor)).toEqual(edit);
  });

  it('makes the new text of the old one, whatever the change and the cursor are', () => {
    let seed = 7;
    const random = (limit: number): number => {
      seed = (seed * 48271) % 2147483647;
      return seed % limit;
    };
    const text = (): string => Array.from({ length: random(6) }, () => ['a', 'b', '🙂', '🙃'][random(4)]).join('');
    for (let round = 0; round < 5000; round += 1) {
      const [before, after] = [text(), text()];
      const edit = editBetween(before, after, random(after.length + 1));
      const made = edit ? before.slice(0, edit.at) + edit.inserted + before.slice(edit.at + edit.deleted) : before;
      expect(made, `${before} → ${after}`).toBe(after);
    }
  });

  it('keeps the cursor at its letter while others write', () => {
    expect(moved(3, [{ insert: 'abc' }])).toBe(6);
    expect(moved(3, [{ retain: 3 }, { insert: 'abc' }]), 'text behind the cursor').toBe(3);
    expect(moved(3, [{ retain: 1 }, { delete: 5 }]), 'the letters around the cursor').toBe(1);
    expect(moved(6, [{ delete: 2 }, { retain: 2 }, { insert: 'x' }])).toBe(5);
  });
});

const element = (id: string, version: number, more: Partial<Drawn> = {}): Drawn => ({
  id,
  version,
  versionNonce: 1,
  isDeleted: false,
  index: id,
  ...more,
});

describe('the whiteboard', () => {
  it('sends changed, new and deleted elements only', () => {
    const elements = [element('a', 1), element('b', 2), element('c', 1), element('d', 3, { isDeleted: true }), element('e', 2, { isDeleted: true })];
    const shared = new Map([
      ['a', versionOf(element('a', 1))],
      ['b', versionOf(element('b', 1))],
      ['d', versionOf(element('d', 2))],
    ]);
    const { set, deleted } = ownChanges(elements, shared);
    expect([set.map(({ id }) => id), deleted]).toEqual([['b', 'c'], ['d']]);
  });

  it('keeps what the user is changing, and takes everything else of the others', () => {
    const before = new Map(['a', 'b', 'c'].map(id => [id, versionOf(element(id, 1))]));
    const own = [element('a', 1), element('b', 2), element('c', 1)];
    const changes = new Map([
      ['a', element('a', 5)],
      ['b', element('b', 5)],
      ['c', undefined],
      ['0', element('0', 1)],
    ]);
    const next = withOthersChanges(own, changes, before).map(({ id, version, isDeleted }) => [id, version, isDeleted]);
    expect(next).toEqual([
      ['0', 1, false],
      ['a', 5, false],
      ['b', 2, false],
      ['c', 2, true],
    ]);
  });

  it('rounds points, and refuses text that is no element', () => {
    const line = { ...element('a', 1), angle: 0.123456, points: [[1.23456, 7]] };
    expect(fromText(toText(line), 'a')).toEqual({ ...line, angle: 0.1235, points: [[1.23, 7]] });
    for (const text of [undefined, 'null', '{}', '{', toText(element('b', 1))]) expect(fromText(text, 'a')).toBeUndefined();
  });
});

/** The room's host, as far as a page sees it. */
function host(refuse: () => number | undefined): SharedState & { readonly doc: Y.Doc } {
  const doc = new Y.Doc();
  const request = async (path: string, body: object): Promise<unknown> => {
    const { update = '', vector = '' } = body as { update?: string; vector?: string };
    if (path === 'documents/sync')
      return { update: toBase64(Y.encodeStateAsUpdate(doc, fromBase64(vector))), vector: toBase64(Y.encodeStateVector(doc)) };
    const status = refuse();
    if (status) throw new ApiError(status, 'refused');
    Y.applyUpdate(doc, fromBase64(update));
    return { complete: doc.store.pendingStructs === null };
  };
  return {
    doc,
    request: request as SharedState['request'],
    on: () => () => undefined,
    onConnected: () => () => undefined,
    broadcast: () => undefined,
    onBroadcast: () => () => undefined,
  };
}

const settled = () => new Promise(resolve => setTimeout(resolve, 350));

describe('a shared document', () => {
  it('sends what the host lacks after a failure', async () => {
    const shared = host(() => undefined);
    const page = new SharedDocument('notes', shared, () => true, { replaced: () => undefined, loaded: () => undefined });
    page.doc.getText('text').insert(0, 'written before ');
    page.doc.getText('text').insert(15, 'the connection');
    await page.sync();
    await settled();
    expect(shared.doc.getText('text').toString()).toBe('written before the connection');
    page.close();
  });

  it('returns to the text of the host when the host refuses a change', async () => {
    let status: number | undefined;
    const shared = host(() => status);
    const replaced: boolean[] = [];
    const listener = { replaced: (_: Y.Doc, isFull: boolean) => void replaced.push(isFull), loaded: () => undefined };
    const page = new SharedDocument('notes', shared, () => true, listener);
    page.doc.getText('text').insert(0, 'kept');
    await settled();
    status = 413;
    page.doc.getText('text').insert(4, ' refused');
    await settled();
    expect(replaced).toEqual([true]);
    expect(page.doc.getText('text').toString()).toBe('kept');
    page.close();
  });
});
