// Who is in a team. Its owner adds and removes people.

import { useLive } from '@vivarium-db/client/react';
import { graphql } from '../vivarium/graphql';
import { useReport } from './Alerts';
import { db } from './db';

const People = graphql('subscription People { users(orderBy: { name: ASC }, first: 100) { nodes { id name } } }');

const Add = graphql(`
  mutation Add($team: ID!, $user: ID!) {
    createMember(data: { team: { connect: { id: $team } }, user: { connect: { id: $user } } }) { member { id } }
  }
`);

const Remove = graphql('mutation Remove($id: ID!) { deleteMember(by: { id: $id }) { deletedId } }');

interface User {
  id: string;
  name: string;
}

interface Props {
  team: string;
  owner: User;
  members: { id: string; user: User }[];
  me: string;
}

export function Members({ team, owner, members, me }: Props) {
  const isOwner = owner.id === me;
  const { data } = useLive(db, People, {}, { skip: !isOwner });
  const others = data?.users.nodes.filter(({ id }) => id !== me && members.every(({ user }) => user.id !== id));
  const report = useReport();
  return (
    <>
      <h2>Members</h2>
      <ul aria-label="Members" className="members">
        <li>
          {owner.name} <small>owner</small>
        </li>
        {members.map(({ id, user }) => (
          <li key={id}>
            {user.name}
            {(isOwner || user.id === me) && (
              <button
                type="button"
                aria-label={`Remove ${user.name}`}
                onClick={() => db.request(Remove, { id }).catch(report)}
              >
                ×
              </button>
            )}
          </li>
        ))}
      </ul>
      {others && (
        <select
          aria-label="Add a member"
          value=""
          onChange={event => db.request(Add, { team, user: event.target.value }).catch(report)}
        >
          <option value="">+ add a member</option>
          {others.map(({ id, name }) => (
            <option key={id} value={id}>
              {name}
            </option>
          ))}
        </select>
      )}
    </>
  );
}
