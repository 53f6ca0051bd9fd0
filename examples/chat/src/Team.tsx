// The page of a team: its members, and its attachments.

import { useFileUrl, useLive, useLiveList } from '@vivarium-db/client/react';
import type { ChangeEvent } from 'react';
import { graphql } from '../vivarium/graphql';
import { useReport } from './Alerts';
import { db } from './db';
import { Members } from './Members';
import { Status } from './Status';

const OneTeam = graphql(`
  subscription OneTeam($team: ID!) {
    team(by: { id: $team }) { name owner { id name } members(first: 100) { nodes { id user { id name } } } }
  }
`);

const Attachments = graphql(`
  subscription Attachments($team: ID!, $first: Int!, $after: String, $before: String) {
    attachments(where: { team: { id: { eq: $team } } }, first: $first, after: $after, before: $before) {
      edges { cursor node { id file { url name type size } } }
    }
  }
`);

const Attach = graphql(`
  mutation Attach($team: ID!, $file: Upload!) {
    createAttachment(data: { team: { connect: { id: $team } }, file: $file }) { attachment { id } }
  }
`);

const Detach = graphql('mutation Detach($id: ID!) { deleteAttachment(by: { id: $id }) { deletedId } }');

export function Team({ id, me }: { id: string; me: string }) {
  const { data, loading } = useLive(db, OneTeam, { team: id });
  const attachments = useLiveList(db, Attachments, { team: id });
  const report = useReport();

  function attach(event: ChangeEvent<HTMLInputElement>) {
    for (const file of event.target.files ?? []) db.request(Attach, { team: id, file }).catch(report);
    event.target.value = '';
  }

  if (!data?.team) return loading ? null : <p>You are not in this team.</p>;
  return (
    <>
      <header>
        <h1>{data.team.name}</h1>
        <Status />
      </header>
      <div className="team">
        <Members team={id} owner={data.team.owner} members={data.team.members.nodes} me={me} />
        <h2>Attachments</h2>
        <ul aria-label="Attachments" className="attachments">
          {attachments.nodes.map(({ id, file }) => (
            <Attachment key={id} file={file} onDelete={() => db.request(Detach, { id }).catch(report)} />
          ))}
        </ul>
        {attachments.hasMore && (
          <button type="button" onClick={attachments.loadMore}>
            Show more
          </button>
        )}
        <input type="file" multiple aria-label="Attach files" onChange={attach} />
      </div>
    </>
  );
}

interface Props {
  file: { url: string; name: string; type: string; size: number };
  onDelete(): void;
}

function Attachment({ file, onDelete }: Props) {
  const url = useFileUrl(db, file);
  return (
    <li>
      <a href={url} target="_blank" rel="noreferrer">
        {url && file.type.startsWith('image/') && <img src={url} alt="" />}
        {file.name}
      </a>
      <small>{Math.ceil(file.size / 1000)} kB</small>
      <button type="button" aria-label={`Delete ${file.name}`} onClick={onDelete}>
        Delete
      </button>
    </li>
  );
}
