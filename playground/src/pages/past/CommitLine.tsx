//! One line about the chosen commit: its time, its effects, and what it did to its first records.

import { type Collection, dependsOnOthers, fieldNamed } from '../../collection';
import { differencesOf, FieldDiff } from '../../ui/FieldDiff';
import { Time } from '../../ui/Time';
import { useLoaded } from '../../ui/useLoaded';
import { count } from '../../words';
import { isStamp } from '../live/ChangeLog';
import type { Commit } from './commits';
import { loadRows, recordName } from './rows';
import { Tally } from './Tally';

const RECORDS_NAMED_MAX = 3;

async function loadSample(collection: Collection, commit: Commit) {
  const ids = commit.changes.slice(0, RECORDS_NAMED_MAX).map(one => one.id);
  const at = (version: number) => loadRows(collection, ids, { moment: String(version) });
  const [earlier, later] = await Promise.all([at(commit.version - 1), at(commit.version)]);
  const records = ids.map(id => {
    const [before, after] = [earlier.get(id), later.get(id)];
    const differences = before && after ? differencesOf(before, after, name => fieldNamed(collection, name)) : [];
    return {
      id,
      name: recordName(collection, before ?? after ?? { id }),
      differences: differences.filter(one => !dependsOnOthers(one.field) && !isStamp(one, String(commit.version))),
    };
  });
  return { commit, records };
}

/** The records are read only once the slider rests. If they cannot be read, the page below says why. */
export function CommitLine({ collection, commit, rests }: { collection: Collection; commit: Commit; rests: boolean }) {
  const { value } = useLoaded(
    async () => (rests ? loadSample(collection, commit) : undefined),
    [commit.version, rests],
  );
  const records = value?.commit.version === commit.version ? value.records : [];
  const others = commit.changes.length - records.length;
  return (
    <>
      <b>
        Commit <Time short precision="millisecond" of={String(commit.version)} />
      </b>
      <Tally changes={commit.changes} />
      <span class="past-records ellipsis">
        {records.map(({ id, name, differences }) => (
          <span key={id}>
            <bdi>{name}</bdi> <FieldDiff differences={differences} />
          </span>
        ))}
        {records.length > 0 && others > 0 && <span class="muted">and {count(others)} more</span>}
      </span>
    </>
  );
}
