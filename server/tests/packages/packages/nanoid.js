import { customAlphabet, nanoid } from "nanoid";

const digits = customAlphabet("0123456789", 40);

export default () => ({
  distinct: new Set(Array.from({ length: 50 }, () => nanoid())).size,
  shapes: [/^[\w-]{21}$/.test(nanoid()), /^\d{40}$/.test(digits()), nanoid(100).length],
});
