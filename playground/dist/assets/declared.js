import{At as e,Hn as t,Qn as n,Z,an as i,at as a,cn as o,it as s,nt as c,rt as l,sn as u,x}from"./app.js";import{f}from"./Query.js";var p=`schema`,m=new s(`localStorage`,`drafts`),h=n(void 0),g=n(0),_=n(``),v=n(``),y=n(0),b=n([]),d=n(new Set),S=n(!1),C=n([]),w=n(``),T=n(``),E=n(void 0),D=n(void 0),O=`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,k=({coordinate:e,description:t})=>`${e} ${t}`,A=e=>d.value.has(k(e));function j(e,t){let n=e.map(k);d.value=new Set([...d.value].filter(e=>!n.includes(e)).concat(t?n:[]))}var M=()=>b.value.filter(e=>e.safety===`BREAKING`&&!A(e)),N=()=>h.value?.version===0&&_.value===`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`,P=()=>_.value!==(h.value?.sdl??``);async function F(){for(let e of m.left())await G(e);return H&&await G(W(_.value)),(await Z(`drafts`)).find(e=>e.id===p)}async function I(){try{let e=await u();h.value=e,w.value=``;let t=await F();g.value=t?.base??e.version,z(t?.sdl??(e.version===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`:e.sdl))}catch(e){w.value=t(e)}}async function L(){w.value&&(h.value?await q():await I())}async function R(e){if(!h.value||h.value.version===e||T.value)return;let t=!P();try{h.value=await u()}catch{return}t||!P()?await J():q()}function z(e){clearTimeout(V),S.value=!1,D.value=void 0,S.value=!1,H=!1,_.value=e,y.value+=1,q()}var B=350,V,H=!1;function U(e){_.value=e,S.value=!1,D.value=void 0,H=!0,clearTimeout(V),V=setTimeout(()=>{q(),G(W(e))},B)}var W=e=>({id:p,sdl:e,base:g.value});async function G(e){e.sdl===h.value?.sdl?await l(`drafts`,e.id):await c(`drafts`,e),_.value===e.sdl&&(H=!1),m.settle(e.id)}a(()=>{H&&m.leave(W(_.value))});var K=0;async function q(){v.value=_.value,K+=1;let e=K;try{let t=_.value.trim()?await o(_.value):{__typename:`SchemaDiff`,changes:[]};if(e!==K)return;w.value=``,C.value=t.__typename===`InvalidSchema`?t.errors:[],b.value=t.__typename===`SchemaDiff`?t.changes:[]}catch(n){e===K&&(w.value=t(n))}}async function J(){await l(`drafts`,p),g.value=h.value?.version??0,z(h.value?.sdl||(g.value===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.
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
`:``))}async function Y(e){z(e),await G(W(e))}async function X(n){T.value=n.dryRun?`Trying`:`Applying`;let Z=f(e=>{E.value=e});D.value=void 0;try{let t=[...new Set(b.value.filter(A).map(e=>e.coordinate))],Z=await i(_.value,{...n,accept:t,expectedVersion:g.value});return S.value=Z.__typename===`RefusedChange`,D.value=r(Z,n.dryRun),Z.__typename===`InvalidSchema`&&(C.value=Z.errors),Z.__typename!==`AppliedSchema`||n.dryRun?!1:(await l(`drafts`,p),h.value={sdl:_.value,version:Z.version},g.value=Z.version,K+=1,v.value=_.value,b.value=[],d.value=new Set,await e(),!0)}catch(e){return D.value={good:!1,text:t(e)},!1}finally{Z(),T.value=``}}function r(e,t){switch(e.__typename){case`AppliedSchema`:{let n=e.backfilled===`0`?``:` ${t?`It indexes`:`Indexed`} ${x(Number(e.backfilled),`record`)}.`;return{good:!0,text:t?`This can be applied.${n}`:`Version ${e.version} is live.${n}`}}case`InvalidSchema`:return{good:!1,text:`Fix the underlined errors first.`};case`RefusedChange`:return{good:!1,text:e.reason};case`VersionMismatch`:return{good:!1,text:`Version ${e.found} was applied in the meantime; you started from version ${e.expected}. Review the changes, then apply again.`}}}async function Q(){try{h.value=await u(),g.value=h.value.version,await G(W(_.value)),D.value=void 0,await q()}catch(e){w.value=t(e)}}export{y as C,r as S,M as T,S as _,L as a,Q as b,b as c,R as d,A as f,F as g,k as h,X as i,J as l,I as loadSchema,N as m,j as n,g as o,P as p,Y as propose,h as r,T as s,O as t,_ as text,w as trouble,C as u,D as v,U as w,v as x,E as y};