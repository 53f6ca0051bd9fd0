// The list of the user's teams. The URL's fragment names the open one.

import { useLive } from '@vivarium-db/client/react';
import { type SubmitEvent, useState } from 'react';
import { graphql } from '../vivarium/graphql';
import { useReport } from './Alerts';
import { db } from './db';

/** No channel's name has a slash. */
const PREFIX = 'team/';

const MyTeams = graphql(`
  subscription MyTeams {
    teams(orderBy: { name: ASC }, first: 100) { nodes { id name } }
  }
`);

const CreateTeam = graphql(`
  mutation CreateTeam($name: String!) {
    createTeam(data: { name: $name }) { team { id } }
  }
`);

export const teamIn = (fragment: string) => (fragment.startsWith(PREFIX) ? fragment.slice(PREFIX.length) : undefined);

export function Teams({ current }: { current?: string }) {
  const { data, error } = useLive(db, MyTeams);
  const [newName, setNewName] = useState('');
  const report = useReport();

  function create(event: SubmitEvent) {
    event.preventDefault();
    db.request(CreateTeam, { name: newName }).then(({ createTeam }) => {
      location.hash = PREFIX + createTeam.team.id;
      setNewName('');
    }, report);
  }

  return (
    <nav>
      <h2>Teams</h2>
      <ul>
        {data?.teams.nodes.map(({ id, name }) => (
          <li key={id}>
            <a href={`#${PREFIX}${id}`} aria-current={id === current}>
              {name}
            </a>
          </li>
        ))}
      </ul>
      {error && <p role="alert">{error.message}</p>}
      <form onSubmit={create}>
        <input
          aria-label="New team"
          placeholder="+ new team"
          value={newName}
          onChange={event => setNewName(event.target.value)}
        />
      </form>
    </nav>
  );
}
