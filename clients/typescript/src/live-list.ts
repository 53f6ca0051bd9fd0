// A list with pages, of which each is a live query, as the source of a store.
// Invariant: a page begins before its predecessor ends, so no position lies between them. The last has no end.
// The list is shown only while every page has a result, and none but the last is cut off by `first`.

import { liveQuery, type Source } from './live-query.js';
import { PAGED_FORM } from './paged.js';
import type { Session } from './session.js';

const STRING_OR_COMMENT = /"""[\s\S]*?"""|"(?:\\.|[^"\\])*"|#.*/g;
/** A definition of the variable is followed by a colon. */
const FIELD_WITH_AFTER = /(\w+)(?:\s*:\s*\w+)?\s*\([^()]*\$after\b(?!\s*:)/;

interface Edge {
  cursor: string;
  node: { id: unknown };
}

/** Both cursors are exclusive. */
type Page = [after: string | undefined, before: string | undefined, query: Source];

/** Turns `list` into a live list. `bodyOf` makes the request of a page from its variables. */
export function liveList(
  list: Source,
  session: Session,
  bodyOf: (page: object) => string,
  pageSize: number,
  onChange: () => void,
) {
  /** The `first` of a page that has an end. */
  const capacity = Math.max(2 * pageSize, 4);
  const name = pagedField(JSON.parse(bodyOf({})).query);
  // The last page has one more record than it shows, which tells whether there are more.
  const open = (after?: string, before?: string): Page => {
    const body = bodyOf({ first: before ? capacity : pageSize + 1, after, before });
    return [after, before, liveQuery(session, body, update)];
  };
  const replace = (index: number, count: number, ...replacements: Page[]) => {
    for (const [, , query] of pages.splice(index, count, ...replacements)) query.stop();
  };
  // Both halves get what is later written between the two records at the cut.
  const split = (index: number, edges: Edge[], cut: number) =>
    replace(index, 1, open(pages[index]?.[0], edges[cut]?.cursor), open(edges[cut - 1]?.cursor, pages[index]?.[1]));

  // Splits a page that is full, or joins two that have become small. Returns whether it did.
  const rearrange = (all: Edge[][], last: number) =>
    all.some((edges, index) => {
      if (index === last) {
        const earlier = new Set(all.slice(0, last).flatMap(edges => edges.map(edge => edge.node.id)));
        // If earlier pages have grown past all of this one, it cannot tell whether there are more.
        if (!edges[pageSize] || !edges.every(edge => earlier.has(edge.node.id))) return false;
        split(index, edges, pageSize);
      } else if (edges.length >= capacity) split(index, edges, capacity / 2);
      else if (index + 1 < last && edges.length + (all[index + 1] as Edge[]).length < pageSize) {
        replace(index, 2, open(pages[index]?.[0], pages[index + 1]?.[1]));
      } else return false;
      return true;
    });

  /** The last page as it is shown. While pages are rearranged, the current one has other records, or none yet. */
  let tail: Edge[] = [];
  let lastShown: unknown;
  const update = () => {
    const snapshots = pages.map(([, , query]) => query.snapshot);
    const all = snapshots.map(snapshot => edgesOf(snapshot.value, name));
    const error = snapshots.find(snapshot => snapshot.error)?.error;
    list.snapshot = { ...list.snapshot, error };
    if (!all.every(areEdges)) {
      if (snapshots.every(snapshot => snapshot.value)) list.snapshot.error ??= new TypeError(PAGED_FORM);
    } else if (!rearrange(all, all.length - 1)) {
      // A page that a commit did not change keeps its older version.
      const version = snapshots.reduce((newest, { version = 0n }) => (version > newest ? version : newest), 0n);
      tail = all[all.length - 1] as Edge[];
      const hasMore = tail.length > pageSize;
      const shown = all.flat().slice(0, hasMore ? -1 : undefined);
      // A map keeps the first position of a record that two pages have.
      const nodes = [...new Map(shown.map(({ node }) => [node.id, node])).values()];
      // Earlier pages may have shown a part of the loaded one already.
      if (list.snapshot.loadingMore && hasMore && nodes.slice(-pageSize).some(node => node.id === lastShown)) {
        split(all.length - 1, tail, pageSize);
      } else {
        lastShown = nodes.at(-1)?.id;
        list.snapshot = { value: { nodes, hasMore }, version, error };
      }
    }
    onChange();
  };

  const pages = [open()];
  Object.assign(list, {
    restart() {
      for (const [, , query] of pages) query.restart();
    },
    stop: () => replace(0, pages.length),
    loadMore() {
      if (!tail[pageSize] || list.snapshot.loadingMore) return;
      list.snapshot = { ...list.snapshot, loadingMore: true };
      split(pages.length - 1, tail, pageSize);
      update();
    },
  });
}

function areEdges(edges: Edge[] | undefined): edges is Edge[] {
  return edges?.every(edge => edge?.cursor && edge.node?.id) ?? false;
}

/** The alias, or else the name, of the field that takes `$after`. */
function pagedField(query: string): string | undefined {
  return FIELD_WITH_AFTER.exec(query.replace(STRING_OR_COMMENT, ' '))?.[1];
}

/** The edges of the connection `name`, outside of lists. It has none if a record above it is null. */
function edgesOf(value: unknown, name: string | undefined): Edge[] | undefined {
  if (value === null) return [];
  if (typeof value !== 'object' || Array.isArray(value)) return undefined;
  const found = Object.entries(value).map(([key, member]): Edge[] | undefined =>
    key === name && Array.isArray(member?.edges) ? member.edges : edgesOf(member, name),
  );
  // Two records may each have a connection of that name.
  const filled = found.filter(edges => edges?.length);
  return filled.find(areEdges) ?? filled[0] ?? found.find(edges => edges);
}
