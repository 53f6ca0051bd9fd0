import{X as e,an as t,in as n,it as r,kn as i,kt as a,nn as o,nt as s,r as c,rt as l,tt as u,zn as d}from"./app.js";import{f}from"./Query.js";var p=`schema`,m=new l(`localStorage`,`drafts`),h=d(void 0),g=d(0),_=d(``),v=d(``),y=d(0),b=d([]),x=d(new Set),S=d(!1),C=d([]),w=d(``),T=d(``),E=d(void 0),D=d(void 0),O=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,P=()=>_.value!==(h.value?.sdl??``);async function F(){for(let e of m.left())await G(e);return H&&await G(W(_.value)),(await e(`drafts`)).find(e=>e.id===p)}async function I(){try{let e=await n();h.value=e,w.value=``;let t=await F();g.value=t?.base??e.version,z(t?.sdl??(e.version===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`:e.sdl))}catch(e){w.value=i(e)}}async function L(){w.value&&(h.value?await q():await I())}async function R(e){if(!h.value||h.value.version===e||T.value)return;let t=!P();try{h.value=await n()}catch{return}t||!P()?await J():q()}function z(e){clearTimeout(V),S.value=!1,D.value=void 0,S.value=!1,H=!1,_.value=e,y.value+=1,q()}var B=350,V,H=!1;function U(e){_.value=e,S.value=!1,D.value=void 0,H=!0,clearTimeout(V),V=setTimeout(()=>{q(),G(W(e))},B)}var W=e=>({id:p,sdl:e,base:g.value});async function G(e){e.sdl===h.value?.sdl?await s(`drafts`,e.id):await u(`drafts`,e),_.value===e.sdl&&(H=!1),m.settle(e.id)}r(()=>{H&&m.leave(W(_.value))});var K=0;async function q(){v.value=_.value,K+=1;let e=K;try{let n=_.value.trim()?await t(_.value):{__typename:`SchemaDiff`,changes:[]};if(e!==K)return;w.value=``,C.value=n.__typename===`InvalidSchema`?n.errors:[],b.value=n.__typename===`SchemaDiff`?n.changes:[]}catch(t){e===K&&(w.value=i(t))}}async function J(){await s(`drafts`,p),g.value=h.value?.version??0,z(h.value?.sdl||(g.value===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`:``))}async function Y(e){z(e),await G(W(e))}async function X(e){T.value=e.dryRun?`Trying`:`Applying`;let t=f(e=>{E.value=e});D.value=void 0;try{let t=[...new Set(b.value.filter(A).map(e=>e.coordinate))],n=await o(_.value,{...e,accept:t,expectedVersion:g.value});return S.value=n.__typename===`RefusedChange`,D.value=Z(n,e.dryRun),n.__typename===`InvalidSchema`&&(C.value=n.errors),n.__typename!==`AppliedSchema`||e.dryRun?!1:(await s(`drafts`,p),h.value={sdl:_.value,version:n.version},g.value=n.version,K+=1,v.value=_.value,b.value=[],x.value=new Set,await a(),!0)}catch(e){return D.value={good:!1,text:i(e)},!1}finally{t(),T.value=``}}function Z(e,t){switch(e.__typename){case`AppliedSchema`:{let n=e.backfilled===`0`?``:` ${t?`It indexes`:`Indexed`} ${c(Number(e.backfilled),`record`)}.`;return{good:!0,text:t?`This can be applied.${n}`:`Version ${e.version} is live.${n}`}}case`InvalidSchema`:return{good:!1,text:`Fix the underlined errors first.`};case`RefusedChange`:return{good:!1,text:e.reason};case`VersionMismatch`:return{good:!1,text:`Version ${e.found} was applied in the meantime; you started from version ${e.expected}. Review the changes, then apply again.`}}}async function Q(){try{h.value=await n(),g.value=h.value.version,await G(W(_.value)),D.value=void 0,await q()}catch(e){w.value=i(e)}}export{O as FIRST_SCHEMA,j as accept,h as applied,X as apply,L as askAgain,g as base,T as busy,b as changes,J as discard,C as faults,R as followApplied,A as isAccepted,P as isChanged,N as isExample,k as keyOf,F as loadDraft,I as loadSchema,S as needsForce,D as outcome,E as progress,Y as propose,Q as rebase,v as settled,_ as text,y as textReplaced,w as trouble,U as type,M as unaccepted};