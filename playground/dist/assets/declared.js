import{A as e,F as t,d as n,f as r,l as i,r as a}from"./words.js";import{t as o}from"./progress.js";import{R as s,_ as c,b as l,f as u,v as d,y as f}from"./app.js";var p=`schema`,m=new f(`localStorage`,`drafts`),h=t(void 0),g=t(0),_=t(``),v=t(0),y=t([]),b=t(new Set),x=t(!1),S=t([]),C=t(``),w=t(``),T=t(void 0),E=t(void 0),D=({coordinate:e,description:t})=>`${e} ${t}`,O=e=>b.value.has(D(e));function k(e,t){let n=e.map(D);b.value=new Set([...b.value].filter(e=>!n.includes(e)).concat(t?n:[]))}var A=()=>y.value.filter(e=>e.safety===`BREAKING`&&!O(e)),j=()=>_.value!==(h.value?.sdl??``);async function M(){try{let e=await n();h.value=e,C.value=``;for(let e of m.left())await V(e);R&&await V(B(_.value));let t=(await u(`drafts`)).find(e=>e.id===p);g.value=t?.base??e.version,F(t?.sdl??(e.version===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.

type Artist @collection {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`:e.sdl))}catch(t){C.value=e(t)}}async function N(){C.value&&(h.value?await U():await M())}async function P(e){if(!h.value||h.value.version===e||w.value)return;let t=!j();try{h.value=await n()}catch{return}t||!j()?await W():U()}function F(e){clearTimeout(L),x.value=!1,R=!1,_.value=e,v.value+=1,U()}var I=350,L,R=!1;function z(e){_.value=e,x.value=!1,E.value=void 0,R=!0,clearTimeout(L),L=setTimeout(()=>{U(),V(B(e))},I)}var B=e=>({id:p,sdl:e,base:g.value});async function V(e){e.sdl===h.value?.sdl?await d(`drafts`,e.id):await c(`drafts`,e),_.value===e.sdl&&(R=!1),m.settle(e.id)}l(()=>{R&&m.leave(B(_.value))});var H=0;async function U(){H+=1;let t=H;try{let e=_.value.trim()?await r(_.value):{__typename:`SchemaDiff`,changes:[]};if(t!==H)return;C.value=``,S.value=e.__typename===`InvalidSchema`?e.errors:[],y.value=e.__typename===`SchemaDiff`?e.changes:[]}catch(n){t===H&&(C.value=e(n))}}async function W(){await d(`drafts`,p),E.value=void 0,g.value=h.value?.version??0,F(h.value?.sdl||(g.value===0?`# Types with @collection are stored. Vivarium makes their queries, filters and mutations.

type Artist @collection {
  id: ID!
  name: String! @unique
  albums: [Album!]! @relation(inverse: "artist", onDelete: CASCADE)
}

type Album @collection {
  id: ID!
  title: String! @index
  artist: Artist! @relation(inverse: "albums")
  tracks: [Track!]! @relation(inverse: "album", onDelete: CASCADE)
}

type Track @collection {
  id: ID!
  name: String! @index
  milliseconds: Int! @default(value: 0) @check(expr: { gte: 0 })
  composer: String
  album: Album @relation(inverse: "tracks")
}
`:``))}async function G(e){F(e),await V(B(e))}async function K(t){w.value=t.dryRun?`Trying`:`Applying`;let n=o(e=>{T.value=e});E.value=void 0;try{let e=[...new Set(y.value.filter(O).map(e=>e.coordinate))],n=await i(_.value,{...t,accept:e,expectedVersion:g.value});return x.value=n.__typename===`RefusedChange`,E.value=q(n,t.dryRun),n.__typename===`InvalidSchema`&&(S.value=n.errors),n.__typename!==`AppliedSchema`||t.dryRun?!1:(await d(`drafts`,p),h.value={sdl:_.value,version:n.version},g.value=n.version,y.value=[],b.value=new Set,await s(),!0)}catch(t){return E.value={good:!1,text:e(t)},!1}finally{n(),w.value=``}}function q(e,t){switch(e.__typename){case`AppliedSchema`:{let n=e.backfilled===`0`?``:` ${t?`It indexes`:`Indexed`} ${a(Number(e.backfilled),`record`)}.`;return{good:!0,text:t?`This can be applied.${n}`:`Version ${e.version} is live.${n}`}}case`InvalidSchema`:return{good:!1,text:`Fix the underlined errors first.`};case`RefusedChange`:return{good:!1,text:e.reason};case`VersionMismatch`:return{good:!1,text:`Version ${e.found} was applied in the meantime; you started from version ${e.expected}. Review the changes, then apply again.`}}}async function J(){try{h.value=await n(),g.value=h.value.version,await V(B(_.value)),E.value=void 0,await U()}catch(t){C.value=e(t)}}export{k as accept,h as applied,K as apply,N as askAgain,g as base,w as busy,y as changes,W as discard,S as faults,P as followApplied,O as isAccepted,j as isChanged,M as loadSchema,x as needsForce,E as outcome,T as progress,G as propose,J as rebase,_ as text,v as textReplaced,C as trouble,z as type,A as unaccepted};