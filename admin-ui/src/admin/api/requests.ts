// Paths of the admin API, with the types of their parameters, bodies and responses. Pure.
import type { paths } from './openapi';
import type { NarrowedResponses } from './types';

export const PREFIX = '/admin/api/v1';

type Method = 'get' | 'post';
type Operations = { [Full in keyof paths as Full extends `${typeof PREFIX}${infer Rest}` ? Rest : never]: paths[Full] };
type Json<Body> = { content: { 'application/json': Body } };
type OrEmpty<T> = [NonNullable<T>] extends [never] ? object : NonNullable<T>;
type Operation<M extends Method, P extends keyof Operations> = NonNullable<Operations[P][M]>;
type Response<M extends Method, P extends keyof Operations> = Operation<M, P> extends { responses: { 200: Json<infer Body> } } ? Body : never;

/** The paths that accept a method, such as `/rooms/{room}`. */
export type Path<M extends Method> = { [P in keyof Operations]: Operations[P][M] extends undefined ? never : P }[keyof Operations];

/** Values for the placeholders of a path, and for its query. */
export type Values<M extends Method, P extends Path<M>> = OrEmpty<Operation<M, P>['parameters']['path']> &
  OrEmpty<Operation<M, P>['parameters']['query']>;

export type GetResponse<P extends Path<'get'>> = P extends keyof NarrowedResponses ? NarrowedResponses[P] : Response<'get', P>;
export type PostResponse<P extends Path<'post'>> = Response<'post', P>;
export type PostBody<P extends Path<'post'>> = Operation<'post', P> extends { requestBody?: Json<infer Body> } ? Body : never;

/** Lists with pages. Each has its name as its path, and as the field with its items. */
export type ListName = 'audit' | 'files' | 'meetings' | 'recordings' | 'reports';
type ListItems = { [Name in ListName]: GetResponse<`/${Name}`> extends Record<Name, (infer Item)[]> ? Item : never };
export type ListItem<Name extends ListName> = ListItems[Name];
export type ListPage<Name extends ListName> = Record<Name, ListItem<Name>[]> & Pick<GetResponse<`/${ListName}`>, 'next'>;

/** Replaces the placeholders of a path, and appends the other values as its query. */
export function fillPath(path: string, values: object): string {
  let filled = path;
  const query: string[] = [];
  for (const [name, value] of Object.entries(values)) {
    const encoded = encodeURIComponent(value);
    if (path.includes(`{${name}}`)) filled = filled.replace(`{${name}}`, encoded);
    else query.push(`${name}=${encoded}`);
  }
  return query.length > 0 ? `${filled}?${query.join('&')}` : filled;
}
