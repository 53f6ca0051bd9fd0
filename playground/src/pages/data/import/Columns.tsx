//! The columns of a file, each with the field that it fills.

import { useEffect, useState } from 'preact/hooks';
import { declaredSchema } from '../../../api/admin';
import type { Preview, ReadOptions } from '../../../api/files';
import { collections } from '../../../state/server';
import { columnName } from '../question';
import { fieldsToFill } from '../rules';

interface ColumnsProps {
  preview: Preview;
  options: ReadOptions;
  unknown: readonly string[];
  collection: string;
  isLocked: boolean;
  /** A column has a field, or none. `columns` is the option that says so of all. */
  onField(title: string, columns: string[]): void;
}

/** Columns with one title are told apart as `note#1` and `note#2`. */
function numbered(columns: Preview['columns']): Preview['columns'] {
  const nth = new Map<string, number>();
  return columns.map(({ title, field }) => {
    const isAlone = columns.filter(one => one.title === title).length === 1;
    nth.set(title, (nth.get(title) ?? 0) + 1);
    return { title: isAlone ? title : `${title}#${nth.get(title)}`, field };
  });
}

/** No field is called so. */
const UNKNOWN = '?';

/** Which field each column goes into. Members of JSON objects are listed only where they are no field. */
export function Columns({ preview, options, unknown, collection, isLocked, onField }: ColumnsProps) {
  const [known, setKnown] = useState(
    () => collections.value.find(one => one.name === collection)?.fields.map(field => field.name) ?? [],
  );
  useEffect(() => {
    // Without the declared schema only hidden fields are missing here.
    declaredSchema().then(
      ({ sdl }) => setKnown(fieldsToFill(sdl, collection)),
      () => undefined,
    );
  }, []);
  const said = options.columns ?? [];
  const titleOf = (one: string) => one.slice(0, one.lastIndexOf('='));
  const seen = numbered(preview.columns);
  const titles = seen.map(column => column.title);
  const columns = [
    ...seen,
    ...said
      .filter(one => !titles.includes(titleOf(one)))
      .map(one => ({ title: titleOf(one), field: one.slice(one.lastIndexOf('=') + 1) || null })),
  ];
  if (columns.length === 0) return null;
  const fields = [...new Set([...known, ...columns.flatMap(one => one.field ?? [])])];
  return (
    <div class="import-table import-columns">
      <table class="grid" aria-label="Columns">
        <thead>
          <tr>
            <th scope="col">column</th>
            <th scope="col">field</th>
          </tr>
        </thead>
        <tbody>
          {columns.map(({ title, field }) => (
            <tr key={title}>
              <td class="mono" title={title}>
                {columnName(title)}
              </td>
              <td>
                <select
                  aria-label={`Field for ${columnName(title)}`}
                  disabled={isLocked}
                  value={unknown.includes(title) ? UNKNOWN : (field ?? '')}
                  onChange={event =>
                    onField(title, [
                      ...said.filter(one => titleOf(one) !== title),
                      `${title}=${event.currentTarget.value}`,
                    ])
                  }
                >
                  {unknown.includes(title) && (
                    <option value={UNKNOWN} disabled>
                      Choose
                    </option>
                  )}
                  <option value="">Skip</option>
                  {fields.map(name => (
                    <option key={name} value={name}>
                      {name}
                    </option>
                  ))}
                </select>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
