# pnpm 9 requires this list.
packages: []
# esbuild works without its install script.
allowBuilds:
  esbuild: false
# pnpm would copy the client, and Vite would keep that copy in its cache after `vivarium init .` has renewed the client.
# pnpm 10 reads `resolutions` of package.json in place of this.
overrides:
  '@vivarium-db/client': link:vivarium/client
