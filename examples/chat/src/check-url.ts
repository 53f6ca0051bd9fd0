// Without the URL, `connect` throws and the page stays blank. So main.tsx imports this before the app.

if (!import.meta.env.VITE_VIVARIUM_URL) {
  const message = "VITE_VIVARIUM_URL is not set. Build the app with the database's URL in it, or run `npm run dev`.";
  document.body.textContent = message;
  throw new Error(message);
}
