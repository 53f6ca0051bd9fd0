// A user's picture, or else the first letter of the name.

import { useFileUrl } from '@vivarium-db/client/react';
import { db } from './db';

export interface Person {
  name: string;
  picture: { url: string } | null;
}

export function Avatar({ person: { name, picture } }: { person: Person }) {
  const url = useFileUrl(db, picture);
  if (url) return <img className="avatar" src={url} alt="" />;
  const letters = [...name];
  const hue = letters.reduce((sum, letter) => sum + 47 * letter.charCodeAt(0), 0) % 360;
  return (
    <span className="avatar" style={{ background: `oklch(52% 0.11 ${hue})` }} aria-hidden>
      {letters[0]}
    </span>
  );
}
