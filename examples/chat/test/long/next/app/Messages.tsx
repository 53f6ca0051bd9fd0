'use client';

import { connect, type ResultOf } from '@vivarium-db/client';
import { useLive } from '@vivarium-db/client/react';
import { useState } from 'react';
import { Newest } from './documents';

export function Messages({ url, token, initial }: { url: string; token: string; initial: ResultOf<typeof Newest> }) {
  const [db] = useState(() => connect({ url, token }));
  const { data, error } = useLive(db, Newest, {}, { initial });
  if (error) return <p role="alert">{error.message}</p>;
  return (
    <ol>
      {data?.messages.nodes.map(({ id, text }) => (
        <li key={id}>{text}</li>
      ))}
    </ol>
  );
}
