// A user's picture, or else the first letter of the name.

export interface Person {
  name: string;
  /** `Bytes` are base64 in JSON. */
  picture: string | null;
}

export function Avatar({ person: { name, picture } }: { person: Person }) {
  if (picture) return <img className="avatar" src={`data:image/jpeg;base64,${picture}`} alt="" />;
  const letters = [...name];
  const hue = letters.reduce((sum, letter) => sum + 47 * letter.charCodeAt(0), 0) % 360;
  return (
    <span className="avatar" style={{ background: `oklch(52% 0.11 ${hue})` }} aria-hidden>
      {letters[0]}
    </span>
  );
}
