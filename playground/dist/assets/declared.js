import{B as e,Bt as t,H as n,Ht as r,P as i,Sn as a,Ut as o,V as s,fn as c,pt as l,r as u,z as d}from"./app.js";import{f}from"./Query.js";var p=`schema`,m=new s(`localStorage`,`drafts`),h=a(void 0),g=a(0),_=a(``),v=a(``),y=a(0),b=a([]),x=a(new Set),S=a(!1),C=a([]),w=a(``),T=a(``),E=a(void 0),D=a(void 0),O=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,P=()=>_.value!==(h.value?.sdl??``);async function F(){try{let e=await r();h.value=e,w.value=``;for(let e of m.left())await W(e);V&&await W(U(_.value));let t=(await i(`drafts`)).find(e=>e.id===p);g.value=t?.base??e.version,R(t?.sdl??(e.version===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`:e.sdl))}catch(e){w.value=c(e)}}async function I(){w.value&&(h.value?await K():await F())}async function L(e){if(!h.value||h.value.version===e||T.value)return;let t=!P();try{h.value=await r()}catch{return}t||!P()?await q():K()}function R(e){clearTimeout(B),S.value=!1,D.value=void 0,S.value=!1,V=!1,_.value=e,y.value+=1,K()}var z=350,B,V=!1;function H(e){_.value=e,S.value=!1,D.value=void 0,V=!0,clearTimeout(B),B=setTimeout(()=>{K(),W(U(e))},z)}var U=e=>({id:p,sdl:e,base:g.value});async function W(t){t.sdl===h.value?.sdl?await e(`drafts`,t.id):await d(`drafts`,t),_.value===t.sdl&&(V=!1),m.settle(t.id)}n(()=>{V&&m.leave(U(_.value))});var G=0;async function K(){v.value=_.value,G+=1;let e=G;try{let t=_.value.trim()?await o(_.value):{__typename:`SchemaDiff`,changes:[]};if(e!==G)return;w.value=``,C.value=t.__typename===`InvalidSchema`?t.errors:[],b.value=t.__typename===`SchemaDiff`?t.changes:[]}catch(t){e===G&&(w.value=c(t))}}async function q(){await e(`drafts`,p),g.value=h.value?.version??0,R(h.value?.sdl||(g.value===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`:``))}async function J(e){R(e),await W(U(e))}async function Y(n){T.value=n.dryRun?`Trying`:`Applying`;let r=f(e=>{E.value=e});D.value=void 0;try{let r=[...new Set(b.value.filter(A).map(e=>e.coordinate))],i=await t(_.value,{...n,accept:r,expectedVersion:g.value});return S.value=i.__typename===`RefusedChange`,D.value=X(i,n.dryRun),i.__typename===`InvalidSchema`&&(C.value=i.errors),i.__typename!==`AppliedSchema`||n.dryRun?!1:(await e(`drafts`,p),h.value={sdl:_.value,version:i.version},g.value=i.version,G+=1,v.value=_.value,b.value=[],x.value=new Set,await l(),!0)}catch(e){return D.value={good:!1,text:c(e)},!1}finally{r(),T.value=``}}function X(e,t){switch(e.__typename){case`AppliedSchema`:{let n=e.backfilled===`0`?``:` ${t?`It indexes`:`Indexed`} ${u(Number(e.backfilled),`record`)}.`;return{good:!0,text:t?`This can be applied.${n}`:`Version ${e.version} is live.${n}`}}case`InvalidSchema`:return{good:!1,text:`Fix the underlined errors first.`};case`RefusedChange`:return{good:!1,text:e.reason};case`VersionMismatch`:return{good:!1,text:`Version ${e.found} was applied in the meantime; you started from version ${e.expected}. Review the changes, then apply again.`}}}async function Z(){try{h.value=await r(),g.value=h.value.version,await W(U(_.value)),D.value=void 0,await K()}catch(e){w.value=c(e)}}export{O as FIRST_SCHEMA,j as accept,h as applied,Y as apply,I as askAgain,g as base,T as busy,b as changes,q as discard,C as faults,L as followApplied,A as isAccepted,P as isChanged,N as isExample,k as keyOf,F as loadSchema,S as needsForce,D as outcome,E as progress,J as propose,Z as rebase,v as settled,_ as text,y as textReplaced,w as trouble,H as type,M as unaccepted};