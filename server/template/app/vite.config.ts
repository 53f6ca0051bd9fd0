import react from '@vitejs/plugin-react';
import { defineConfig } from 'vite';

export default defineConfig({
  plugins: [react()],
  // Keeps vivarium/.dev, with the data and the admin key, from being served. What the app imports is always allowed.
  server: { fs: { allow: ['index.html', 'src', 'node_modules'] }, watch: { ignored: ['**/.dev/**'] } },
});
