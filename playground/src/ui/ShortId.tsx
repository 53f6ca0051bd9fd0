//! An id by its end, as Data shows it: ids of one collection begin alike. Selecting it copies all of it.

export function ShortId({ id }: { id: string }) {
  return (
    <span class="mono short-id" title={id}>
      {id}
    </span>
  );
}
