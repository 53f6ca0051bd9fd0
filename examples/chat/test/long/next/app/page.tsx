import { VivariumError } from '@vivarium-db/client';
import { Suspense } from 'react';
import { requestDb, sessionToken, url } from './db';
import { Newest } from './documents';
import { Messages } from './Messages';
import { SignIn } from './SignIn';

export default function Page() {
  return (
    <Suspense>
      <Chat />
    </Suspense>
  );
}

async function Chat() {
  const token = await sessionToken();
  if (!token) return <SignIn />;
  try {
    const db = await requestDb();
    return <Messages key={token} url={url} token={token} initial={await db.live(Newest).first()} />;
  } catch (error) {
    if (error instanceof VivariumError && error.code === 'UNAUTHENTICATED') return <SignIn />;
    throw error;
  }
}
