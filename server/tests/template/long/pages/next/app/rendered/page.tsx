import { connect } from '@vivarium-db/client';
import { cookies } from 'next/headers';
import { connection } from 'next/server';
import { Suspense } from 'react';
import { Tasks } from '../../tasks';

const url = process.env.VIVARIUM_URL as string;

async function OfVisitor() {
  const { __typename } = await connect({ url }).request<{ __typename: string }>('{ __typename }');
  return <h1>{__typename}</h1>;
}

async function OfUser() {
  await connection();
  const token = (await cookies()).get('session')?.value;
  const { tasks } = await connect({ url, token }).live(Tasks).first();
  return tasks.nodes.map(({ id, text }) => <p key={id}>{text}</p>);
}

export default function Page() {
  return (
    <Suspense>
      <OfVisitor />
      <OfUser />
    </Suspense>
  );
}
