# TypeScript's compiler cannot read packages from the archives of Plug'n'Play.
nodeLinker: node-modules
