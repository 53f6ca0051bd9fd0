//! What the server has of the manual: the table of contents, the pages and the search. None needs a credential.

import { MAIN } from '../../api/connection';
import { requestOk } from '../../api/request';

export interface Section {
  title: string;
  anchor: string;
  level: number;
}

export interface ManualPage {
  /** Such as `guide/access`. */
  name: string;
  title: string;
  group: string;
  /** One for each heading after the title. */
  sections: Section[];
}

export interface Contents {
  pages: ManualPage[];
  /** The address of the page or section that explains each error code. */
  errors: Record<string, string>;
}

export interface Hit {
  address: string;
  title: string;
  /** Markdown without links. */
  excerpt: string;
}

const get = (path: string): Promise<Response> => requestOk(`/playground/${path}`, { database: MAIN, anonymous: true });

export const loadContents = async (): Promise<Contents> => (await get('manual.json')).json();

export const loadText = async (name: string): Promise<string> => (await get(`${name}.md`)).text();

export const search = async (words: string): Promise<Hit[]> =>
  (await get(`search.json?${new URLSearchParams({ q: words })}`)).json();
