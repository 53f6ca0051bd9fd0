const deniedByDefault = ['.env', '.env.*', '*.{crt,pem,key,p12,pfx,cer,der}', '.npmrc', '.yarnrc.yml', '**/.git/**'];

export default defineNuxtConfig({
  runtimeConfig: { public: { vivariumUrl: '' } },
  vite: { server: { fs: { deny: [...deniedByDefault, '**/vivarium/.dev/**'] } } },
});
