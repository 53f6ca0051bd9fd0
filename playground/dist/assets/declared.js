import{On as e,Rn as t,X as n,an as r,in as i,it as a,kt as o,nn as s,nt as c,r as l,rt as u,tt as d}from"./app.js";import{f}from"./Query.js";var p=`schema`,m=new u(`localStorage`,`drafts`),h=t(void 0),g=t(0),_=t(``),v=t(``),y=t(0),b=t([]),x=t(new Set),S=t(!1),C=t([]),w=t(``),T=t(``),E=t(void 0),D=t(void 0),O=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
# @history keeps old versions of records, for time travel and undo.

type Artist @collection @history(retain: "P7D") {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection @history(retain: "P7D") {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection @history(retain: "P7D") {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`,k=({coordinate:e,description:t})=>`${e} ${t}`,A=e=>x.value.has(k(e));function j(e,t){let n=e.map(k);x.value=new Set([...x.value].filter(e=>!n.includes(e)).concat(t?n:[]))}var M=()=>b.value.filter(e=>e.safety===`BREAKING`&&!A(e)),N=()=>h.value?.version===0&&_.value===`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
# @history keeps old versions of records, for time travel and undo.

type Artist @collection @history(retain: "P7D") {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection @history(retain: "P7D") {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection @history(retain: "P7D") {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`,P=()=>_.value!==(h.value?.sdl??``);async function F(){try{let e=await i();h.value=e,w.value=``;for(let e of m.left())await W(e);V&&await W(U(_.value));let t=(await n(`drafts`)).find(e=>e.id===p);g.value=t?.base??e.version,R(t?.sdl??(e.version===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
# @history keeps old versions of records, for time travel and undo.

type Artist @collection @history(retain: "P7D") {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection @history(retain: "P7D") {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection @history(retain: "P7D") {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`:e.sdl))}catch(t){w.value=e(t)}}async function I(){w.value&&(h.value?await K():await F())}async function L(e){if(!h.value||h.value.version===e||T.value)return;let t=!P();try{h.value=await i()}catch{return}t||!P()?await q():K()}function R(e){clearTimeout(B),S.value=!1,D.value=void 0,S.value=!1,V=!1,_.value=e,y.value+=1,K()}var z=350,B,V=!1;function H(e){_.value=e,S.value=!1,D.value=void 0,V=!0,clearTimeout(B),B=setTimeout(()=>{K(),W(U(e))},z)}var U=e=>({id:p,sdl:e,base:g.value});async function W(e){e.sdl===h.value?.sdl?await c(`drafts`,e.id):await d(`drafts`,e),_.value===e.sdl&&(V=!1),m.settle(e.id)}a(()=>{V&&m.leave(U(_.value))});var G=0;async function K(){v.value=_.value,G+=1;let t=G;try{let e=_.value.trim()?await r(_.value):{__typename:`SchemaDiff`,changes:[]};if(t!==G)return;w.value=``,C.value=e.__typename===`InvalidSchema`?e.errors:[],b.value=e.__typename===`SchemaDiff`?e.changes:[]}catch(n){t===G&&(w.value=e(n))}}async function q(){await c(`drafts`,p),g.value=h.value?.version??0,R(h.value?.sdl||(g.value===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
# @history keeps old versions of records, for time travel and undo.

type Artist @collection @history(retain: "P7D") {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection @history(retain: "P7D") {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection @history(retain: "P7D") {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`:``))}async function J(e){R(e),await W(U(e))}async function Y(t){T.value=t.dryRun?`Trying`:`Applying`;let n=f(e=>{E.value=e});D.value=void 0;try{let e=[...new Set(b.value.filter(A).map(e=>e.coordinate))],n=await s(_.value,{...t,accept:e,expectedVersion:g.value});return S.value=n.__typename===`RefusedChange`,D.value=X(n,t.dryRun),n.__typename===`InvalidSchema`&&(C.value=n.errors),n.__typename!==`AppliedSchema`||t.dryRun?!1:(await c(`drafts`,p),h.value={sdl:_.value,version:n.version},g.value=n.version,G+=1,v.value=_.value,b.value=[],x.value=new Set,await o(),!0)}catch(t){return D.value={good:!1,text:e(t)},!1}finally{n(),T.value=``}}function X(e,t){switch(e.__typename){case`AppliedSchema`:{let n=e.backfilled===`0`?``:` ${t?`It indexes`:`Indexed`} ${l(Number(e.backfilled),`record`)}.`;return{good:!0,text:t?`This can be applied.${n}`:`Version ${e.version} is live.${n}`}}case`InvalidSchema`:return{good:!1,text:`Fix the underlined errors first.`};case`RefusedChange`:return{good:!1,text:e.reason};case`VersionMismatch`:return{good:!1,text:`Version ${e.found} was applied in the meantime; you started from version ${e.expected}. Review the changes, then apply again.`}}}async function Z(){try{h.value=await i(),g.value=h.value.version,await W(U(_.value)),D.value=void 0,await K()}catch(t){w.value=e(t)}}export{O as FIRST_SCHEMA,j as accept,h as applied,Y as apply,I as askAgain,g as base,T as busy,b as changes,q as discard,C as faults,L as followApplied,A as isAccepted,P as isChanged,N as isExample,k as keyOf,F as loadSchema,S as needsForce,D as outcome,E as progress,J as propose,Z as rebase,v as settled,_ as text,y as textReplaced,w as trouble,H as type,M as unaccepted};